//! Warnings and errors about a `debug_redact` that may have no effect.

use std::fs;

use crate::support::generate_with_warnings;

const TYPES: &str = "syntax = 'proto3'; package types;
    message Plain { string name = 1 [debug_redact = false]; }
    message Login {
        string password = 1 [debug_redact = true];
        message Inner { oneof proof { string token = 1 [debug_redact = true]; } }
    }";

const APP: &str = "syntax = 'proto3'; package app; import 'types.proto';
    service S { rpc Get(types.Login) returns (types.Plain); }";

/// Returns the warnings for `protos`, one per line.
fn warnings(protos: &[&str], parameters: &str) -> Vec<String> {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (name, text) in [("types.proto", TYPES), ("app.proto", APP)] {
        fs::write(directory.path().join(name), text).expect("a writable directory");
    }

    let generated = generate_with_warnings(directory.path(), protos, parameters);
    let (_, warnings) = generated.expect("good protos");
    warnings.lines().map(str::to_owned).collect()
}

#[test]
fn each_redacted_field_of_a_foreign_message_warns() {
    for (parameters, cause) in [
        ("messages=false", "`messages=false`"),
        ("extern_path=.types=::types", "`extern_path`"),
        ("extern_path=.types.Login=crate::Login", "`extern_path`"),
    ] {
        for protos in [&["app.proto"][..], &["app.proto", "types.proto"]] {
            let warnings = warnings(protos, parameters);
            let [password, token] = &warnings[..] else {
                panic!("{parameters}: {warnings:?}");
            };

            assert!(password.contains("types.Login.password: "), "{password}");
            assert!(password.contains(cause), "{password}");
            assert!(password.contains("`skip_debug=.types.Login`"), "{password}");
            assert!(token.contains("types.Login.Inner.token: "), "{token}");
        }
    }
}

#[test]
fn own_messages_and_those_with_skip_debug_do_not_warn() {
    for parameters in [
        "",
        "extern_path=.types.Plain=crate::Plain",
        "messages=false,skip_debug=.types.Login",
        "extern_path=.types=::types,skip_debug=.types",
    ] {
        let warnings = warnings(&["app.proto", "types.proto"], parameters);
        assert!(warnings.is_empty(), "{parameters}: {warnings:?}");
    }
}

#[test]
fn redacting_option_with_source_retention_is_refused() {
    let proto = "syntax = 'proto3'; package app; import 'google/protobuf/descriptor.proto';
        enum Level { PUBLIC = 0; SECRET = 1 [debug_redact = true]; }
        extend google.protobuf.FieldOptions { Level level = 50100 [retention = RETENTION_SOURCE]; }
        message Login { string password = 1 [(level) = SECRET]; }";
    let directory = tempfile::tempdir().expect("a temporary directory");
    fs::write(directory.path().join("app.proto"), proto).expect("a writable directory");

    let generated = generate_with_warnings(directory.path(), &["app.proto"], "");

    let error = generated.expect_err("a secret that would be printed");
    let remedy = "remove `retention = RETENTION_SOURCE` from `level`";
    assert!(error.contains(remedy), "{error}");
}
