//! An item that only a merge has kept is removed if the merge makes it wrong, or if it would not
//! compile.

use std::fs;
use std::path::Path;

use crate::project::{
    B, NUMBER_ID, Project, TEXT_ID, USES_ID, compile_all, copy, files, run_script, rustc,
};

const PROGRAM: [(&str, &str); 2] = [("x", "x.rs"), ("p", "p.rs")];

/// Returns a project in which `b/new.proto` is merged with `old`, which keeps its own imports.
/// `c/types.proto` then replaces the package of `Id`.
fn with_own_imports(old: &str, last: &str) -> Project {
    Project::new(&[
        ("a/old.proto", old),
        ("a/types.proto", NUMBER_ID),
        ("b/new.proto", "package x; message New {}"),
        ("b/types.proto", TEXT_ID),
        ("c/types.proto", last),
    ])
}

#[test]
fn conflict_removes_only_the_items_that_lead_to_it() {
    let a = "package p; import 'types.proto'; import 'parts.proto';
        message Ping { message Inner { Id id = 1; } enum Kind { ZERO = 0; } }
        message Wrong { map<bool, Part> parts = 1; enum Kind { ZERO = 0; } }
        message UsesKind { Wrong.Kind kind = 1; }
        service A { rpc Get(Ping) returns (Ping); }
        service Bad { rpc Get(Ping) returns (Part); }";
    let part = "package p; import 'types.proto'; message Part { Id id = 1; }";
    let project = Project::new(&[
        ("a/a.proto", a),
        ("a/parts.proto", part),
        ("a/types.proto", NUMBER_ID),
        ("b/b.proto", B),
        ("b/types.proto", TEXT_ID),
    ]);
    // A script on another thread than the main one gets the same result.
    project.compile("", "a/a.proto").unwrap();
    project.compile("", "b/b.proto").unwrap();
    let code = project.code("p.rs");
    for item in [
        "struct Ping",
        "enum Kind",
        "a_gorums",
        "b_gorums",
        "pub text",
    ] {
        assert!(code.contains(item), "{item}");
    }
    for item in [
        "Inner",
        "Wrong",
        "UsesKind",
        "struct Part",
        "bad_gorums",
        "bad_client",
    ] {
        assert!(!code.contains(item), "{item}");
    }
}

#[test]
fn kept_item_stays_exactly_if_it_compiles_beside_the_later_type() {
    const LONGER_ID: &str = "package p; message Id { uint64 number = 1; string node = 2; }";
    const FLOAT_ID: &str = "package p; message Id { uint64 number = 1; double weight = 2; }";
    const ORDERED: &str = "message_attribute=.=#[derive(PartialOrd)]";
    const QUALIFIED: &str = "type_attribute=Id=#[derive(::core::cmp::PartialOrd)]";
    const BUILT_IN: &str = "type_attribute=.=#[derive(Hash)]";
    const ONEOF: &str = "string s = 1; oneof o { p.Id id = 2; }";
    for (fields, last, [first, later], stays) in [
        ("p.Id id = 1;", TEXT_ID, ["", ""], false),
        ("p.Id id = 1;", LONGER_ID, ["", "bytes=."], false),
        (
            "p.Id id = 1; string s = 2;",
            LONGER_ID,
            ["", "bytes=."],
            true,
        ),
        (
            "p.Id id = 1; string s = 2;",
            FLOAT_ID,
            ["", "bytes=."],
            false,
        ),
        (ONEOF, LONGER_ID, ["", "bytes=."], false),
        ("repeated p.Id ids = 1;", FLOAT_ID, ["", "bytes=."], true),
        ("map<bool, p.Id> ids = 1;", LONGER_ID, ["", "bytes=."], true),
        (
            "map<bool, p.Id> ids = 1;",
            "package p; message Tag {}",
            ["", "bytes=."],
            false,
        ),
        (
            "repeated p.Id ids = 1;",
            "package p; enum Id { ZERO = 0; }",
            ["", "bytes=."],
            false,
        ),
        ("p.Id id = 1;", NUMBER_ID, [ORDERED, ""], false),
        ("p.Id id = 1;", NUMBER_ID, [ORDERED, QUALIFIED], true),
        ("p.Id id = 1;", NUMBER_ID, [BUILT_IN, ""], true),
    ] {
        let old = format!(
            "package x; import 'types.proto'; message Right {{}}
             message Old {{ {fields} }} message Outer {{ repeated Old old = 1; }}"
        );
        let project = with_own_imports(&old, last);
        let calls = [
            (first, "a/old.proto"),
            (first, "b/new.proto"),
            (later, "c/types.proto"),
        ];
        compile_all(&project, &calls);
        assert_eq!(rustc(&project, &PROGRAM), Ok(()), "{fields} {last}");
        let has = |item| project.code("x.rs").contains(item);
        assert_eq!(
            [
                "struct New ",
                "struct Right ",
                "struct Old ",
                "struct Outer "
            ]
            .map(has),
            [true, true, stays, stays],
            "{fields} {last} {later}"
        );
    }
}

