//! Declarations in the packages that get no code: `gorums` and `google.protobuf`.

use std::fs;

use crate::support::generate_with_warnings;

const SERVICE: &str = "import 'types.proto'; service S { rpc Get(types.Id) returns (types.Id); }";

/// Generates `protos`, where `a.proto` has this package and body. Returns the warnings.
fn warnings(package: &str, body: &str, protos: &[&str], parameters: &str) -> String {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (name, text) in [
        ("a.proto", &*format!("package {package}; {body}")),
        ("types.proto", "package types; message Id {}"),
    ] {
        let proto = format!("syntax = 'proto3';\n{text}");
        fs::write(directory.path().join(name), proto).expect("a writable directory");
    }

    let generated = generate_with_warnings(directory.path(), protos, parameters);
    let (_files, warnings) = generated.expect("good protos");
    warnings
}

#[test]
fn skipped_declaration_causes_one_warning() {
    for (package, body, name) in [
        ("gorums", SERVICE, "gorums.S"),
        ("gorums", "message M {} message N {}", "gorums.M"),
        ("gorums", "enum E { A = 0; }", "gorums.E"),
        ("google.protobuf", SERVICE, "google.protobuf.S"),
    ] {
        for protos in [
            &["a.proto"][..],
            &["a.proto", "types.proto", "gorums.proto"],
        ] {
            let text = warnings(package, body, protos, "");
            let expected = format!(
                "a.proto:2: package `{package}`: this package is reserved, so `{name}` gets no code; rename the package"
            );
            assert!(text.contains(&expected), "{text}");
            assert_eq!(text.lines().count(), 1, "{text}");
        }
    }
}

#[test]
fn options_and_generated_or_extern_types_cause_no_warning() {
    let options = "import 'google/protobuf/descriptor.proto';
        message Hint {}
        extend google.protobuf.MethodOptions { Hint hint = 50100; }";

    for (package, body, parameters) in [
        ("gorums", options, ""),
        ("gorums", "message M {}", "extern_path=.gorums=::other"),
        ("gorums.demo", SERVICE, ""),
        ("google.protobuf", "message M {}", ""),
        ("google.protobuf", SERVICE, "compile_well_known_types=true"),
    ] {
        let protos = ["a.proto", "gorums.proto", "gorums_limits.proto"];
        assert_eq!(warnings(package, body, &protos, parameters), "", "{body}");
    }
}
