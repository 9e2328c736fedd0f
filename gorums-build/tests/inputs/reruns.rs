//! The files whose changes make cargo rerun a build script.

use std::collections::BTreeSet;
use std::process::Command;
use std::{env, fs};

use gorums_build::Parameters;

use crate::compilers;

const MANIFEST: &str = "[package]
name = 'generated'

[features]
# @@protoc_insertion_point(features)
";

/// Runs a build script in a child process that repeats `test`, with `PROTOC_INCLUDE` set to
/// `folder`. Returns the files that cargo would watch, or `None` in the child.
fn watched(test: &str, protos: &[&str], folder: &str, template: &str) -> Option<BTreeSet<String>> {
    const CHILD: &str = "GORUMS_TEST_BUILD_SCRIPT";
    if env::var_os(CHILD).is_some() {
        let parameters = Parameters::new()
            .gen_crate("generated")
            .crate_template(template);
        for builder in compilers() {
            let builder = builder.parameters(parameters.clone()).out_dir("generated");
            builder.compile_protos(protos, &["proto"]).unwrap();
        }
        return None;
    }

    let project = tempfile::tempdir().unwrap();
    let imports = "import 'types.proto'; import 'gorums.proto';";
    for (name, content) in [
        (
            "proto/a.proto".to_owned(),
            format!("syntax = 'proto3'; {imports}"),
        ),
        (
            format!("{folder}/types.proto"),
            "syntax = 'proto3'; message Id {}".to_owned(),
        ),
        (template.to_owned(), MANIFEST.to_owned()),
    ] {
        let path = project.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    let output = Command::new(env::current_exe().unwrap())
        .args(["--exact", &format!("reruns::{test}"), "--nocapture"])
        .current_dir(project.path())
        .envs([(CHILD, "1"), ("PROTOC_INCLUDE", folder), ("OUT_DIR", "out")])
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains("1 passed"), "{output:?}");

    let files = stdout
        .lines()
        .filter_map(|line| line.strip_prefix("cargo:rerun-if-changed="));
    Some(files.map(|file| file.replace('\\', "/")).collect())
}

#[test]
fn template_and_protos_of_protoc_include_are_watched() {
    let test = "template_and_protos_of_protoc_include_are_watched";
    for protos in [&["a.proto"][..], &["a.proto", "types.proto"]] {
        if let Some(watched) = watched(test, protos, "shared", "generated/template.toml") {
            let expected = [
                "generated/template.toml",
                "proto/a.proto",
                "shared/types.proto",
            ];
            assert_eq!(Vec::from_iter(watched), expected);
        }
    }
}

/// Cargo reruns a script in every build if a watched file does not exist.
#[test]
fn listed_protos_that_are_built_in_or_written_by_the_script_are_not_watched() {
    let test = "listed_protos_that_are_built_in_or_written_by_the_script_are_not_watched";
    let protos = [
        "a.proto",
        "google/protobuf/empty.proto",
        "gorums.proto",
        "types.proto",
    ];
    if let Some(watched) = watched(test, &protos, "out/shared", "out/template.toml") {
        assert_eq!(Vec::from_iter(watched), ["proto/a.proto"]);
    }
}

/// A script that rewrites a watched file would run in every build.
#[test]
fn output_of_the_script_is_not_watched() {
    let test = "output_of_the_script_is_not_watched";
    if let Some(watched) = watched(test, &["a.proto"], "out/shared", "out/template.toml") {
        assert_eq!(Vec::from_iter(watched), ["proto/a.proto"]);
    }
}

#[test]
fn manifest_that_is_its_own_template_is_not_watched() {
    let test = "manifest_that_is_its_own_template_is_not_watched";
    if let Some(watched) = watched(test, &["a.proto"], "shared", "./generated/Cargo.toml") {
        assert_eq!(
            Vec::from_iter(watched),
            ["proto/a.proto", "shared/types.proto"]
        );
    }
}
