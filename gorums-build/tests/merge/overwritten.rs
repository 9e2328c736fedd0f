//! Calls whose output is overwritten instead of merged, and their effect on later calls.

use std::fs;

use crate::project::{A, NUMBER_ID, Project, USES_ID, compile_all};

#[test]
fn alternatives_are_not_merged_so_a_script_can_copy_each() {
    for (second, a_extra, b_extra, reads_sets) in [
        ("b/api.proto", "", "", false),
        ("b/api.proto", "service S {}", "", false),
        (
            "b/other.proto",
            "message Empty {}",
            "message Empty {}",
            false,
        ),
        ("b/other.proto", "", "", true),
    ] {
        let project = Project::new(&[
            (
                "a/api.proto",
                &format!("package p; message A {{}} {a_extra}"),
            ),
            (second, &format!("package p; message B {{}} {b_extra}")),
        ]);
        for proto in ["a/api.proto", second].map(|it| project.path(it)) {
            let (name, includes) = ([proto.file_name().unwrap()], [proto.parent().unwrap()]);
            let mut builder = project.builder("", "out");
            if reads_sets {
                let set = proto.with_extension("set");
                let writer = project.builder("", "sets").descriptor_set_out(&set);
                writer.compile_protos(&name, &includes).unwrap();
                builder = builder.descriptor_set(set);
            }
            builder.compile_protos(&name, &includes).unwrap();
        }
        let has = |item| project.code("p.rs").contains(item);
        assert_eq!(
            ["struct A ", "struct B "].map(has),
            [false, true],
            "{second} {a_extra}"
        );
    }
}

#[test]
fn calls_are_not_merged_if_one_call_cannot_compile_their_protos() {
    let (uses_id, uses_tag) = (
        "import 'types.proto'; message Uses { ids.Id id = 1; }",
        "import 'types.proto'; message Uses { tags.Tag tag = 1; }",
    );
    for (a, b, [a_root, b_root]) in [
        // Two files with one name.
        (uses_id, uses_tag, ["a", "b"]),
        // One file with two names.
        (
            "import 'types.proto';",
            "import 'a/types.proto';",
            ["a", ""],
        ),
        // The remaining calls have one include directory.
        ("message inner {}", "import 'inner.proto';", ["", ""]),
        ("import 'a/types.proto';", "import 'copy.proto';", ["", ""]),
    ] {
        let project = Project::new(&[
            ("a/a.proto", &format!("package a; {a} message A {{}}")),
            ("a/types.proto", "package ids; message Id {}"),
            ("b/b.proto", &format!("package b; {b} message B {{}}")),
            ("b/types.proto", "package tags; message Tag {}"),
            ("inner.proto", "package a.inner; message Inner {}"),
            ("copy.proto", "package ids; message Id {}"),
        ]);
        let compile = |out_dir, proto, root| {
            let builder = project.builder("include_file=mod.rs", out_dir);
            let (protos, includes) = ([project.path(proto)], [project.path(root)]);
            builder.compile_protos(&protos, &includes).unwrap();
            fs::read_to_string(project.path(out_dir).join("mod.rs")).unwrap()
        };
        compile("both", "a/a.proto", a_root);
        assert_eq!(
            compile("both", "b/b.proto", b_root),
            compile("last", "b/b.proto", b_root),
            "{a}"
        );
    }
}

#[test]
fn protos_of_one_name_are_alternatives_whatever_they_declare() {
    const IMPORT: &str = "import public 'types.proto';";
    let (a, b) = ("package a; message M {}", "package b; message M {}");
    for (a_api, b_api) in [(a, b), (IMPORT, IMPORT)] {
        let project = Project::new(&[
            ("a/api.proto", a_api),
            ("a/types.proto", a),
            ("b/api.proto", b_api),
            ("b/types.proto", b),
        ]);
        let calls = ["a/api.proto", "b/api.proto"].map(|it| ("include_file=mod.rs", it));
        compile_all(&project, &calls);
        let has = |item| project.code("mod.rs").contains(item);
        assert_eq!(["mod a", "mod b"].map(has), [false, true], "{a_api}");
    }
}

#[test]
fn file_is_overwritten_as_a_whole_if_one_of_its_calls_cannot_be_merged() {
    let project = Project::new(&[
        ("s/s.proto", "package p; message S {}"),
        ("a/api.proto", "package p; message A {}"),
        ("a/same.proto", "package q; import 's.proto';"),
        ("a/s.proto", "package p; message S {}"),
        ("b/api.proto", "package p; message B {}"),
    ]);
    for between in [("", "a/api.proto"), ("bytes=.", "a/same.proto")] {
        compile_all(&project, &[("", "s/s.proto"), between, ("", "b/api.proto")]);
        let has = |item| project.code("p.rs").contains(item);
        assert_eq!(
            ["struct S ", "struct B "].map(has),
            [false, true],
            "{between:?}"
        );
    }
}

#[test]
fn call_with_other_parameters_does_not_stop_later_merges() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        ("tag.proto", "package p; message Tag {}"),
    ]);
    let calls = [
        ("client=false", "x.proto"),
        ("", "types.proto"),
        ("", "tag.proto"),
    ];
    compile_all(&project, &calls);
    let code = project.code("p.rs");
    assert!(
        code.contains("struct Id") && code.contains("struct Tag"),
        "{code}"
    );
}

