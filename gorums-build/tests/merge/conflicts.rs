//! Calls that declare one name differently.

use crate::project::{A, B, NUMBER_ID, Project, TEXT_ID, USES_ID, compile_all, files};

#[test]
fn merge_omits_code_whose_wire_type_would_change() {
    for (a, parameters) in [(A, ""), (USES_ID, "include_file=mod.rs")] {
        let project = Project::new(&[
            ("a/a.proto", a),
            ("a/types.proto", NUMBER_ID),
            ("b/b.proto", B),
            ("b/types.proto", TEXT_ID),
        ]);
        compile_all(
            &project,
            &["a/a.proto", "b/b.proto"].map(|it| (parameters, it)),
        );
        let builder = project.builder(parameters, "last");
        builder
            .compile_protos(&["b.proto"], &[project.path("b")])
            .unwrap();
        for (name, code) in files(&project.path("last")) {
            let both = project.code(name.to_str().unwrap());
            let rest = both.strip_prefix(str::from_utf8(&code).unwrap()).unwrap();
            assert!(!rest.contains("mod "), "{rest}");
        }
    }
}

#[test]
fn call_never_gets_another_wire_type_from_a_shadowed_import() {
    // A package, its declarations, and the encoding of `Id` in prost's attributes.
    const TYPES: [(&str, &str, &str); 7] = [
        ("p", "message Id { uint64 n = 1; }", "uint64, tag = \"1\""),
        ("p", "message Id { uint64 n = 2; }", "uint64, tag = \"2\""),
        ("p", "message Id { string n = 1; }", "string, tag = \"1\""),
        (
            "p",
            "message Id { uint64 n = 1; } message More {}",
            "uint64, tag = \"1\"",
        ),
        ("p", "enum Id { ZERO = 0; }", "enumeration"),
        ("p.a", "message Id { float n = 1; }", "float, tag = \"1\""),
        ("p.a", "message Id { double n = 1; }", "double, tag = \"1\""),
    ];
    for (ours, theirs) in TYPES.iter().flat_map(|it| TYPES.map(|other| (it, other))) {
        let types = |(package, body, _): &(_, _, _)| format!("package {package}; {body}");
        let project = Project::new(&[
            (
                "a/a.proto",
                "package p.a; import 'types.proto'; message Uses { Id id = 9; }",
            ),
            ("a/types.proto", &types(ours)),
            (
                "b/b.proto",
                "package p.a; import 'types.proto'; message Other {}",
            ),
            ("b/types.proto", &types(&theirs)),
        ]);
        project.compile("", "a/a.proto").unwrap();
        project.compile("", "b/b.proto").unwrap();
        let code = project.all_code();
        assert_eq!(
            code.contains("struct Uses"),
            ours.2 == theirs.2,
            "{ours:?} {theirs:?}"
        );
        assert!(
            code.contains("struct Other") && code.to_lowercase().contains(theirs.2),
            "{code}"
        );
    }
}

#[test]
fn later_declaration_wins_if_the_earlier_call_is_unharmed() {
    let types = |id: &str, unused: &str| {
        format!("package p; message Id {{ {id} }} message Unused {{ {unused} }}")
    };
    let first = types("uint64 n = 1; string s = 2;", "bool b = 1;");
    for (second, expected) in [
        (
            types("string s = 2; uint64 n = 1; reserved 3;", "bool b = 1;"),
            Some("pub n: u64"),
        ),
        (
            types("uint64 n = 1; string s = 2; bool new = 3;", "bool b = 1;"),
            Some("pub new: bool"),
        ),
        (
            types("uint64 n = 1; string s = 2;", "float b = 1;"),
            Some("pub b: f32"),
        ),
        (
            types("uint64 renamed = 1; string s = 2;", "bool b = 1;"),
            Some("pub renamed: u64"),
        ),
        (types("uint64 n = 1;", "bool b = 1;"), Some("pub n: u64")),
        (
            types(
                "uint64 other = 1; string s = 2; uint64 n = 3;",
                "bool b = 1;",
            ),
            None,
        ),
        (types("uint64 n = 3; string s = 2;", "bool b = 1;"), None),
        (
            types("repeated uint64 n = 1; string s = 2;", "bool b = 1;"),
            None,
        ),
    ] {
        let project = Project::new(&[
            ("a/a.proto", A),
            ("a/types.proto", &first),
            ("b/b.proto", B),
            ("b/types.proto", &second),
        ]);
        compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]);
        let code = project.code("p.rs");
        assert_eq!(code.contains("a_gorums"), expected.is_some(), "{second}");
        assert!(code.contains(expected.unwrap_or("pub s:")), "{code}");
    }
}

