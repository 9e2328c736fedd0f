//! Tests for the remedies that follow a compiler's errors.

use crate::{Project, compilers};

fn with_option(import: &str, option: &str) -> Project {
    let body = format!(
        "{import} message M {{}} service S {{ rpc Get(M) returns (M) {{ option {option} = true; }} }}"
    );
    Project::new().proto("a.proto", body)
}

#[test]
fn undefined_option_names_the_remedy() {
    let import = "import 'gorums.proto';";
    for (import, option, remedy) in [
        ("", "(gorums.quorumcall)", r#"`import "gorums.proto";`"#),
        ("", "(.gorums.qc)", r#"`import "gorums.proto";`"#),
        (import, "(gorums.quorum_call)", "unicast, quorumcall, async"),
        (import, "gorums.quorumcall", "in parentheses"),
        (import, "(gorums).quorumcall", "in parentheses"),
        (import, "(multicast)", "`(gorums.multicast)`"),
        (import, "multicast", "`(gorums.multicast)`"),
        (import, "(gorum.multicast)", "`(gorums.multicast)`"),
        (
            "import 'gorums.proto'; message gorums {}",
            "(gorums.qc)",
            "`(.gorums.qc)`",
        ),
    ] {
        for builder in compilers() {
            with_option(import, option).assert_error(builder, remedy);
        }
    }
}

#[test]
fn own_copy_without_the_option_is_named() {
    let project = with_option("import 'gorums.proto';", "(gorums.qc)")
        .raw("gorums.proto", b"syntax = 'proto3'; package gorums;");

    for builder in compilers() {
        project.assert_error(builder, "gorums.proto does not declare `qc`");
    }
}

#[test]
fn other_undefined_option_gets_no_hint() {
    for builder in compilers() {
        let error = with_option("", "(acme.audited)").compile(builder, "a.proto");
        let error = error.unwrap_err().to_string();
        assert_eq!(error.lines().count(), 2, "{error}");
    }
}

#[test]
fn error_of_protox_includes_its_help() {
    for (source, help) in [
        ("import './b.proto';", "'.' or '..' components"),
        ("message M { int32 n = 99999999999; }", "must be between"),
    ] {
        let builder = gorums_build::configure().compiler(gorums_build::Compiler::Protox);
        let project = Project::new().proto("a.proto", source).proto("b.proto", "");
        project.assert_error(builder, help);
    }
}

#[cfg(unix)]
mod old_protoc {
    use std::path::Path;

    use gorums_build::{Builder, Compiler};

    use crate::Project;

    /// Returns a builder with a stand-in for protoc 3.14.
    fn old_protoc(project: &Project) -> Builder {
        let directory = project.0.path();
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/inputs/old-protoc");
        let real = protoc_bin_vendored::protoc_bin_path().unwrap();
        std::os::unix::fs::symlink(script, directory.join("protoc")).unwrap();
        std::os::unix::fs::symlink(real, directory.join("real-protoc")).unwrap();

        gorums_build::configure().compiler(Compiler::Protoc(directory.join("protoc")))
    }

    #[test]
    fn optional_field_compiles() {
        let proto = b"syntax = 'proto3'; package p; message M { optional int32 n = 1; }";
        let project = Project::new().raw("a.proto", proto);

        let code = project.compile(old_protoc(&project), "a.proto").unwrap();

        assert!(code.contains("Option<i32>"), "{code}");
    }

    #[test]
    fn edition_names_the_file_and_the_required_version() {
        let project = Project::new()
            .proto("a.proto", "import 'b.proto';")
            .raw("b.proto", b"// A licence.\nedition = '2023';");

        let hint = "b.proto declares an edition, which needs protoc 27";
        project.assert_error(old_protoc(&project), hint);
    }
}
