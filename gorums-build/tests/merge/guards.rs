//! rustc refuses a file whose types a later call has replaced, but only beside the replacement.

use std::fs;

use crate::project::{
    NUMBER_ID, Project, TEXT_ID, USES_ID, compile_all, copy, files, run_script, rustc,
};

const CONFLICT: [&str; 3] = [USES_ID, NUMBER_ID, TEXT_ID];

/// Compiles `user` with the `first` types, copies their code, and compiles the `second` ones. `rest`
/// is the end of that script.
fn two_versions([user, first, second]: [&str; 3], rest: impl FnOnce(&Project) + Send) -> Project {
    let project = Project::new(&[
        ("a/x.proto", user),
        ("a/types.proto", first),
        ("b/types.proto", second),
    ]);
    run_script(|| {
        project.compile("", "a/x.proto").unwrap();
        copy(&project, "p.rs", "copy.rs");
        project.compile("", "b/types.proto").unwrap();
        rest(&project);
    });
    project
}

#[test]
fn earlier_code_compiles_only_beside_its_own_type() {
    let deprecated = "package p; message Id { option deprecated = true; string text = 1; }";
    let commented = "package p;\n// #[cfg(test)]\nmessage Id { string text = 1; }";
    let uses_kind = "package x; import 'types.proto'; message M { p.Type.Kind kind = 1; }";
    let kind =
        |one| format!("package p; message Type {{ enum Kind {{ ZERO = 0; ONE = {one}; }} }}");
    for (protos, name) in [
        (CONFLICT, "`p.Id`"),
        ([USES_ID, NUMBER_ID, deprecated], "`p.Id`"),
        ([USES_ID, NUMBER_ID, commented], "`p.Id`"),
        ([uses_kind, &kind(1), &kind(2)], "`p.Type.Kind`"),
    ] {
        let project = two_versions(protos, |_| {});
        let errors = rustc(&project, &[("x", "x.rs"), ("p", "p.rs")]).unwrap_err();
        assert!(
            errors.contains(name) && errors.contains("out_dir"),
            "{errors}"
        );
        let both = [("x", "x.rs"), ("p", "copy.rs"), ("later", "p.rs")];
        assert_eq!(rustc(&project, &both), Ok(()));
    }
}

#[test]
fn guard_of_a_service_allows_a_deprecated_type() {
    let service = "package x; import 'types.proto'; service S { rpc Get(p.Id) returns (p.Id); }";
    let deprecated = "package p; message Id { option deprecated = true; uint64 number = 1; }";
    let code = two_versions([service, deprecated, TEXT_ID], |_| {}).code("x.rs");
    assert!(code.contains("#[allow(deprecated)]\nconst _"), "{code}");
}

#[test]
fn guard_ignores_the_conflict_of_another_directory() {
    let project = two_versions(CONFLICT, |_| {});
    let reversed = two_versions([USES_ID, TEXT_ID, NUMBER_ID], |_| {});
    fs::write(project.path("out/p.rs"), reversed.code("p.rs")).unwrap();
    assert_eq!(rustc(&project, &[("x", "x.rs"), ("p", "p.rs")]), Ok(()));
}