#[test]
fn changed_type_is_refused_only_if_its_encoding_changes() {
    // `x.proto` uses `Id` and `Outer.Kind`.
    const OUTER: &str = "message Outer { enum Kind { K = 0; } }";
    let id = |body: &str| format!("message Id {{ {body} }} {OUTER}");
    let meta = |name: &str, body: &str| {
        id(&format!(
            "{name} meta = 1; message {name} {{ {name} next = 1; {body} }}"
        ))
    };
    let part = |seconds: &str, rest: &str| {
        id(&format!("message Part {{ {seconds} seconds = 1; }} {rest}"))
    };
    let types = |body: &str| format!("package p; import 'google/protobuf/duration.proto'; {body}");
    let outer = |body: &str| format!("message Id {{}} message Outer {{ {body} }}");
    for (first, second, is_accepted) in [
        (
            id("map<bool, bool> a = 1;"),
            id("map<bool, bool> b = 1;"),
            true,
        ),
        (
            id("map<bool, bool> a = 1;"),
            id("map<bool, float> b = 1;"),
            false,
        ),
        (meta("Old", "bool b = 2;"), meta("New", "bool b = 2;"), true),
        (
            meta("Old", "bool b = 2;"),
            meta("New", "bool b = 3;"),
            false,
        ),
        (
            meta("Old", "bool b = 2;"),
            meta("Old", "float b = 2;"),
            false,
        ),
        (
            id("message Unused { bool b = 1; }"),
            id("message Unused { float b = 1; }"),
            true,
        ),
        (
            outer("enum Kind { K = 0; } bool b = 1;"),
            outer("enum Kind { K = 0; } float b = 1;"),
            true,
        ),
        (
            outer("enum Kind { K = 0; L = 1; }"),
            outer("enum Kind { K = 0; L = 2; }"),
            false,
        ),
        (id("int32 n = 1;"), id("Outer.Kind n = 1;"), true),
        (id("Outer.Kind n = 1;"), id("int32 n = 1;"), true),
        (id("Outer n = 1;"), id("bytes n = 1;"), true),
        (id("bytes n = 1;"), id("Outer n = 1;"), false),
        (
            part("int64", "Part p = 1;"),
            id("google.protobuf.Duration p = 1;"),
            true,
        ),
        (
            part("float", "Part p = 1;"),
            id("google.protobuf.Duration p = 1;"),
            false,
        ),
        (
            part("float", "Part p = 1;"),
            part("int64", "reserved 1;"),
            true,
        ),
        (
            part("float", "Part p = 1;"),
            part("int64", "Part q = 1;"),
            false,
        ),
        (id("string s = 1;"), id("repeated string s = 1;"), true),
        (id("repeated string s = 1;"), id("string s = 1;"), false),
        (id("uint32 n = 1;"), id("uint64 n = 1;"), true),
        (id("uint64 n = 1;"), id("uint32 n = 1;"), false),
        (id("int32 n = 1;"), id("sint64 n = 1;"), false),
    ] {
        for parameters in ["", "include_file=mod.rs"] {
            let user = "package x; import 'types.proto';
                message M { p.Id id = 1; p.Outer.Kind kind = 2; }";
            let project = Project::new(&[
                ("a/x.proto", user),
                ("a/types.proto", &types(&first)),
                ("b/types.proto", &types(&second)),
            ]);
            let calls = ["a/x.proto", "b/types.proto"].map(|it| (parameters, it));
            compile_all(&project, &calls);
            assert_eq!(project.is_refused("x.rs"), !is_accepted, "{first} {second}");
            if !parameters.is_empty() {
                assert_eq!(project.code("mod.rs").contains("x.rs"), is_accepted);
            }
        }
    }
}

#[test]
fn unchanged_file_keeps_protecting_its_first_call() {
    let user =
        |package| format!("package {package}; import 'types.proto'; message M {{ p.Id id = 1; }}");
    let project = Project::new(&[
        ("x.proto", &user("x")),
        ("y.proto", &user("y")),
        ("types.proto", NUMBER_ID),
    ]);
    project.compile("", "x.proto").unwrap();
    project.compile("", "y.proto").unwrap();
    project.write("types.proto", TEXT_ID);
    compile_all(&project, &[("", "y.proto")]);
    assert_eq!(
        ["x.rs", "y.rs"].map(|it| project.is_refused(it)),
        [true, false]
    );
}

#[test]
fn call_in_between_does_not_hide_a_conflict() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("y.proto", "package y; import 'types.proto'; message M {}"),
        ("types.proto", NUMBER_ID),
        ("ids.proto", TEXT_ID),
    ]);
    compile_all(
        &project,
        &[("", "x.proto"), ("", "y.proto"), ("", "ids.proto")],
    );
    assert!(project.is_refused("x.rs"));
}

