//! The warnings that cargo shows.

use crate::edits::outdate_an_edited_file;
use crate::project::{A, B, NUMBER_ID, Project, TEXT_ID, USES_ID, compile_all, copy, in_child};

#[cfg_attr(target_env = "musl", expect(dead_code))]
fn build_script() {
    let later = "package q; message Later { bytes data = 1; }";
    let project = Project::new(&[
        ("a.proto", A),
        ("b.proto", B),
        ("c.proto", later),
        ("types.proto", NUMBER_ID),
    ]);
    project
        .compile("bytes=.q.Later.data,bytes=.p.Mesage", "a.proto")
        .unwrap();
    project.compile("", "b.proto").unwrap();
    project.compile("bytes=.q.Later.data", "c.proto").unwrap();

    // Only the second path loses a trait.
    let traits = "extern_traits=.q=none,extern_traits=Later=Eq+Hash,extern_traits=.=Copy";
    let builder = project.builder(&format!("extern_path=.q=::q,{traits}"), "extern");
    for _ in 0..2 {
        builder
            .compile_protos(&["c.proto"], &[project.0.path()])
            .unwrap();
    }

    outdate_an_edited_file("include_file=mod.rs");

    // A single call's descriptor set gets no warning, whatever it holds.
    let extension = "import 'google/protobuf/descriptor.proto';
        extend google.protobuf.MethodOptions { bool flag = 50000; }";
    let [x, y] = ["x", "y"].map(|it| format!("package {it}; {extension}"));
    let project = Project::new(&[("x.proto", &x), ("y.proto", &y)]);
    let builder = project.builder("", "out").descriptor_set_out("set");
    builder
        .merge_descriptor_sets(true)
        .compile_protos(&["x.proto", "y.proto"], &[project.0.path()])
        .unwrap();

    // A set gets one only if it loses a file.
    let project = Project::new(&[
        ("x.proto", "package x; message M {}"),
        ("y.proto", "package y; import 'x.proto'; message M {}"),
        ("z.proto", "package z; message M {}"),
    ]);
    for proto in ["x.proto", "y.proto", "z.proto"] {
        let builder = project.builder("", "out").descriptor_set_out("set");
        builder
            .compile_protos(&[proto], &[project.0.path()])
            .unwrap();
    }

    let project = Project::new(&[
        ("a/a.proto", A),
        ("a/types.proto", NUMBER_ID),
        ("b/b.proto", B),
        ("b/types.proto", "package p; message Id {}"),
    ]);
    compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]);
}

#[test]
fn pruning_names_the_item_the_type_and_the_remedy() {
    let script = || {
        let project = Project::new(&[
            ("a/a.proto", A),
            ("a/types.proto", NUMBER_ID),
            ("b/b.proto", B),
            ("b/types.proto", TEXT_ID),
        ]);
        compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]);
    };
    let test = "warnings::pruning_names_the_item_the_type_and_the_remedy";
    if let Some(stdout) = in_child(test, script, None) {
        let warning = stdout.split("cargo:warning=").last().unwrap();
        for part in ["p.rs omits `p.A`", "`p.Id`", "its own Builder::out_dir"] {
            assert!(warning.contains(part), "{stdout}");
        }
    }
}

#[test]
fn conflict_without_a_guard_gets_one_warning() {
    let script = || {
        let project = Project::new(&[
            ("a/x.proto", USES_ID),
            ("a/new.proto", "package x; message New {}"),
            ("a/types.proto", NUMBER_ID),
            ("b/types.proto", TEXT_ID),
        ]);
        project.compile("", "a/x.proto").unwrap();
        copy(&project, "p.rs", "copy.rs");
        let protos = ["a/new.proto", "b/types.proto", "b/types.proto"];
        compile_all(&project, &protos.map(|it| ("", it)));
    };
    let test = "warnings::conflict_without_a_guard_gets_one_warning";
    if let Some(stdout) = in_child(test, script, None) {
        let warning = "x.rs sends a wrong type beside the `p.Id`";
        assert_eq!(stdout.matches(warning).count(), 1, "{stdout}");
    }
}

#[cfg(unix)]
#[test]
fn mistyped_field_gets_one_warning_with_any_c_library() {
    let script = || {
        let project = Project::new(&[("a.proto", "package p; message M { bytes data = 1; }")]);
        project.compile("bytes=.p.M.dta", "a.proto").unwrap();
        drop(project);

        // As at the end of `main`, the C library decides whether thread-local destructors run.
        std::process::exit(0);
    };
    let test = "warnings::mistyped_field_gets_one_warning_with_any_c_library";
    if let Some(stdout) = in_child(test, script, None) {
        let warning = "`.p.M.dta` matches no bytes field";
        assert_eq!(stdout.matches(warning).count(), 1, "{stdout}");
    }
}

/// With musl, each call prints its own warnings at once.
#[cfg(not(target_env = "musl"))]
#[test]
fn warnings_reach_cargo_and_cover_all_calls() {
    let test = "warnings::warnings_reach_cargo_and_cover_all_calls";
    let Some(stdout) = in_child(test, build_script, None) else {
        return;
    };
    let warnings: Vec<_> = stdout.split("cargo:warning=").skip(1).collect();
    assert_eq!(warnings.len(), 6, "{stdout}");
    assert!(
        warnings[0].contains("drops or changes `pub mod a_gorums`"),
        "{stdout}"
    );
    assert!(warnings[1].contains("x.rs was edited"), "{stdout}");
    assert!(
        warnings[2].contains("set without the protos of an earlier call"),
        "{stdout}"
    );
    assert!(warnings[3].contains("changes `p.Id`"), "{stdout}");
    assert!(
        warnings[4].contains("`.p.Mesage` matches no bytes field"),
        "{stdout}"
    );
    assert!(
        warnings[5].contains("`Later` cannot add traits"),
        "{stdout}"
    );
}