#[test]
fn restored_call_gets_back_the_files_that_its_code_needs() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", "package p; message Id { bytes data = 1; }"),
        ("tag.proto", "package p; message Tag {}"),
        ("more.proto", "package x; message More {}"),
    ]);
    for between in ["types.proto", "tag.proto"] {
        let calls = [("", "x.proto"), ("bytes=.", between), ("", "more.proto")];
        compile_all(&project, &calls);
        assert!(project.code("x.rs").contains("struct M "));
        assert!(project.code("p.rs").contains("Vec<u8>"), "{between}");
    }
}

#[test]
fn call_is_not_restored_if_one_call_cannot_have_both_inputs() {
    let project = Project::new(&[
        ("a/api.proto", USES_ID),
        ("a/types.proto", "package p; message Id { bytes data = 1; }"),
        ("b/api.proto", "package x; message More {}"),
    ]);
    let (a, set) = (project.path("a/api.proto"), project.path("sets/set"));
    let writer = project.builder("", "sets").descriptor_set_out(&set);
    writer.compile_protos(&[a], &[project.path("a")]).unwrap();
    for reads_set in [false, true] {
        if reads_set {
            let reader = project.builder("", "out").descriptor_set(&set);
            reader.compile_protos(&["api.proto"], &[""; 0]).unwrap();
        } else {
            project.compile("", "a/api.proto").unwrap();
        }
        compile_all(
            &project,
            &[("bytes=.", "a/types.proto"), ("", "b/api.proto")],
        );
        let has = |item| project.all_code().contains(item);
        assert_eq!(
            ["::Bytes", "struct M "].map(has),
            [true, false],
            "{reads_set}"
        );
    }
}

#[test]
fn call_is_not_restored_at_the_cost_of_a_service() {
    let service = "package p; message Tag {} service S { rpc Get(Tag) returns (Tag); }";
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        ("service.proto", service),
        ("more.proto", "package x; message More {}"),
    ]);
    let calls = [
        ("", "x.proto"),
        ("server=true", "service.proto"),
        ("", "more.proto"),
    ];
    compile_all(&project, &calls);
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["s_gorums", "struct More", "struct M "].map(has),
        [true, true, false]
    );
}

#[test]
fn nothing_is_merged_after_a_service_is_lost() {
    let project = Project::new(&[
        ("a.proto", A),
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        (
            "tag.proto",
            "package p; import 'types.proto'; message Tag {}",
        ),
        ("more.proto", "package x; message More {}"),
    ]);
    let calls = [
        ("bytes=.", "a.proto"),
        ("", "x.proto"),
        ("bytes=.", "tag.proto"),
        ("", "more.proto"),
    ];
    compile_all(&project, &calls);
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["struct Tag", "struct More", "struct M "].map(has),
        [true, true, false]
    );
}

#[test]
fn overwritten_call_is_not_restored_if_it_would_lose_nothing_more() {
    let first = "package x; import 'types.proto'; import 'd.proto'; message M { p.Id id = 1; }";
    let project = Project::new(&[
        ("first.proto", first),
        (
            "second.proto",
            "package x; import 'tag.proto'; message N {}",
        ),
        ("third.proto", "package x; import 'e.proto'; message O {}"),
        ("types.proto", NUMBER_ID),
        ("tag.proto", "package p; message Tag {}"),
        ("d.proto", "package d; message D {}"),
        ("e.proto", "package d; import 'd.proto'; message E {}"),
    ]);
    let calls = [
        ("", "first.proto"),
        ("bytes=.", "second.proto"),
        ("", "third.proto"),
    ];
    compile_all(&project, &calls);
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["struct Tag", "struct O ", "struct M "].map(has),
        [true, true, false]
    );
}

#[test]
fn overwritten_call_is_not_restored_if_another_one_has_the_lost_item() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        ("more.proto", "package x; message More {}"),
        ("tag.proto", "package p; message Tag {}"),
    ]);
    let calls = [
        ("", "x.proto"),
        ("", "types.proto"),
        ("bytes=.", "more.proto"),
        ("", "tag.proto"),
    ];
    compile_all(&project, &calls);
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["struct Id", "struct Tag", "struct More"].map(has),
        [true; 3]
    );
}

#[test]
fn third_call_does_not_restore_a_message_with_another_field() {
    let proto = |field: &str, name: &str| {
        format!(
            "package x; import 'types.proto'; message R {{ {field} n = 1; }}
             message {name} {{ R r = 1; p.Id id = 2; }}"
        )
    };
    let project = Project::new(&[
        ("a.proto", &proto("uint64", "A")),
        ("b.proto", &proto("string", "B")),
        ("types.proto", NUMBER_ID),
        ("tag.proto", "package p; message Tag {}"),
    ]);
    let calls = [("", "a.proto"), ("", "b.proto"), ("", "tag.proto")];
    compile_all(&project, &calls);
    let has = |item| (project.code("x.rs") + &project.code("p.rs")).contains(item);
    assert_eq!(
        ["struct A ", "struct B ", "struct Id", "struct Tag"].map(has),
        [false, true, true, true]
    );
}
