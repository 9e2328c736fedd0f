//! Custom options whose enum values have `debug_redact`.

use std::process::Command;

use gorums_build::{Builder, Parameters, configure};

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

/// Returns a builder that reads a descriptor set of only the `files` of `project`.
fn with_set(project: &Project, files: &[&str]) -> Builder {
    let folder = project.0.path();
    let status = Command::new(protoc_bin_vendored::protoc_bin_path().unwrap())
        .current_dir(folder)
        .args(["-I.", "-oset"])
        .args(files)
        .status();
    assert!(status.unwrap().success());

    configure().descriptor_set(folder.join("set"))
}

/// Returns a project whose field has the `option`, which the `declarations` define.
fn with_declarations(declarations: &str, option: &str) -> Project {
    let declarations = format!(
        "package s; import 'google/protobuf/descriptor.proto'; import 'levels.proto'; {declarations}"
    );
    let body = format!("import 's.proto'; message M {{ optional string a = 1 [{option}]; }}");
    project()
        .raw("s.proto", declarations.as_bytes())
        .proto("a.proto", body)
}

#[test]
fn redacting_option_with_source_retention_is_refused() {
    let extend = "extend google.protobuf.FieldOptions";
    let source = "[retention = RETENTION_SOURCE]";
    for (declarations, option) in [
        (
            format!("{extend} {{ optional levels.Level x = 50200 {source}; }}"),
            "(s.x) = SECRET",
        ),
        (
            format!("message In {{ {extend} {{ optional levels.Rule x = 50200 {source}; }} }}"),
            "(s.In.x).part.level = SECRET",
        ),
        (
            format!(
                "message Tag {{ optional levels.Level x = 1 {source}; }}
                 {extend} {{ optional Tag tag = 50200; }}"
            ),
            "(s.tag).x = SECRET",
        ),
    ] {
        let project = with_declarations(&declarations, option);
        let set = with_set(&project, &["levels.proto", "s.proto", "a.proto"]);

        for builder in compilers().into_iter().chain([set]) {
            project.assert_error(builder, "remove `retention = RETENTION_SOURCE` from `x`");
        }
    }
}

#[test]
fn source_retention_is_accepted_if_no_secret_can_be_printed() {
    let declaration = |value_type: &str| {
        format!(
            "extend google.protobuf.FieldOptions {{
                 optional {value_type} x = 50200 [retention = RETENTION_SOURCE];
             }}"
        )
    };
    with_declarations(&declaration("int32"), "(s.x) = 0").code();

    let project = with_declarations(&declaration("levels.Level"), "(s.x) = SECRET");
    for builder in compilers() {
        let builder = builder.parameters(Parameters::new().skip_debug(".p"));
        project.compile(builder, "a.proto").unwrap();
    }
}

#[test]
fn option_that_a_missing_descriptor_defines_is_refused() {
    let unrelated = "import 'google/protobuf/descriptor.proto';
        extend google.protobuf.FieldOptions { optional int32 width = 50100; }";
    for (option, others, missing) in [
        ("(o.level) = SECRET", &[][..], "common.proto"),
        ("(o.level) = SECRET", &["common.proto"], "options.proto"),
        (
            "(o.level) = SECRET",
            &["common.proto", "options.proto"],
            "levels.proto",
        ),
        (
            "(o.rule).level = SECRET",
            &["common.proto", "options.proto"],
            "levels.proto",
        ),
        ("(o.level) = SECRET", &["unrelated.proto"], "common.proto"),
    ] {
        let body =
            format!("import 'common.proto'; message M {{ optional string a = 1 [{option}]; }}");
        let project = project()
            .proto("unrelated.proto", unrelated)
            .proto("a.proto", body);
        let builder = with_set(&project, &[others, &["a.proto"]].concat());

        project.assert_error(builder.clone(), &format!("such as that of `{missing}`"));
        project.assert_error(builder, "--include_imports");
    }
}

#[test]
fn option_of_a_missing_option_import_is_refused() {
    let source = b"edition = '2024'; package p; import option 'common.proto';
        message M { string a = 1 [(o.level) = SECRET]; }";
    let project = project().raw("a.proto", source);

    let builder = with_set(&project, &["a.proto"]);

    project.assert_error(builder.clone(), "instead of `import option`");
    project.assert_error(builder, "protoc 33.1 or later");
}

#[test]
fn missing_descriptor_is_accepted_if_it_can_hide_no_secret() {
    let built_in = "import 'gorums.proto';
        import 'google/protobuf/descriptor.proto'; import 'google/protobuf/duration.proto';
        extend google.protobuf.FieldOptions { optional google.protobuf.Duration ttl = 50200; }";
    for (header, option) in [
        (built_in, "(ttl).seconds = 1"),
        ("import 'common.proto';", "deprecated = true"),
        (
            "import 'common.proto';",
            "(o.level) = SECRET, debug_redact = true",
        ),
    ] {
        let body = format!("{header} message M {{ optional string a = 1 [{option}]; }}");
        let gorums = protoc_gen_gorums_rs::GORUMS_PROTO.as_bytes();
        let project = project().raw("gorums.proto", gorums).proto("a.proto", body);

        let builder = with_set(&project, &["a.proto"]);

        project.compile(builder, "a.proto").unwrap();
    }
}