#[test]
fn guard_follows_a_shared_import_to_the_type_beside_it() {
    let user = |package| format!("package {package}; import 'w.proto'; message M {{ w.W w = 1; }}");
    let shared = "package w; import 'types.proto';
        message W { Inner inner = 1; } message Inner { W next = 1; p.Id id = 2; }";
    let number_id = "package p; message Id { uint64 number = 1; string node = 2; }";
    let script = |last: Option<(&str, &str)>| {
        let project = Project::new(&[
            ("a/x.proto", &user("x")),
            ("a/w.proto", shared),
            ("a/types.proto", number_id),
            ("b/y.proto", &user("y")),
            ("b/w.proto", shared),
            ("b/types.proto", TEXT_ID),
        ]);
        run_script(|| {
            project.compile("", "a/x.proto").unwrap();
            copy(&project, "p.rs", "copy.rs");
            for (parameters, proto) in [("", "b/y.proto")].into_iter().chain(last) {
                project.compile(parameters, proto).unwrap();
            }
        });
        project
    };
    let program = |project: &Project, user, types| {
        rustc(project, &[("user", user), ("w", "w.rs"), ("p", types)])
    };
    let replaced = script(None);
    assert!(
        program(&replaced, "x.rs", "p.rs")
            .unwrap_err()
            .contains("`p.Id`")
    );
    assert_eq!(program(&replaced, "x.rs", "copy.rs"), Ok(()));
    assert_eq!(program(&replaced, "y.rs", "p.rs"), Ok(()));

    let restored = script(Some(("", "a/types.proto")));
    assert!(
        program(&restored, "y.rs", "p.rs")
            .unwrap_err()
            .contains("`p.Id`")
    );
    assert_eq!(program(&restored, "x.rs", "p.rs"), Ok(()));

    let mapped = script(Some(("extern_path=.p.Id=crate::ids::Id", "a/w.proto")));
    assert_eq!(rustc(&mapped, &[("w", "w.rs"), ("ids", "copy.rs")]), Ok(()));
}

#[test]
fn guard_outlasts_a_call_that_leaves_its_file_alone() {
    for parameters in ["flat_output_dir=false", "messages=false"] {
        let project = two_versions(CONFLICT, |it| it.compile(parameters, "a/x.proto").unwrap());
        assert!(project.is_refused("x.rs"), "{parameters}");
    }
}

#[test]
fn conditional_code_is_not_guarded() {
    for (first, second, types) in [
        ("field_attribute=.x.M.id=#[cfg(any())]", "", "p.rs"),
        ("", "type_attribute=.p.Id=#[cfg(any())]", "copy.rs"),
    ] {
        let project = two_versions(CONFLICT, |project| {
            project.compile(first, "a/x.proto").unwrap();
            project.compile(second, "b/types.proto").unwrap();
        });
        let modules = [("x", "x.rs"), ("p", types), ("later", "p.rs")];
        assert_eq!(rustc(&project, &modules), Ok(()));
    }
}

#[test]
fn item_that_only_a_merge_has_kept_is_not_guarded() {
    let project = two_versions(CONFLICT, |project| {
        project.write("a/new.proto", "package x; message New {}");
        for proto in ["a/x.proto", "a/new.proto", "b/types.proto"] {
            project.compile("", proto).unwrap();
        }
    });
    assert!(project.code("x.rs").contains("struct M "));
    assert!(!project.is_refused("x.rs"));
}

#[test]
fn guard_does_not_pass_through_a_type_that_is_renamed_in_another_package() {
    let shared = |name| format!("package w; import 'v.proto'; message W {{ v.{name} v = 1; }}");
    let part = |name| format!("package v; import 'types.proto'; message {name} {{ p.Id id = 1; }}");
    let project = Project::new(&[
        (
            "a/x.proto",
            "package x; import 'w.proto'; import 'types.proto';
             message M { w.W w = 1; } message Direct { p.Id id = 1; }",
        ),
        ("a/w.proto", &shared("Old")),
        ("a/v.proto", &part("Old")),
        ("a/types.proto", NUMBER_ID),
        ("b/w.proto", &shared("New")),
        ("b/v.proto", &part("New")),
        ("b/types.proto", TEXT_ID),
    ]);
    compile_all(&project, &[("", "a/x.proto"), ("bytes=.", "b/w.proto")]);
    assert!(!project.code("w.rs").contains("super::p::"));
    assert!(project.is_refused("x.rs"));
}

