//! Tests for options of the user that have the numbers of other options.

use std::fs;

use gorums_build::Builder;
use prost::Message;
use prost_types::FileDescriptorSet;
use protoc_gen_gorums_rs::GORUMS_PROTO;

use crate::{Project, compilers, protox};

const DESCRIPTOR: &str = "import 'google/protobuf/descriptor.proto';";

/// Types of an option, each with a value.
const TYPES: [(&str, &str); 6] = [
    ("optional string", "'admin'"),
    ("optional bool", "true"),
    ("optional int32", "7"),
    ("optional double", "1.5"),
    ("optional M", "{ n: 1 }"),
    ("repeated uint32", "1"),
];

/// Compatible Gorums options, each with its number.
const GORUMS_OPTIONS: [(&str, u32); 5] = [
    ("(gorums.qc) = true", 50000),
    ("(gorums.concurrent) = true", 50012),
    ("(gorums.custom_return_type) = 'M'", 51000),
    ("(gorums.max_request_bytes) = 9", 150014),
    ("(gorums.lane) = 'bulk'", 471150013),
];

/// Returns a service with options of its own. Their numbers exceed those of Gorums by `offset`.
fn random_project(seed: u64, offset: u32) -> Project {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut numbers = GORUMS_OPTIONS.map(|(_, number)| number).to_vec();
    numbers.extend([50003, 50009, 50013, 50014]);
    rng.shuffle(&mut numbers);
    numbers.truncate(rng.usize(1..=5));

    let mut declarations = format!("{DESCRIPTOR} message M {{ optional int32 n = 1; }}");
    let mut own_options = Vec::new();
    for (index, number) in numbers.iter().enumerate() {
        let (kind, value) = rng.choice(TYPES).unwrap();
        let number = number + offset;
        let literals = [
            format!("{number}"),
            format!("{number:#x}"),
            format!("0{number:o}"),
        ];
        let literal = rng.choice(literals).unwrap();
        let block = format!(
            "extend .google.protobuf.MethodOptions {{ {kind} o{index} = /* 1 */ {literal} [deprecated = false]; }}"
        );

        if rng.bool() {
            declarations += &block;
            own_options.push(format!("option (o{index}) = {value};"));
        } else {
            declarations += &format!("message Scope{index} {{ {block} }}");
            own_options.push(format!("option (Scope{index}.o{index}) = {value};"));
        }
    }

    let mut methods = String::new();
    for name in ["A", "B"] {
        let mut options = own_options.clone();
        options.retain(|_| rng.bool());
        let gorums_options = &GORUMS_OPTIONS[..rng.usize(..=GORUMS_OPTIONS.len())];
        options.extend(
            gorums_options
                .iter()
                .map(|(option, _)| format!("option {option};")),
        );
        rng.shuffle(&mut options);
        methods += &format!("rpc {name}(M) returns (M) {{ {} }}", options.concat());
    }

    let gorums = rng
        .choice(["gorums", "github.com/relab/gorums/gorums"])
        .unwrap();
    let mut imports =
        [gorums, "gorums_limits", "own"].map(|name| format!("import '{name}.proto';"));
    rng.shuffle(&mut imports);
    Project::new().proto("own.proto", declarations).proto(
        "a.proto",
        format!("{} service S {{ {methods} }}", imports.concat()),
    )
}

/// Returns a service whose method has `options`. `p.role` has the number of `gorums.qc`.
fn with_role(kind: &str, options: &str) -> Project {
    let body = format!(
        "import 'gorums.proto'; {DESCRIPTOR} message M {{ optional int32 n = 1; }}
         extend google.protobuf.MethodOptions {{ {kind} role = 50000; }}
         service S {{ rpc Get(M) returns (M) {{ {options} }} }}"
    );
    Project::new().proto("a.proto", body)
}

/// Returns the numbers of `gorums.qc`, `gorums.quorumcall` and `p.role` in the descriptor set.
fn numbers(project: &Project, builder: Builder) -> [i32; 3] {
    project
        .compile(builder.descriptor_set_out("set"), "a.proto")
        .unwrap();
    let encoded = fs::read(project.0.path().join("set")).unwrap();
    let set = FileDescriptorSet::decode(&*encoded).unwrap();

    ["qc", "quorumcall", "role"].map(|name| {
        let mut options = set.file.iter().flat_map(|file| &file.extension);
        options
            .find(|option| option.name() == name)
            .unwrap()
            .number()
    })
}

#[test]
fn colliding_numbers_generate_the_same_code_as_free_ones() {
    for seed in 0..24 {
        let expected = random_project(seed, 100).compile(protox(), "a.proto");
        assert_eq!(
            random_project(seed, 0).code(),
            expected.unwrap(),
            "seed {seed}"
        );
    }
}

#[test]
fn descriptor_set_changes_only_if_the_collision_matters() {
    for builder in compilers() {
        for harmless in [
            with_role("optional string", "option (gorums.qc) = true;"),
            with_role("optional bool", "option (gorums.quorumcall) = true;"),
        ] {
            assert_eq!(numbers(&harmless, builder.clone()), [50000, 50009, 50000]);
        }

        let ambiguous = with_role("optional bool", "option (role) = true;");
        assert_eq!(numbers(&ambiguous, builder), [50013, 50009, 50000]);
    }
}

#[test]
fn collision_does_not_hide_another_error() {
    let options = "option (role) = 'x'; option (gorums.qc) = true; option (typo) = 1;";
    for builder in compilers() {
        with_role("optional string", options).assert_error(builder, "typo");
    }
}

#[test]
fn collision_with_an_own_copy_names_both_options_and_the_remedy() {
    for (kind, value) in TYPES {
        let options = format!("option (role) = {value}; option (gorums.qc) = true;");
        let project = with_role(kind, &options).raw("gorums.proto", GORUMS_PROTO.as_bytes());

        for builder in compilers() {
            let error = project.compile(builder, "a.proto").unwrap_err().to_string();
            for part in ["50000", "`gorums.qc`", "`p.role`", "renumber"] {
                assert!(error.contains(part), "{error}");
            }
        }
    }
}

#[test]
fn collision_between_other_options_is_an_error() {
    let extend = format!("{DESCRIPTOR} extend google.protobuf.FileOptions");
    let project = Project::new()
        .proto(
            "b.proto",
            format!("{extend} {{ optional bool flag = 60000; }}"),
        )
        .proto(
            "c.proto",
            format!("{extend} {{ optional string text = 60000; }}"),
        )
        .proto(
            "a.proto",
            "import 'b.proto'; import 'c.proto'; option (text) = 'x';",
        );

    project.assert_error(protox(), "`p.flag`");
    project.assert_error(protox(), "`p.text`");
}

#[test]
fn option_in_a_message_is_told_from_an_own_copy_by_its_type() {
    let body = format!(
        "import 'gorums.proto'; {DESCRIPTOR}
         message M {{ extend google.protobuf.MethodOptions {{
             optional string role = 50000; optional bool unused = 50009;
         }} }}
         service S {{ rpc Get(M) returns (M) {{ option (M.role) = 'x'; option (gorums.quorumcall) = true; }} }}"
    );
    let project = Project::new().proto("a.proto", body);
    let expected = project.code();

    let project = project.raw("gorums.proto", GORUMS_PROTO.as_bytes());
    let [protox, protoc] = compilers();
    assert_eq!(project.compile(protoc, "a.proto").unwrap(), expected);
    project.assert_error(protox, "`p.M.role`");
}
