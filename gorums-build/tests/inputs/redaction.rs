//! Custom options whose enum values have `debug_redact`.

use crate::{Project, compilers};

const LEVELS: &str = "syntax = 'proto2'; package levels;
    enum Level {
        option allow_alias = true;
        SECRET = 0 [debug_redact = true];
        PUBLIC = 1 [debug_redact = false];
        NEGATIVE = -1 [debug_redact = true];
        INTERNAL = 2;
        PRIVATE = 2 [debug_redact = true];
    }
    message Rule {
        optional Level level = 1;
        repeated Rule rules = 2;
        map<string, Level> by_region = 3;
        optional group Part = 4 { optional Level level = 1; }
        optional int32 number = 5;
        optional Level unset = 6 [default = SECRET];
        extensions 100 to 199;
    }";

const OPTIONS: &str = "syntax = 'proto2'; package o;
    import 'google/protobuf/descriptor.proto'; import 'levels.proto';
    extend google.protobuf.FieldOptions {
        optional levels.Level level = 50100;
        repeated levels.Level list = 50101;
        repeated levels.Level packed = 50102 [packed = true];
        optional levels.Rule rule = 50103;
    }
    extend levels.Rule { optional levels.Level added = 100; }
    message Scope {
        enum Kind { PLAIN = 0; KEY = 1 [debug_redact = true]; }
        extend google.protobuf.FieldOptions { optional Kind kind = 50104; }
    }";

/// The option that gives the same code as a redacting one.
const REDACTED: &str = "debug_redact = true";
const SHOWN: &str = "debug_redact = false";

/// Returns a project in which `a.proto` can use the options, through a public import.
fn project() -> Project {
    Project::new()
        .raw("levels.proto", LEVELS.as_bytes())
        .raw("options.proto", OPTIONS.as_bytes())
        .proto("common.proto", "import public 'options.proto';")
}

/// Returns the code of a field and of a oneof's field with this option.
fn code(option: &str) -> String {
    let body = format!(
        "import 'common.proto';
         message M {{ optional string a = 1 [{option}]; oneof choice {{ bytes b = 2 [{option}]; }} }}"
    );
    project().proto("a.proto", body).code()
}

#[test]
fn redacting_value_anywhere_in_an_option_hides_the_field() {
    let expected = code(REDACTED);
    for option in [
        "(o.level) = SECRET",
        "(o.level) = NEGATIVE",
        "(o.level) = PRIVATE",
        "(o.level) = SECRET, debug_redact = false",
        "(o.list) = SECRET, (o.list) = PUBLIC",
        "(o.packed) = PUBLIC, (o.packed) = NEGATIVE",
        "(o.rule).level = SECRET",
        "(o.rule) = { rules { level: PUBLIC } rules { rules { level: SECRET } } }",
        "(o.rule) = { by_region { key: 'eu' value: NEGATIVE } }",
        "(o.rule).part.level = SECRET",
        "(o.rule).(o.added) = SECRET",
        "(o.Scope.kind) = KEY",
    ] {
        assert_eq!(code(option), expected, "{option}");
    }
}

#[test]
fn other_values_leave_the_field_visible() {
    let expected = code(SHOWN);
    for option in [
        "(o.level) = PUBLIC",
        "(o.packed) = PUBLIC",
        "(o.rule) = { level: PUBLIC number: 0 }",
        "(o.Scope.kind) = PLAIN",
    ] {
        assert_eq!(code(option), expected, "{option}");
    }
}

#[test]
fn unrelated_option_with_the_same_number_leaves_the_field_visible() {
    let [_, protoc] = compilers();
    let [with_option, expected] = ["(width) = 0", SHOWN].map(|option| {
        let body = format!(
            "import 'google/protobuf/descriptor.proto'; import 'indirect.proto';
             extend google.protobuf.FieldOptions {{ optional int32 width = 50100; }}
             message M {{ optional string a = 1 [{option}]; }}"
        );
        let project = project()
            .proto("indirect.proto", "import 'options.proto';")
            .proto("a.proto", body);
        project.compile(protoc.clone(), "a.proto").unwrap()
    });

    assert_eq!(with_option, expected);
}