#[test]
fn changed_type_is_accepted_if_no_remaining_code_sends_it() {
    let own = |field: &str, service: &str| {
        format!(
            "import 'types.proto'; message R {{ {field} n = 1; }}
             service {service} {{ rpc Get(R) returns (R); }}"
        )
    };
    let (own_a, own_b) = (own("uint64", "A"), own("string", "B"));
    let unused = "message Old { Detail detail = 1; } message Detail { bool b = 1; }";
    let (with_unused, changed_unused) = (
        format!("{NUMBER_ID} {unused}"),
        format!("{NUMBER_ID} message Detail {{ string s = 2; }}"),
    );
    let with_more = format!("{NUMBER_ID} message More {{}}");
    for (parameters, [a, a_types, b, b_types], keeps_a) in [
        ("", [A, &with_unused, B, &changed_unused], true),
        ("client=false", [A, NUMBER_ID, B, TEXT_ID], false),
        ("", [&own_a, NUMBER_ID, &own_b, NUMBER_ID], false),
        (
            "default_package_filename=a",
            [&own_a, NUMBER_ID, &own_b, &with_more],
            true,
        ),
    ] {
        let project = Project::new(&[
            ("a/a.proto", a),
            ("a/types.proto", a_types),
            ("b/b.proto", b),
            ("b/types.proto", b_types),
        ]);
        compile_all(&project, &[(parameters, "a/a.proto"), ("", "b/b.proto")]);
        let has = ["mod a_gorums", "mod b_gorums"].map(|it| project.all_code().contains(it));
        assert_eq!(has, [keeps_a, true], "{parameters}: {a}");
        assert!(!project.all_code().contains("_CONFLICTS_WITH_"), "{a}");
    }
}

#[test]
fn reply_of_a_one_way_method_is_no_conflict() {
    for (option, is_accepted) in [("multicast", true), ("quorumcall", false)] {
        let service = format!(
            "package x; import 'types.proto'; import 'gorums.proto'; message M {{}}
             service S {{ rpc Put(M) returns (p.Id) {{ option (gorums.{option}) = true; }} }}"
        );
        let project = Project::new(&[
            ("a/x.proto", &service),
            ("a/types.proto", NUMBER_ID),
            ("b/types.proto", TEXT_ID),
        ]);
        compile_all(&project, &[("", "a/x.proto"), ("", "b/types.proto")]);
        assert_eq!(project.is_refused("x.rs"), !is_accepted, "{option}");
    }
}

#[test]
fn conflict_counts_only_if_the_remaining_code_leads_to_it() {
    const LINK: &str = "package m; import 'types.proto'; message Link { p.Id id = 1; }";
    for (parameters, between, is_accepted) in [
        ("", "a/link.proto", false),
        ("", "b/link.proto", true),
        ("extern_path=.m=::m", "a/link.proto", true),
    ] {
        let project = Project::new(&[
            (
                "a/x.proto",
                "package x; import 'link.proto'; message M { m.Link link = 1; }",
            ),
            ("a/link.proto", LINK),
            ("a/types.proto", NUMBER_ID),
            ("b/link.proto", "package m; message Link {}"),
            ("b/types.proto", TEXT_ID),
        ]);
        let calls = ["a/x.proto", between, "b/types.proto"].map(|it| (parameters, it));
        compile_all(&project, &calls);
        assert_eq!(
            project.is_refused("x.rs"),
            !is_accepted,
            "{parameters} {between}"
        );
    }
}

#[test]
fn replaced_service_does_not_stop_a_third_call() {
    const API: &str =
        "package api; import 'types.proto'; service S { rpc Get(p.Id) returns (p.Id); }";
    // Two listed versions of `api.proto` overwrite each other, and two imported ones are merged.
    for (first, second) in [
        ("v1/api.proto", "v2/api.proto"),
        ("v1/a.proto", "v2/b.proto"),
    ] {
        for parameters in ["", "include_file=mod.rs"] {
            let project = Project::new(&[
                ("v1/api.proto", API),
                ("v1/a.proto", "package a; import 'api.proto'; message M {}"),
                ("v1/types.proto", NUMBER_ID),
                ("v2/api.proto", API),
                ("v2/b.proto", "package b; import 'api.proto'; message M {}"),
                ("v2/types.proto", TEXT_ID),
                (
                    "v2/tag.proto",
                    "package p; import 'types.proto'; message Tag {}",
                ),
            ]);
            let calls = [first, second, "v2/tag.proto"].map(|it| (parameters, it));
            compile_all(&project, &calls);
            assert!(project.code("p.rs").contains("pub text"));
            assert!(!project.all_code().contains("_CONFLICTS_WITH_"), "{first}");
        }
    }
}