#[test]
fn merge_spares_a_file_that_has_a_conflict_without_it() {
    for parameters in ["", "include_file=mod.rs"] {
        let project = Project::new(&[
            ("a/a.proto", "package p; message A {}"),
            ("a/x.proto", USES_ID),
            ("a/types.proto", TEXT_ID),
            ("b/b.proto", "package p; import 'types.proto'; message B {}"),
            ("b/types.proto", NUMBER_ID),
        ]);
        run_script(|| {
            let builder = project.builder(parameters, "out");
            builder
                .compile_protos(&["a.proto", "x.proto"], &[project.path("a")])
                .unwrap();
            copy(&project, "p.rs", "copy.rs");
            project.compile(parameters, "b/b.proto").unwrap();
        });
        assert!(project.code("p.rs").contains("struct A "));
        assert!(project.is_refused("x.rs"), "{parameters}");
        // Beside the later `Id`, `x::M` would derive `Copy`.
        let both = [("x", "x.rs"), ("p", "copy.rs"), ("later", "p.rs")];
        assert_eq!(rustc(&project, &both), Ok(()), "{parameters}");
    }
}

#[test]
fn merge_spares_the_files_between_a_conflict_and_its_type() {
    let indirect = "package y; import 'x.proto'; message N { x.M m = 1; }";
    let project = Project::new(&[
        ("a/a.proto", "package p; message A {}"),
        ("a/y.proto", indirect),
        ("a/x.proto", USES_ID),
        ("a/types.proto", TEXT_ID),
        ("b/b.proto", "package p; import 'types.proto'; message B {}"),
        ("b/types.proto", NUMBER_ID),
    ]);
    run_script(|| {
        let builder = project.builder("", "out");
        builder
            .compile_protos(&["a.proto", "y.proto"], &[project.path("a")])
            .unwrap();
        copy(&project, "p.rs", "copy.rs");
        project.compile("", "b/b.proto").unwrap();
    });
    assert!(project.code("p.rs").contains("struct A "));
    let beside = |types| rustc(&project, &[("y", "y.rs"), ("x", "x.rs"), ("p", types)]);
    assert_eq!(beside("copy.rs"), Ok(()));
    assert!(beside("p.rs").unwrap_err().contains("`p.Id`"));
}

#[test]
fn merge_restores_a_file_whose_conflict_comes_from_a_call_in_between() {
    let project = Project::new(&[
        ("a/a.proto", "package q; message A {}"),
        ("a/first.proto", "package x; message First {}"),
        ("a/x.proto", USES_ID),
        ("a/types.proto", TEXT_ID),
        ("b/b.proto", "package q; import 'types.proto'; message B {}"),
        ("b/types.proto", NUMBER_ID),
    ]);
    run_script(|| {
        let builder = project.builder("", "out");
        builder
            .compile_protos(&["a.proto", "first.proto"], &[project.path("a")])
            .unwrap();
        project.compile("bytes=.", "a/x.proto").unwrap();
        project.compile("", "b/b.proto").unwrap();
    });
    assert!(project.code("x.rs").contains("struct First "));
    assert!(!project.is_refused("x.rs"));
}

#[test]
fn earlier_conflict_does_not_prevent_a_merge_of_calls_that_agree() {
    let project = two_versions(CONFLICT, |project| {
        let other = "syntax = 'proto3'; package p; message Other {}";
        fs::write(project.path("b/other.proto"), other).unwrap();
        project.compile("", "b/other.proto").unwrap();
    });
    let code = project.code("p.rs");
    assert!(code.contains("struct Other ") && code.contains("pub text:"));
    assert_eq!(rustc(&project, &[("x", "x.rs"), ("p", "copy.rs")]), Ok(()));
    assert!(project.is_refused("x.rs"));
}

#[test]
fn refused_merge_happens_once_a_later_call_restores_the_type() {
    let project = Project::new(&[
        ("a/x.proto", USES_ID),
        ("a/y.proto", "package x; import 'types.proto'; message Y {}"),
        ("a/types.proto", TEXT_ID),
        ("b/b.proto", "package x; import 'types.proto'; message B {}"),
        ("b/types.proto", NUMBER_ID),
    ]);
    run_script(|| {
        project.compile("", "a/x.proto").unwrap();
        project.compile("", "b/b.proto").unwrap();
        assert!(!project.code("x.rs").contains("struct M "));
        project.compile("", "a/y.proto").unwrap();
    });
    let code = project.code("x.rs");
    for item in ["struct M ", "struct B ", "struct Y "] {
        assert!(code.contains(item), "{item}");
    }
    assert!(project.code("p.rs").contains("pub text:"));
    assert_eq!(rustc(&project, &[("x", "x.rs"), ("p", "p.rs")]), Ok(()));
}

