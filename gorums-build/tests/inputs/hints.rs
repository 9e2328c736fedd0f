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

#[test]
fn recent_protoc_is_not_blamed_for_an_unknown_option() {
    let [_, protoc] = compilers();
    let error = with_option("", "debug_redact").compile(protoc, "a.proto");
    let error = error.unwrap_err().to_string();
    assert_eq!(error.lines().count(), 2, "{error}");
}