#[test]
fn kept_item_stays_for_a_program_that_may_supply_its_type() {
    for parameters in ["", "include_file=mod.rs"] {
        let project = with_own_imports(USES_ID, "package p; message Tag {}");
        project.write("b/types.proto", NUMBER_ID);
        compile_all(
            &project,
            &[
                (parameters, "a/old.proto"),
                (parameters, "b/new.proto"),
                ("bytes=.", "c/types.proto"),
            ],
        );
        assert!(project.code("x.rs").contains("struct M "));
        assert!(parameters.is_empty() || project.code("mod.rs").contains("p.rs"));
    }
}

#[test]
fn kept_service_is_removed_with_any_type_that_it_names() {
    for method in [
        "returns (p.Id) { option (gorums.multicast) = true; }",
        "returns (M) { option (gorums.quorumcall) = true;
                       option (gorums.custom_return_type) = 'p.Id'; }",
    ] {
        let old = format!(
            "package x; import 'types.proto'; import 'gorums.proto';
             message M {{}} message Old {{ p.Id id = 1; }} service S {{ rpc Get(M) {method} }}"
        );
        let project = with_own_imports(&old, "package p; message Tag {}");
        let calls = [
            ("", "a/old.proto"),
            ("", "b/new.proto"),
            ("bytes=.", "c/types.proto"),
        ];
        compile_all(&project, &calls);
        let code = project.code("x.rs");
        assert!(
            code.contains("struct M ") && !code.contains("mod "),
            "{code}"
        );
        // Without tonic's modules, a crate may forbid the lint.
        assert!(!code.contains("allow(missing_docs)"), "{code}");
    }
}

#[test]
fn kept_item_stays_if_the_script_has_a_copy_of_its_type() {
    for name in ["copy.rs", "v1/p.rs"] {
        let project = with_own_imports(USES_ID, TEXT_ID);
        run_script(|| {
            project.compile("", "a/old.proto").unwrap();
            fs::create_dir(project.path("out/v1")).unwrap();
            copy(&project, "p.rs", name);
            // This merge also changes the copied file.
            project.write("b/tag.proto", "package p; message Tag {}");
            project.write(
                "b/new.proto",
                "package x; import 'tag.proto'; message New {}",
            );
            project.compile("", "b/new.proto").unwrap();
            project.compile("", "c/types.proto").unwrap();
        });
        assert!(project.code("x.rs").contains("struct M "));
        assert_eq!(rustc(&project, &[("x", "x.rs"), ("p", name)]), Ok(()));
    }
}

#[test]
fn copy_of_a_pruned_file_counts() {
    let project = with_own_imports(USES_ID, TEXT_ID);
    let user = "package p; import 'types.proto'; message Wrong { Id id = 1; }";
    project.write("c/wrong.proto", user);
    project.write(
        "c/new.proto",
        "package x; import 'types.proto'; message New {}",
    );
    run_script(|| {
        project.compile("", "c/wrong.proto").unwrap();
        project.compile("", "a/old.proto").unwrap();
        assert!(!project.code("p.rs").contains("Wrong"));
        copy(&project, "p.rs", "copy.rs");
        project.compile("", "c/new.proto").unwrap();
    });
    assert!(project.code("x.rs").contains("struct M "));
}

#[test]
fn removed_item_returns_if_the_script_restores_the_file_of_its_type() {
    let project = with_own_imports(USES_ID, TEXT_ID);
    run_script(|| {
        project.compile("", "a/old.proto").unwrap();
        project.compile("", "b/new.proto").unwrap();
        let types = project.code("p.rs");
        project.compile("", "c/types.proto").unwrap();
        assert!(!project.code("x.rs").contains("struct M "));
        fs::write(project.path("out/p.rs"), types).unwrap();
    });
    assert!(project.code("x.rs").contains("struct M "));
    assert_eq!(rustc(&project, &PROGRAM), Ok(()));
}

#[test]
fn file_of_another_package_is_no_copy() {
    let project = with_own_imports(USES_ID, TEXT_ID);
    project.write(
        "a/twin.proto",
        "package q; message Id { uint64 number = 1; }",
    );
    project.write(
        "c/new.proto",
        "package x; import 'types.proto'; message New {}",
    );
    compile_all(
        &project,
        &["a/twin.proto", "a/old.proto", "c/new.proto"].map(|it| ("", it)),
    );
    assert!(!project.code("x.rs").contains("struct M "));
}

