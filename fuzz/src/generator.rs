//! Fuzzes the code generator with arbitrary plugin requests.

use prost::Message;
use prost_types::compiler::CodeGeneratorResponse;
use protoc_gen_gorums_rs::respond;

use crate::panics;

/// Larger inputs only slow the generator down.
const MAX_INPUT_BYTES: usize = 64 * 1024;

/// An encoded request with the descriptors that every service file imports:
/// `google/protobuf/descriptor.proto` and `gorums.proto`.
const IMPORTS: &[u8] = include_bytes!("imports.bin");

/// Runs the generator on a `google.protobuf.compiler.CodeGeneratorRequest`, after adding the
/// descriptors of `gorums.proto` and its imports.
pub fn run(data: &[u8]) {
    if data.len() > MAX_INPUT_BYTES {
        return;
    }
    panics::assert_no_unexpected(is_reported, || check(data));
}

/// Returns whether the generator converts this panic to an error, as it does for panics in
/// prost-build and its dependencies.
fn is_reported(_: &str, file: &str) -> bool {
    file.contains("/prost-build-") || file.contains("/prost-types-")
}

fn check(data: &[u8]) {
    // Concatenating encoded protobuf messages merges them.
    let Ok(response) = respond(&[IMPORTS, data].concat()) else {
        return;
    };
    let response = CodeGeneratorResponse::decode(&response[..]).expect("a response");
    if let Some(error) = response.error {
        assert!(response.file.is_empty(), "there are files and an error");
        assert!(!error.trim().is_empty(), "an error without a text");
        assert!(!error.contains("report this as a bug"), "{error}");
        assert!(!error.contains("is not valid Rust"), "{error}");
        return;
    }
    for file in response.file {
        if let Err(error) = syn::parse_file(file.content()) {
            panic!("{}: {error}", file.name());
        }
    }
}
