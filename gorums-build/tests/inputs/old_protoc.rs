//! Tests with a stand-in for protoc 3.14.

use std::os::unix::fs::symlink;
use std::path::Path;

use gorums_build::{Builder, Compiler, Error, configure};

use crate::{Project, protox, with_path};

const REDACTED: &str = "message Login { optional string password = 1 [debug_redact = true]; }";
const EDITION: &[u8] = b"// A licence.\nedition = '2023';";

fn install(directory: &Path) {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/inputs/old-protoc");
    let real = protoc_bin_vendored::protoc_bin_path().unwrap();
    symlink(script, directory.join("protoc")).unwrap();
    symlink(real, directory.join("real-protoc")).unwrap();
}

/// Returns a builder that names the old protoc.
fn named(project: &Project) -> Builder {
    let directory = project.0.path();
    install(directory);
    configure().compiler(Compiler::Protoc(directory.join("protoc")))
}

#[test]
fn optional_field_compiles() {
    let proto = b"syntax = 'proto3'; package p; message M { optional int32 n = 1; }";
    let project = Project::new().raw("a.proto", proto);

    let code = project.compile(named(&project), "a.proto").unwrap();

    assert!(code.contains("Option<i32>"), "{code}");
}

#[test]
fn edition_names_the_file_and_the_versions() {
    let project = Project::new()
        .proto("a.proto", "import 'b.proto';")
        .raw("b.proto", EDITION);
    let builder = named(&project);

    project.assert_error(
        builder.clone(),
        "b.proto declares an edition, which needs protoc 27",
    );
    project.assert_error(builder, "this is protoc 3.14.0");
}

#[test]
fn named_protoc_is_not_replaced_and_its_error_names_the_version() {
    let project = Project::new().proto("a.proto", REDACTED);

    project.assert_error(named(&project), "protoc 3.14.0 may be too old");
}

#[test]
fn protox_replaces_a_protoc_on_the_path_that_is_too_old() {
    let test = "old_protoc::protox_replaces_a_protoc_on_the_path_that_is_too_old";
    with_path(test, install, || {
        let new_type = "import 'google/protobuf/descriptor.proto';
            message M { optional google.protobuf.Edition first = 1; }";
        for body in [REDACTED, new_type] {
            let project = Project::new()
                .proto("a.proto", "import 'b.proto';")
                .proto("b.proto", body);
            let code = project.compile(configure(), "a.proto").unwrap();
            assert_eq!(code, project.compile(protox(), "a.proto").unwrap());
        }
    });
}

#[test]
fn errors_with_a_protoc_on_the_path_name_the_real_cause() {
    let test = "old_protoc::errors_with_a_protoc_on_the_path_name_the_real_cause";
    with_path(test, install, || {
        let mistake = "message M { optional Unknown field = 1; }";
        let project = Project::new().proto("a.proto", format!("{REDACTED} {mistake}"));
        let error = project.compile(configure(), "a.proto").unwrap_err();
        let error = error.to_string();
        assert!(error.contains("'Unknown' is not defined"), "{error}");
        assert!(!error.contains("too old"), "{error}");

        let project = Project::new().proto("a.proto", mistake);
        let error = project.compile(configure(), "a.proto").unwrap_err();
        assert!(
            matches!(&error, Error::Compile { compiler, message }
                if compiler == "protoc" && !message.contains("too old")),
            "{error}"
        );

        // protox cannot help with an edition.
        let project = Project::new()
            .proto("a.proto", format!("import 'b.proto'; {REDACTED}"))
            .raw("b.proto", EDITION);
        project.assert_error(configure(), "protoc 3.14.0 may be too old");
    });
}
