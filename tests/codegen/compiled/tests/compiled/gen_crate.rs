//! The crates of `gen_crate` build.

use std::fs;
use std::path::PathBuf;

use crate::support::{cargo_check, generate, workspace, written};

/// Protos with unnamed, nested, imported, parent and keyword-named packages.
const PROTOS: [&str; 6] = [
    "root.proto",
    "acme/acme.proto",
    "acme/register/register.proto",
    "acme/type/type.proto",
    "acme/types/all.proto",
    "acme/types/types.proto",
];

fn golden() -> PathBuf {
    workspace().join("golden")
}

fn protos() -> PathBuf {
    golden().join("crate")
}

#[test]
fn crate_builds_with_each_feature() {
    let files = generate(&protos(), &PROTOS, "gen_crate=acme-proto").expect("good protos");
    let directory = written(&files);
    cargo_check(directory.path(), &[]);
    let features = [
        "_",
        "acme",
        "acme-register-v1",
        "acme-type",
        "acme-types-v1",
    ];
    for feature in features {
        cargo_check(
            directory.path(),
            &["--no-default-features", "--features", feature],
        );
    }
    cargo_check(directory.path(), &["--no-default-features"]);

    let nested = "gen_crate=acme-proto,flat_output_dir=false";
    let files = generate(&protos(), &PROTOS, nested).expect("good protos");
    assert!(files.contains_key("src/acme/types/v1/acme.types.v1.rs"));
    cargo_check(written(&files).path(), &[]);
}

#[test]
fn template_adds_dependencies() {
    let template = fs::read_to_string(protos().join("Template.toml")).expect("a template");
    let template = [
        ("RUNTIME", "gorums-runtime"),
        ("SHARED_MESSAGES", "tests/codegen/shared-messages"),
    ]
    .into_iter()
    .fold(template, |template, (name, path)| {
        let path = workspace().join(path);
        template.replace(&format!("{name:?}"), &format!("{path:?}"))
    });
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("Template.toml");
    fs::write(&path, &template).expect("a writable directory");
    let parameter = format!(
        "gen_crate=templated,crate_template={},extern_path=.imports.types=::shared_messages",
        path.display()
    );
    let files = generate(&golden(), &["imports.proto"], &parameter).expect("a good proto");
    let filled = template.replace(
        "# @@protoc_insertion",
        "# @@protoc_deletion_point(features)\n\
         # One feature per package. protoc-gen-rust-gorums overwrites these lines.\n\
         proto_full = [\"imports\"]\nimports = []\n# @@protoc_insertion",
    );
    assert_eq!(files["Cargo.toml"], filled);
    cargo_check(written(&files).path(), &["--all-features"]);

    for needs_dependency in [
        "extern_path=.imports.types=::shared_messages",
        "prost_path=::prost",
    ] {
        let parameter = format!("gen_crate=a,{needs_dependency}");
        let error =
            generate(&golden(), &["register.proto"], &parameter).expect_err("no dependency");
        let (parameter, value) = needs_dependency.split_once('=').expect("a value");
        let expected = format!("parameter `{parameter}`: `{value}` needs a crate that");
        assert!(error.contains(&expected), "{error}");
    }
}

#[test]
fn handwritten_lib_rs_can_include_the_modules() {
    let parameter = "gen_crate=acme-proto,include_file=src/code/mod.rs";
    let mut files = generate(&protos(), &PROTOS, parameter).expect("good protos");
    assert!(files.contains_key("src/code/acme.rs"), "{:?}", files.keys());
    let own = "//! Written by hand.\ninclude!(\"code/mod.rs\");\n";
    files.insert("src/lib.rs".to_owned(), own.to_owned());
    cargo_check(written(&files).path(), &[]);
}

#[test]
fn crate_with_associated_types_builds() {
    let parameter = "gen_crate=paxos-proto,calls_trait=true";
    let files = generate(&golden(), &["associated_types.proto"], parameter).expect("a good proto");
    cargo_check(written(&files).path(), &[]);
}
