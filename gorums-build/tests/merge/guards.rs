//! rustc refuses a file whose types a later call has replaced, but only beside the replacement.

use std::process::Command;
use std::{env, fs};

use crate::project::{NUMBER_ID, Project, TEXT_ID, USES_ID, files};

/// Compiles a program that has each file of `out` in the module with the given path. Returns the
/// errors.
fn rustc(project: &Project, modules: &[(&str, &str)]) -> Result<(), String> {
    let mut code = "//! A program.
        #![deny(warnings, missing_docs)]
        extern crate self as gorums_runtime;
        pub use prost;"
        .to_owned();
    for (module, file) in modules {
        let file = project.path("out").join(file);
        code += &format!("#[doc = \"Code.\"] pub mod {module} {{ include!({file:?}); }}");
    }
    fs::write(project.path("lib.rs"), code).unwrap();

    let test = env::current_exe().unwrap();
    let libraries = test.parent().unwrap();
    let is_prost = |name: &str| name.starts_with("libprost-") && name.ends_with(".rlib");
    let prost = (fs::read_dir(libraries).unwrap().map(Result::unwrap))
        .filter(|it| it.file_name().to_str().is_some_and(is_prost))
        .max_by_key(|it| it.metadata().unwrap().modified().unwrap());
    let output = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()))
        .args(["--edition=2024", "--crate-type=lib", "--emit=metadata"])
        .arg(format!("-Ldependency={}", libraries.display()))
        .arg(format!(
            "--extern=prost={}",
            prost.unwrap().path().display()
        ))
        .arg("--out-dir")
        .args([project.0.path(), &project.path("lib.rs")])
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    output.status.success().then_some(()).ok_or(errors)
}

fn two_versions(user: &str, first: &str, second: &str) -> Project {
    let project = Project::new(&[
        ("a/x.proto", user),
        ("a/types.proto", first),
        ("b/types.proto", second),
    ]);
    project.compile("", "a/x.proto").unwrap();
    fs::copy(project.path("out/p.rs"), project.path("out/copy.rs")).unwrap();
    project.compile("", "b/types.proto").unwrap();
    project
}