#[test]
fn include_file_omits_a_wrong_file_and_its_users_until_the_type_returns() {
    const INCLUDE: &str = "include_file=mod.rs";
    let uses =
        |package| format!("package {package}; import 'r.proto'; message Uses {{ x.R r = 1; }}");
    let project = Project::new(&[
        ("a/x.proto", USES_ID),
        ("a/r.proto", "package x; message R {}"),
        ("a/y.proto", &uses("y")),
        ("a/p.proto", &format!("{} message Right {{}}", uses("p"))),
        ("a/z.proto", "package z; message Z {}"),
        ("b/b.proto", "package p; import 'types.proto';"),
        ("a/types.proto", NUMBER_ID),
        ("b/types.proto", TEXT_ID),
    ]);
    let protos = ["x.proto", "y.proto", "p.proto", "z.proto"];
    project
        .builder(INCLUDE, "out")
        .compile_protos(&protos, &[project.path("a")])
        .unwrap();
    let first = files(&project.path("out"));
    project.compile(INCLUDE, "b/b.proto").unwrap();
    let has = |item| (project.code("mod.rs") + &project.code("p.rs")).contains(item);
    assert_eq!(
        ["x.rs", "y.rs", "struct Uses", "z.rs", "struct Right"].map(has),
        [false, false, false, true, true]
    );
    assert_eq!(rustc(&project, &[("all", "mod.rs")]), Ok(()));
    assert_eq!(project.code("x.rs").as_bytes(), first[Path::new("x.rs")]);

    project.compile(INCLUDE, "a/types.proto").unwrap();
    assert!(files(&project.path("out")) == first);
}

#[test]
fn include_file_omits_a_file_that_loses_its_type_with_a_service() {
    let project = with_own_imports(USES_ID, "package p; message Tag {}");
    project.write("a/types.proto", &format!("{NUMBER_ID} service Lost {{}}"));
    project.write("a/y.proto", "package y; message Y {}");
    let include = "include_file=mod.rs";
    compile_all(
        &project,
        &[
            (include, "a/old.proto"),
            (include, "a/y.proto"),
            ("", "c/types.proto"),
        ],
    );
    assert_eq!(
        ["x.rs", "y.rs"].map(|it| project.code("mod.rs").contains(it)),
        [false, true]
    );
    assert_eq!(rustc(&project, &[("all", "mod.rs")]), Ok(()));
}

#[test]
fn kept_user_in_another_file_goes_with_its_type() {
    let project = Project::new(&[
        (
            "a/l.proto",
            "package r; import 'x.proto'; message L { x.M m = 1; }",
        ),
        ("a/x.proto", USES_ID),
        ("a/types.proto", &format!("{NUMBER_ID} service Lost {{}}")),
        ("b/b.proto", "package r; import 'new.proto'; message B {}"),
        ("b/new.proto", "package x; message New {}"),
        ("c/tag.proto", "package p; message Tag {}"),
    ]);
    compile_all(
        &project,
        &[
            ("", "a/l.proto"),
            ("", "b/b.proto"),
            ("bytes=.", "c/tag.proto"),
        ],
    );
    assert_eq!(
        rustc(&project, &[("r", "r.rs"), ("x", "x.rs"), ("p", "p.rs")]),
        Ok(())
    );
}

#[test]
fn type_that_another_file_needs_stays_for_its_guard() {
    let project = Project::new(&[
        (
            "a/x.proto",
            "package x; import 'w.proto'; message M { p.W w = 1; }",
        ),
        (
            "a/w.proto",
            "package p; import 'types.proto'; message W { Id id = 1; }",
        ),
        ("a/types.proto", NUMBER_ID),
        ("b/types.proto", TEXT_ID),
    ]);
    // A call in between may also name the imported proto.
    for between in ["a/x.proto", "a/w.proto"] {
        compile_all(
            &project,
            &["a/x.proto", between, "b/types.proto"].map(|it| ("", it)),
        );
        let errors = rustc(&project, &PROGRAM).unwrap_err();
        assert!(
            errors.contains("`p.Id`") && errors.contains("out_dir"),
            "{errors}"
        );
        fs::remove_dir_all(project.path("out")).unwrap();
    }
}

#[test]
fn removed_item_returns_with_its_type() {
    let project = with_own_imports(USES_ID, TEXT_ID);
    compile_all(&project, &[("", "a/old.proto"), ("", "b/new.proto")]);
    let merged = files(&project.path("out"));
    compile_all(&project, &[("", "c/types.proto")]);
    assert!(!project.code("x.rs").contains("struct M "));
    compile_all(&project, &[("", "a/types.proto")]);
    assert!(files(&project.path("out")) == merged);
}

