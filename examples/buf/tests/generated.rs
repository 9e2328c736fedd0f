//! Golden tests of protoc-gen-rust-gorums for each `buf.gen.yaml`, using the request that buf
//! sends.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use expect_test::expect_file;
use gorums_runtime::prost_types::compiler::CodeGeneratorResponse;
use gorums_runtime::prost_types::compiler::code_generator_response::File;
use prost::Message;
use protoc_gen_gorums_rs::{GORUMS_PROTO, respond, split_descriptor_set};

const PROTOS: [&str; 2] = ["register/v1/register.proto", "types/v1/version.proto"];

/// A `google.protobuf.compiler.CodeGeneratorRequest` without a compiler version. The standard type
/// would drop method options.
#[derive(Message)]
struct Request {
    #[prost(string, repeated, tag = "1")]
    file_to_generate: Vec<String>,
    #[prost(string, tag = "2")]
    parameter: String,
    #[prost(bytes = "vec", repeated, tag = "15")]
    proto_file: Vec<Vec<u8>>,
}

fn example() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_path_buf()
}

/// Returns the options of the plugin in the variant's `buf.gen.yaml`, as buf passes them.
fn options(variant: &str) -> String {
    let file = example().join(variant).join("buf.gen.yaml");
    let text = fs::read_to_string(file).expect("a buf.gen.yaml");
    let mut plugins = text.split("  - local: ");
    let plugin = plugins
        .find(|plugin| plugin.starts_with("protoc-gen-rust-gorums\n"))
        .expect("our plugin");
    let options = plugin
        .lines()
        .filter_map(|line| line.strip_prefix("      - "));
    options.collect::<Vec<_>>().join(",")
}

/// Returns the plugin's output for the variant's options.
fn generated(variant: &str) -> Vec<File> {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let set = directory.path().join("set.bin");
    let protoc = protoc_bin_vendored::protoc_bin_path().expect("a protoc for this machine");
    let google = protoc_bin_vendored::include_path().expect("its include files");
    let includes = [example().join("proto"), example().join("include"), google];
    let output = Command::new(protoc)
        .args(includes.map(|path| format!("-I{}", path.display())))
        .args(["--include_imports", "--include_source_info", "-o"])
        .arg(&set)
        .args(PROTOS)
        .output()
        .expect("protoc runs");
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");

    let set = fs::read(set).expect("what protoc wrote");
    let request = Request {
        file_to_generate: PROTOS.map(str::to_owned).into(),
        parameter: options(variant),
        proto_file: split_descriptor_set(&set).expect("a descriptor set"),
    };
    let response = respond(&request.encode_to_vec()).expect("a request");
    let response = CodeGeneratorResponse::decode(&*response).expect("a response");
    assert_eq!(response.error, None);
    response.file
}

/// Compares the plugin's files with the checked-in ones, and checks that the other plugins' files
/// contain its insertions.
fn pin(variant: &str, files: &[&str], insertions: &[(&str, &str)]) {
    println!("if this fails, generate the code again, as docs/code-generation.md shows");
    let (mut inserted, own): (Vec<_>, Vec<_>) = generated(variant)
        .into_iter()
        .partition(|file| file.insertion_point.is_some());
    // buf uses the empty insertions to detect a dropped file.
    inserted.retain(|file| !file.content().is_empty());
    let names: Vec<_> = own.iter().map(File::name).collect();
    assert_eq!(names, files);
    let directory = example().join(variant).join("gen");
    for file in &own {
        // Each file gets an empty insertion, and buf then drops its last newline.
        let written = file.content().strip_suffix('\n').expect("a newline");
        assert!(
            written.ends_with(")\n"),
            "rustfmt requires one last newline"
        );
        expect_file![directory.join(file.name())].assert_eq(written);
    }
    let found: BTreeMap<_, _> = inserted
        .iter()
        .map(|file| (file.name(), file.content()))
        .collect();
    assert_eq!(found, BTreeMap::from_iter(insertions.iter().copied()));
    for file in inserted {
        let point = file.insertion_point();
        let whole = fs::read_to_string(directory.join(file.name())).expect("another plugin's file");
        let end = format!("{}// @@protoc_insertion_point({point})", file.content());
        assert!(whole.trim_end().ends_with(&end), "{whole}");
    }
}

#[test]
fn all_in_one() {
    pin(
        "all_in_one",
        &["mod.rs", "register.v1.rs", "types.v1.rs"],
        &[],
    );
}

#[test]
fn messages_by_prost() {
    let code = "register/v1/register.v1.gorums.rs";
    let include = "include!(\"register.v1.gorums.rs\");\n";
    pin(
        "messages_by_prost",
        &[code],
        &[("register/v1/register.v1.rs", include)],
    );
}

#[test]
fn beside_tonic() {
    let code = "register/v1/register.v1.gorums.rs";
    let include = "include!(\"register.v1.gorums.rs\");\n";
    pin(
        "beside_tonic",
        &[code],
        &[("register/v1/register.v1.rs", include)],
    );
}

#[test]
fn gorums_proto_matches_the_plugins_copy() {
    let path = example().join("include/gorums.proto");
    expect_file![path].assert_eq(GORUMS_PROTO);
}
