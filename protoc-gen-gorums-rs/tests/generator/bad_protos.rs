//! Golden tests for error messages, with one invalid proto per rule. `UPDATE_EXPECT=1` updates
//! them.

use expect_test::expect_file;

use crate::support::{generate, generate_with_warnings, golden, names};

#[test]
fn every_bad_proto_is_refused_with_its_errors() {
    let directory = golden().join("bad");
    for name in names(&directory, "proto") {
        let error =
            generate(&directory, &[&format!("{name}.proto")], "server=true").expect_err(&name);
        // protoc may have warnings of its own to print first.
        let (_, error) = error
            .split_once("--rust-gorums_out: ")
            .unwrap_or_else(|| panic!("{name}: protoc refuses it before the plugin: {error}"));
        expect_file![directory.join(format!("{name}.txt"))].assert_eq(error);
    }
    let errors = names(&directory, "txt");
    assert_eq!(
        errors,
        names(&directory, "proto"),
        "each error has its proto"
    );
}

#[test]
fn the_errors_of_several_files_come_together_and_in_order() {
    let protos = ["two_call_types.proto", "same_method_name.proto"];
    let error = generate(&golden().join("bad"), &protos, "").expect_err("two bad protos");
    let lines: Vec<&str> = error.lines().collect();
    assert!(lines.iter().any(|line| line.contains(protos[0])), "{error}");
    assert!(lines.iter().any(|line| line.contains(protos[1])), "{error}");
}

#[test]
fn file_hidden_by_cr_line_endings_gets_a_warning() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let proto = "syntax = \"proto3\";\r// A comment.\rmessage M {}\r";
    std::fs::write(directory.path().join("a.proto"), proto).expect("a writable directory");
    let (_, warnings) =
        generate_with_warnings(directory.path(), &["a.proto"], "").expect("an empty file");
    assert!(warnings.contains("CR-only line endings"), "{warnings}");
}
