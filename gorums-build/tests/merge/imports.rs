//! The imports of one call can shadow those of another.

use crate::project::{A, B, NUMBER_ID, Project, TEXT_ID, USES_ID, compile_all, in_child};

#[test]
fn merge_keeps_a_compatible_newer_import() {
    let user =
        |package| format!("package {package}; import 'types.proto'; message M {{ p.Id id = 1; }}");
    for order in [
        ["old/x.proto", "new/y.proto"],
        ["new/y.proto", "old/x.proto"],
    ] {
        let project = Project::new(&[
            ("old/x.proto", &user("x")),
            ("old/types.proto", NUMBER_ID),
            ("new/y.proto", &user("y")),
            (
                "new/types.proto",
                "package p; message Id { uint64 number = 1; string shard = 2; }",
            ),
            ("new/more.proto", "package x; message More {}"),
        ]);
        let calls = [order[0], order[1], "new/more.proto"].map(|it| ("", it));
        compile_all(&project, &calls);
        assert!(project.code("p.rs").contains("pub shard"), "{order:?}");
    }
}

#[test]
fn incompatible_file_that_a_call_does_not_import_shadows_nothing() {
    for order in [
        ["a/user.proto", "b/other.proto"],
        ["b/other.proto", "a/user.proto"],
    ] {
        let project = Project::new(&[
            ("a/user.proto", USES_ID),
            ("a/types.proto", NUMBER_ID),
            ("b/other.proto", "package y; message N {}"),
            ("b/types.proto", TEXT_ID),
        ]);
        compile_all(&project, &order.map(|it| ("include_file=mod.rs", it)));
        assert_eq!(project.code("mod.rs").matches("include!").count(), 3);
        assert!(project.code("p.rs").contains("pub number: u64"));
    }
}

#[test]
fn own_imports_do_not_replace_the_types_of_a_call_in_between() {
    let two = "package p; import 'types.proto'; message Two {}";
    for between in ["b/types.proto", "b/two.proto"] {
        let project = Project::new(&[
            ("a/one.proto", USES_ID),
            ("a/types.proto", NUMBER_ID),
            ("b/two.proto", two),
            ("b/three.proto", "package x; message Three {}"),
            ("b/types.proto", TEXT_ID),
        ]);
        compile_all(&project, &[("", "a/one.proto"), ("", between)]);
        let types = project.code("p.rs");
        compile_all(&project, &[("", "b/three.proto")]);
        assert!(
            types.contains("pub text") && project.code("p.rs") == types,
            "{between}"
        );
        assert!(!project.code("x.rs").contains("struct M "), "{between}");
    }
}

#[test]
fn merge_does_not_restore_a_type_that_would_break_a_call_in_between() {
    let service = "package d; message S {} service Kept { rpc Get(S) returns (S); }";
    let uses_id = "package e; import 'types.proto'; message Dropped { p.Id id = 1; }";
    // The last call may also overwrite some of the code that the conflict would affect.
    for last in ["", "import 'e.proto';"] {
        let project = Project::new(&[
            (
                "a/x.proto",
                "package c; import 'types.proto'; message Old {}",
            ),
            ("a/types.proto", NUMBER_ID),
            ("b/y.proto", USES_ID),
            ("b/w.proto", uses_id),
            ("b/types.proto", TEXT_ID),
            ("s/s.proto", service),
            (
                "c/z.proto",
                &format!("package c; import 'd.proto'; {last} message New {{}}"),
            ),
            ("c/d.proto", "package d; message Other {}"),
            ("c/e.proto", "package e; message Other {}"),
        ]);
        project.compile("", "a/x.proto").unwrap();
        let builder = project.builder("bytes=.", "out");
        builder
            .compile_protos(&["y.proto", "w.proto"], &[project.path("b")])
            .unwrap();
        compile_all(&project, &[("", "s/s.proto"), ("", "c/z.proto")]);
        let has = |item| project.all_code().contains(item);
        assert_eq!(
            ["pub text", "struct New", "kept_gorums", "struct Old"].map(has),
            [true; 4],
            "{last}"
        );
        assert!(!project.is_refused("x.rs"), "{last}");
    }
}

#[test]
fn earlier_call_does_not_silently_shadow_protoc_include() {
    let script = || {
        let without_field = "package p; message Id {}";
        for (a, types, is_shadowed) in [
            ("package p; message M {}", NUMBER_ID, false),
            (A, NUMBER_ID, false),
            (A, without_field, true),
        ] {
            let protos = [("a/a.proto", a), ("a/types.proto", types), ("b/b.proto", B)];
            let project = Project::new(&protos);
            compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]);
            assert_eq!(project.code("p.rs").contains("pub text"), !is_shadowed);
        }
    };
    let shared = Project::new(&[("types.proto", TEXT_ID)]);
    let test = "imports::earlier_call_does_not_silently_shadow_protoc_include";
    if let Some(stdout) = in_child(test, script, Some(shared.0.path())) {
        assert!(stdout.contains("changes `pub mod a_gorums`"), "{stdout}");
        assert_eq!(stdout.matches("changes `p.Id`").count(), 2, "{stdout}");
    }
}
