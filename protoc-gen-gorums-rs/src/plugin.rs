//! Implements the protoc plugin protocol.

use std::panic::{AssertUnwindSafe, catch_unwind};

use prost::{DecodeError, Message};
use prost_types::compiler::CodeGeneratorResponse;
use prost_types::compiler::code_generator_response::File;
use thiserror::Error;

use crate::check::Coverage;
use crate::descriptor::mirror;
use crate::generate::generate_part;
use crate::lower::{MAXIMUM_EDITION, MINIMUM_EDITION};
use crate::output::GeneratedFile;
use crate::parameters::Parameters;

/// `FEATURE_PROTO3_OPTIONAL` and `FEATURE_SUPPORTS_EDITIONS`.
const FEATURES: u64 = 1 | 2;

/// The plugin's input is not a valid request from protoc.
#[derive(Clone, Debug, Error, PartialEq)]
#[non_exhaustive]
pub enum RequestError {
    /// The input is not an encoded `CodeGeneratorRequest`.
    #[error("the input is not a request from protoc: {0}")]
    Malformed(#[from] DecodeError),
    /// The request lists no files to generate.
    #[error("the input is not a request from protoc: it lists no files to generate")]
    Empty,
}

/// Handles an encoded `google.protobuf.compiler.CodeGeneratorRequest`, and returns an encoded
/// `CodeGeneratorResponse` with the generated files or the errors. Warnings go to stderr, because
/// the response has no field for them.
///
/// # Errors
///
/// Returns an error only if `request` is not a valid request.
pub fn respond(request: &[u8]) -> Result<Vec<u8>, RequestError> {
    let request = mirror::Request::decode(request)?;
    if request.file_to_generate.is_empty() {
        return Err(RequestError::Empty);
    }

    // protoc displays an error response more clearly than a crash.
    let answer = catch_unwind(AssertUnwindSafe(|| answer(&request)))
        .unwrap_or_else(|_| Err("the generator failed; please report this as a bug".to_owned()));

    let mut response = CodeGeneratorResponse {
        supported_features: Some(FEATURES),
        ..Default::default()
    };
    match answer {
        Ok(mut files) => {
            // Unlike protoc, buf sends no version.
            if request.compiler_version.is_none() {
                add_buf_guards(&mut files, &request.file_to_generate);
            }
            let files = files.into_iter().map(|file| File {
                name: Some(file.name),
                insertion_point: file.insertion_point,
                content: Some(file.content),
                ..Default::default()
            });
            response.file = files.collect();
        }
        Err(error) => response.error = Some(error),
    }

    let editions = mirror::ResponseEditions {
        minimum_edition: Some(MINIMUM_EDITION),
        maximum_edition: Some(MAXIMUM_EDITION),
    };
    // Concatenating encoded messages merges their fields.
    Ok([response.encode_to_vec(), editions.encode_to_vec()].concat())
}

/// Makes buf fail instead of silently dropping code. By default, buf runs the plugin once per
/// directory and keeps only the first output with each name. Each file therefore gets a unique
/// insertion point and an empty insertion. If buf drops the file, the insertion fails, and buf
/// prints the point's name, which contains the remedy.
fn add_buf_guards(files: &mut Vec<GeneratedFile>, protos: &[String]) {
    let first = protos.iter().min().map_or("", String::as_str);
    let point =
        format!("{first}; packages in several folders need `strategy: all` in buf.gen.yaml");

    let mut insertions = Vec::new();
    for file in files.iter_mut() {
        if file.insertion_point.is_none() && file.name.ends_with(".rs") {
            // buf drops the file's last newline when it inserts.
            file.content += &format!("\n// @@protoc_insertion_point({point})\n\n");
            insertions.push(GeneratedFile {
                insertion_point: Some(point.clone()),
                ..GeneratedFile::new(file.name.clone(), String::new())
            });
        }
    }
    files.extend(insertions);
}

fn answer(request: &mirror::Request) -> Result<Vec<GeneratedFile>, String> {
    let parameters = Parameters::parse(&request.parameter).map_err(|errors| errors.to_string())?;

    // By default, buf runs the plugin once per directory.
    let coverage = match request.compiler_version {
        Some(_) => Coverage::Whole,
        None => Coverage::Part,
    };

    generate_part(
        &request.proto_file,
        &request.file_to_generate,
        &parameters,
        coverage,
        |warning| eprintln!("protoc-gen-rust-gorums: warning: {warning}"),
    )
    .map_err(|problems| problems.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{file, message};
    use prost_types::FileDescriptorProto;
    use prost_types::compiler::CodeGeneratorRequest;

    fn request(parameter: &str) -> Vec<u8> {
        let proto = FileDescriptorProto {
            message_type: vec![message("M", Vec::new())],
            ..file("a.proto", "a", &[])
        };
        CodeGeneratorRequest {
            file_to_generate: vec!["a.proto".to_owned()],
            parameter: Some(parameter.to_owned()),
            proto_file: vec![proto],
            ..Default::default()
        }
        .encode_to_vec()
    }

    #[test]
    fn files_come_with_the_supported_features() {
        let response = respond(&request("")).unwrap();
        let decoded = CodeGeneratorResponse::decode(&response[..]).unwrap();
        assert_eq!(decoded.error, None);
        assert_eq!(decoded.supported_features, Some(3));
        assert_eq!(decoded.file[0].name(), "a.rs");
        assert!(decoded.file[0].content().contains("pub struct M {}"));

        let decoded = mirror::ResponseEditions::decode(&response[..]).unwrap();
        assert_eq!(
            (decoded.minimum_edition, decoded.maximum_edition),
            (Some(998), Some(1002))
        );
    }

    #[test]
    fn insertion_points_are_unique_per_directory() {
        let [one, other] = ["a/a.proto", "b/b.proto"].map(|proto| {
            let mut files = vec![GeneratedFile::new("a.rs", "code\n".to_owned())];
            add_buf_guards(&mut files, &[proto.to_owned()]);
            files
        });

        let point = one[1].insertion_point.as_deref().unwrap();
        assert!(point.starts_with("a/a.proto; "), "{point}");
        assert_eq!((&*one[1].name, &*one[1].content), ("a.rs", ""));

        let line = format!("// @@protoc_insertion_point({point})\n");
        assert_eq!(one[0].content, format!("code\n\n{line}\n"));
        assert!(!other[0].content.contains(&line));
    }

    #[test]
    fn errors_are_in_the_response() {
        let response = respond(&request("no_such")).unwrap();
        let decoded = CodeGeneratorResponse::decode(&response[..]).unwrap();
        assert!(decoded.error().starts_with("unknown parameter `no_such`"));
        assert!(decoded.file.is_empty());
    }

    #[test]
    fn invalid_requests_are_rejected() {
        assert!(matches!(
            respond(b"\xff\xff"),
            Err(RequestError::Malformed(_))
        ));
        assert_eq!(respond(b""), Err(RequestError::Empty));
    }
}