#[test]
fn earlier_code_compiles_only_beside_its_own_type() {
    let deprecated = "package p; message Id { option deprecated = true; string text = 1; }";
    let uses_kind = "package x; import 'types.proto'; message M { p.Type.Kind kind = 1; }";
    let kind =
        |one| format!("package p; message Type {{ enum Kind {{ ZERO = 0; ONE = {one}; }} }}");
    for (project, name) in [
        (two_versions(USES_ID, NUMBER_ID, TEXT_ID), "`p.Id`"),
        (two_versions(USES_ID, NUMBER_ID, deprecated), "`p.Id`"),
        (two_versions(uses_kind, &kind(1), &kind(2)), "`p.Type.Kind`"),
    ] {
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
fn guard_follows_a_shared_import_to_the_type_beside_it() {
    let user = |package| format!("package {package}; import 'w.proto'; message M {{ w.W w = 1; }}");
    let shared = "package w; import 'types.proto';
        message W { Inner inner = 1; } message Inner { W next = 1; p.Id id = 2; }";
    let project = Project::new(&[
        ("a/x.proto", &user("x")),
        ("a/w.proto", shared),
        (
            "a/types.proto",
            "package p; message Id { uint64 number = 1; string node = 2; }",
        ),
        ("b/y.proto", &user("y")),
        ("b/w.proto", shared),
        ("b/types.proto", TEXT_ID),
    ]);
    let program = |user, types| rustc(&project, &[("user", user), ("w", "w.rs"), ("p", types)]);
    project.compile("", "a/x.proto").unwrap();
    fs::copy(project.path("out/p.rs"), project.path("out/copy.rs")).unwrap();
    project.compile("", "b/y.proto").unwrap();
    assert!(program("x.rs", "p.rs").unwrap_err().contains("`p.Id`"));
    assert_eq!(program("x.rs", "copy.rs"), Ok(()));
    assert_eq!(program("y.rs", "p.rs"), Ok(()));

    project.compile("", "a/types.proto").unwrap();
    assert!(program("y.rs", "p.rs").unwrap_err().contains("`p.Id`"));
    assert_eq!(program("x.rs", "p.rs"), Ok(()));

    project
        .compile("extern_path=.p.Id=crate::ids::Id", "a/w.proto")
        .unwrap();
    assert_eq!(
        rustc(&project, &[("w", "w.rs"), ("ids", "copy.rs")]),
        Ok(())
    );
}

#[test]
fn guard_outlasts_a_call_that_leaves_its_file_alone() {
    for parameters in ["flat_output_dir=false", "messages=false"] {
        let project = two_versions(USES_ID, NUMBER_ID, TEXT_ID);
        project.compile(parameters, "a/x.proto").unwrap();
        assert!(project.is_refused("x.rs"), "{parameters}");
    }
}

#[test]
fn conditional_code_is_not_guarded() {
    for (first, second, types) in [
        ("field_attribute=.x.M.id=#[cfg(any())]", "", "p.rs"),
        ("", "type_attribute=.p.Id=#[cfg(any())]", "copy.rs"),
    ] {
        let project = Project::new(&[
            ("a/x.proto", USES_ID),
            ("a/types.proto", NUMBER_ID),
            ("b/types.proto", TEXT_ID),
        ]);
        project.compile(first, "a/x.proto").unwrap();
        fs::copy(project.path("out/p.rs"), project.path("out/copy.rs")).unwrap();
        project.compile(second, "b/types.proto").unwrap();
        let modules = [("x", "x.rs"), ("p", types), ("later", "p.rs")];
        assert_eq!(rustc(&project, &modules), Ok(()));
    }
}

#[test]
fn restored_type_leaves_no_guard() {
    let project = two_versions(USES_ID, NUMBER_ID, TEXT_ID);
    project.compile("", "a/types.proto").unwrap();
    fs::remove_file(project.path("out/copy.rs")).unwrap();
    let builder = project.builder("", "first");
    builder
        .compile_protos(&["x.proto"], &[project.path("a")])
        .unwrap();
    assert!(files(&project.path("out")) == files(&project.path("first")));
}

#[test]
fn file_that_the_script_has_restored_or_redirected_is_not_refused() {
    let project = two_versions(USES_ID, NUMBER_ID, TEXT_ID);
    fs::copy(project.path("out/copy.rs"), project.path("out/p.rs")).unwrap();
    project.write("other.proto", "package other; message M {}");
    project.compile("", "other.proto").unwrap();
    assert!(!project.is_refused("x.rs"));

    project.compile("", "a/x.proto").unwrap();
    let redirected =
        project.code("x.rs").replace("super::p::", "crate::first::") + "// Not super::p::Id.\n";
    fs::write(project.path("out/x.rs"), redirected).unwrap();
    project.compile("", "b/types.proto").unwrap();
    let modules = [("x", "x.rs"), ("first", "copy.rs"), ("p", "p.rs")];
    assert_eq!(rustc(&project, &modules), Ok(()));
}

#[test]
fn message_is_refused_exactly_if_it_would_send_another_type() {
    const IDS: [(&str, &str); 2] = [(NUMBER_ID, "pub number"), (TEXT_ID, "pub text")];
    let mut refusals = 0;
    for seed in 0..60 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let project = Project::new(&[("0/types.proto", IDS[0].0), ("1/types.proto", IDS[1].0)]);
        for version in ["0", "1"] {
            let shared = "package w; import 'types.proto'; message W { p.Id id = 1; }";
            project.write(&format!("{version}/w.proto"), shared);
        }
        let mut users = Vec::new();
        for index in 0..5 {
            let (version, package) = (rng.usize(..2), rng.choice(["p", "p.q", "x", "y"]).unwrap());
            let body = match rng.u8(..4) {
                0 => format!("message Other{index} {{}}"),
                1 => format!("import 'w.proto'; message M{index} {{ w.W w = 1; }}"),
                _ => format!("import 'types.proto'; message M{index} {{ p.Id id = 1; }}"),
            };
            let proto = format!("{version}/{index}.proto");
            project.write(&proto, &format!("package {package}; {body}"));
            let parameters = rng.choice(["", "", "include_file=mod.rs"]).unwrap();
            project.compile(parameters, &proto).unwrap();
            users.push((
                format!("{package}.rs"),
                format!("struct M{index} "),
                IDS[version].1,
            ));

            let types = fs::read_to_string(project.path("out/p.rs")).unwrap_or_default();
            for (file, user, field) in &users {
                if project.code(file).contains(user) && types.contains("struct Id") {
                    let is_wrong = !types.contains(field);
                    assert_eq!(project.is_refused(file), is_wrong, "seed {seed}: {user}");
                    assert!(
                        !(is_wrong && file == &users[index].0),
                        "seed {seed}: {user}"
                    );
                    refusals += usize::from(is_wrong);
                }
            }
        }
    }
    assert!(refusals > 20, "{refusals}");
}
