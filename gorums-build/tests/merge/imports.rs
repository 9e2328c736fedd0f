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
        compile_all(&project, &calls).unwrap();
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
        compile_all(&project, &order.map(|it| ("include_file=mod.rs", it))).unwrap();
        assert_eq!(project.code("mod.rs").matches("include!").count(), 3);
        assert!(project.code("p.rs").contains("pub number: u64"));
    }
}

#[test]
fn calls_are_not_merged_if_only_the_merge_causes_a_conflict() {
    let project = Project::new(&[
        (
            "a/x.proto",
            "package c; import 'types.proto'; message Old {}",
        ),
        ("a/types.proto", NUMBER_ID),
        ("b/y.proto", USES_ID),
        ("b/types.proto", TEXT_ID),
        ("c/z.proto", "package c; message New {}"),
    ]);
    let calls = ["a/x.proto", "b/y.proto", "c/z.proto"].map(|it| ("", it));
    compile_all(&project, &calls).unwrap();
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["pub text", "struct New", "struct Old"].map(has),
        [true, true, false]
    );
}

#[test]
fn earlier_call_does_not_silently_shadow_protoc_include() {
    let script = || {
        let without_field = "package p; message Id {}";
        for (a, types, is_accepted) in [
            ("package p; message M {}", NUMBER_ID, true),
            (A, NUMBER_ID, false),
            (A, without_field, true),
        ] {
            let protos = [("a/a.proto", a), ("a/types.proto", types), ("b/b.proto", B)];
            let project = Project::new(&protos);
            let result = compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]);
            assert_eq!(result.is_ok(), is_accepted, "{result:?}");
            assert_eq!(project.code("p.rs").contains("pub text"), a != A);
        }
    };
    let shared = Project::new(&[("types.proto", TEXT_ID)]);
    let test = "imports::earlier_call_does_not_silently_shadow_protoc_include";
    if let Some(stdout) = in_child(test, script, Some(shared.0.path())) {
        assert_eq!(stdout.matches("changes `p.Id`").count(), 1, "{stdout}");
    }
}

#[test]
fn merge_drops_nothing_from_a_package_of_the_earlier_call() {
    for parameters in ["", "include_file=mod.rs,extern_path=.p=crate::common"] {
        let project = Project::new(&[
            ("a/a.proto", "package a; import 'event.proto';"),
            (
                "a/event.proto",
                "package e; import 'types.proto'; message Event { p.Id.Part part = 1; } message Other {}",
            ),
            ("a/types.proto", "package p; message Id { message Part {} }"),
            ("b/b.proto", USES_ID),
            ("b/types.proto", "package p; message Id {}"),
        ]);
        let calls = [(parameters, "a/a.proto"), (parameters, "b/b.proto")];
        compile_all(&project, &calls).unwrap();
        assert!(project.code("e.rs").contains("struct Event"));
    }
}

#[test]
fn merge_drops_nothing_from_a_file_that_the_later_call_does_not_write() {
    let earlier = "package p; message Id { message Part {} }
        message Event { Id.Part part = 1; } message Other {}";
    let project = Project::new(&[
        ("a/a.proto", USES_ID),
        ("a/types.proto", earlier),
        ("b/b.proto", "package x; import 'types.proto'; message N {}"),
        ("b/types.proto", "package p; message Id {}"),
    ]);
    let calls = ["a/a.proto", "b/b.proto"].map(|it| ("extern_path=.p.Id=crate::Id", it));
    compile_all(&project, &calls).unwrap();
    assert!(project.code("p.rs").contains("struct Event"));
    assert!(project.code("x.rs").contains("struct M "));
}