#[test]
fn shared_import_stays_if_it_is_right_for_one_call() {
    const SHARED: &str = "package p; import 'types.proto'; message W { Id id = 1; }";
    let user = |name| format!("package p; import 'w.proto'; message {name} {{ W w = 1; }}");
    let project = Project::new(&[
        ("a/a.proto", &user("A")),
        ("a/w.proto", SHARED),
        ("a/types.proto", NUMBER_ID),
        ("b/b.proto", &user("B")),
        ("b/w.proto", SHARED),
        ("b/types.proto", TEXT_ID),
    ]);
    let calls = ["a/a.proto", "b/b.proto", "a/types.proto"].map(|it| ("", it));
    compile_all(&project, &calls);
    let has = |item| project.code("p.rs").contains(item);
    assert_eq!(
        ["pub number", "struct A ", "struct W ", "struct B "].map(has),
        [true, true, true, false]
    );
}

#[test]
fn edited_file_keeps_its_items() {
    let project = with_own_imports(USES_ID, TEXT_ID);
    compile_all(&project, &[("", "a/old.proto"), ("", "b/new.proto")]);
    let edited = project.code("x.rs").replace("super::p::", "crate::first::");
    fs::write(project.path("out/x.rs"), &edited).unwrap();
    compile_all(&project, &[("", "c/types.proto")]);
    assert_eq!(project.code("x.rs"), edited);
}

#[test]
fn script_that_loses_a_service_is_right_if_it_is_without_merges() {
    const IDS: [(&str, &str); 3] = [
        (NUMBER_ID, "pub number"),
        (TEXT_ID, "pub text"),
        ("package p; message Id { double weight = 1; }", "pub weight"),
    ];
    let (mut checked, mut kept) = (0, 0);
    for seed in 0..60 {
        let (project, mut rng) = (Project::new(&[]), fastrand::Rng::with_seed(seed));
        for (version, (id, _)) in IDS.iter().enumerate() {
            project.write(&format!("{version}/types.proto"), id);
        }
        let (mut calls, mut users) = (Vec::new(), Vec::new());
        for index in 0..rng.usize(3..6) {
            let (version, package) = (rng.usize(..3), rng.choice(["p", "x", "x", "y"]).unwrap());
            let body = if rng.bool() {
                users.push((format!("struct M{index} "), IDS[version].1));
                format!("import 'types.proto'; message M{index} {{ p.Id id = 1; }}")
            } else {
                format!("message Other{index} {{}}")
            };
            let proto = format!("{version}/{index}.proto");
            project.write(&proto, &format!("package {package}; {body}"));
            calls.push((rng.choice(["", "", "", "bytes=."]).unwrap(), proto));
        }
        project.write("s/first.proto", "package s; service Lost {}");
        project.write("s/second.proto", "package s; message Last {}");
        calls.extend(
            [("", "s/first.proto"), ("bytes=.", "s/second.proto")]
                .map(|it| (it.0, it.1.to_owned())),
        );
        let is_right = || {
            let code = project.all_code();
            let names = Vec::from_iter(files(&project.path("out")).into_keys());
            let names = names.iter().map(|it| it.to_str().unwrap());
            let modules = Vec::from_iter(names.map(|it| (it.trim_end_matches(".rs"), it)));
            let mut users = users.iter().filter(|(user, _)| code.contains(user));
            users.all(|(_, field)| code.contains(field)) && rustc(&project, &modules).is_ok()
        };

        // Calls are not merged if the earlier output has gone.
        fs::create_dir(project.path("unmerged")).unwrap();
        for (parameters, proto) in &calls {
            project.compile(parameters, proto).unwrap();
            for name in files(&project.path("out")).into_keys() {
                let [from, to] = ["out", "unmerged"].map(|it| project.path(it).join(&name));
                fs::rename(from, to).unwrap();
            }
        }
        fs::remove_dir(project.path("out")).unwrap();
        fs::rename(project.path("unmerged"), project.path("out")).unwrap();
        if !is_right() {
            continue;
        }
        let unmerged = project.all_code().matches("struct ").count();

        fs::remove_dir_all(project.path("out")).unwrap();
        compile_all(
            &project,
            &Vec::from_iter(calls.iter().map(|it| (it.0, &*it.1))),
        );
        assert!(is_right(), "seed {seed}: {calls:?}");
        checked += 1;
        kept += usize::from(project.all_code().matches("struct ").count() > unmerged);
    }
    assert!(checked > 30 && kept > 15, "{checked} {kept}");
}