#[test]
fn restored_type_leaves_no_guard() {
    let project = two_versions(CONFLICT, |it| it.compile("", "a/types.proto").unwrap());
    fs::remove_file(project.path("out/copy.rs")).unwrap();
    let builder = project.builder("", "first");
    builder
        .compile_protos(&["x.proto"], &[project.path("a")])
        .unwrap();
    assert!(files(&project.path("out")) == files(&project.path("first")));
}

#[test]
fn file_that_the_script_has_edited_is_not_guarded() {
    let restored = two_versions(CONFLICT, |it| copy(it, "copy.rs", "p.rs"));
    assert_eq!(rustc(&restored, &[("x", "x.rs"), ("p", "p.rs")]), Ok(()));

    for (file, from, to, types) in [
        (
            "x.rs",
            "<super::p::",
            "<crate::first::",
            ["copy.rs", "p.rs"],
        ),
        ("p.rs", "struct Id", "struct NewId", ["p.rs", "copy.rs"]),
    ] {
        let project = two_versions(CONFLICT, |it| {
            fs::write(it.path("out").join(file), it.code(file).replace(from, to)).unwrap();
        });
        let modules = [("x", "x.rs"), ("first", types[0]), ("p", types[1])];
        assert_eq!(rustc(&project, &modules), Ok(()), "{file}");
    }
}

#[test]
fn message_is_refused_exactly_if_it_would_send_another_type() {
    const IDS: [(&str, &str); 2] = [(NUMBER_ID, "pub number"), (TEXT_ID, "pub text")];
    let mut refusals = 0;
    for seed in 0..100 {
        let (project, mut rng) = (Project::new(&[]), fastrand::Rng::with_seed(seed));
        for (version, (id, _)) in IDS.iter().enumerate() {
            let shared = "package w; import 'types.proto'; message W { p.Id id = 1; }";
            project.write(&format!("{version}/w.proto"), shared);
            project.write(&format!("{version}/types.proto"), id);
        }
        let (mut calls, mut users) = (Vec::new(), Vec::new());
        for index in 0..rng.usize(2..6) {
            let (version, package) = (rng.usize(..2), rng.choice(["p", "p.q", "x", "y"]).unwrap());
            let body = match rng.u8(..4) {
                0 => format!("message Other{index} {{}}"),
                1 => format!("import 'w.proto'; message M{index} {{ w.W w = 1; }}"),
                _ => format!("import 'types.proto'; message M{index} {{ p.Id id = 1; }}"),
            };
            let proto = format!("{version}/{index}.proto");
            project.write(&proto, &format!("package {package}; {body}"));
            calls.push((rng.choice(["", "", "include_file=mod.rs"]).unwrap(), proto));
            users.push((
                format!("{package}.rs"),
                format!("struct M{index} "),
                IDS[version].1,
            ));
        }
        compile_all(
            &project,
            &Vec::from_iter(calls.iter().map(|it| (it.0, &*it.1))),
        );

        let types = fs::read_to_string(project.path("out/p.rs")).unwrap_or_default();
        for (file, user, field) in &users {
            if project.code(file).contains(user) && types.contains("struct Id") {
                // Only the items of a package's last call are guarded.
                let last = users.iter().rfind(|it| it.0 == *file).unwrap();
                let is_wrong = !types.contains(field);
                if last.1 == *user {
                    assert_eq!(project.is_refused(file), is_wrong, "seed {seed}: {user}");
                    refusals += usize::from(is_wrong);
                }
                let is_last = *file == users.last().unwrap().0;
                assert!(!(is_wrong && is_last), "seed {seed}: {user}");
            }
        }
    }
    assert!(refusals > 20, "{refusals}");
}
