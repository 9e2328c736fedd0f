//! Tests for `gen_crate`.

use std::fs;
use std::path::PathBuf;

use expect_test::expect_file;

use crate::support::{generate, golden};

/// Protos with unnamed, nested, imported, parent and keyword-named packages.
const PROTOS: [&str; 6] = [
    "root.proto",
    "acme/acme.proto",
    "acme/register/register.proto",
    "acme/type/type.proto",
    "acme/types/all.proto",
    "acme/types/types.proto",
];

fn protos() -> PathBuf {
    golden().join("crate")
}

fn error(protos: &[&str], parameter: &str) -> String {
    generate(&self::protos(), protos, parameter).expect_err("bad parameters")
}

#[test]
fn a_crate_has_a_feature_and_a_module_for_each_package() {
    let files = generate(&protos(), &PROTOS, "gen_crate=acme-proto").expect("good protos");
    let names: Vec<&str> = files.keys().map(String::as_str).collect();
    let expected = [
        "Cargo.toml",
        "src/_.rs",
        "src/acme.r#type.rs",
        "src/acme.register.v1.rs",
        "src/acme.rs",
        "src/acme.types.v1.rs",
        "src/lib.rs",
    ];
    assert_eq!(names, expected);
    expect_file![protos().join("expected/Cargo.toml")].assert_eq(&files["Cargo.toml"]);
    expect_file![protos().join("expected/lib.rs")].assert_eq(&files["src/lib.rs"]);
}

#[test]
fn invalid_crate_settings_are_rejected() {
    for name in ["fn", "1st", "a b", ""] {
        let error = error(&PROTOS, &format!("gen_crate={name}"));
        let expected =
            format!("parameter `gen_crate`: `{name}` is not valid; expected the name of a crate");
        assert!(error.contains(&expected), "{error}");
    }
    let error = error(&PROTOS, "gen_crate=a,messages=false");
    assert!(
        error.contains("parameter `gen_crate`: a crate needs the messages"),
        "{error}"
    );
}

#[test]
fn invalid_template_is_named_in_the_error() {
    let missing = error(&PROTOS, "gen_crate=a,crate_template=no/such/Cargo.toml");
    let expected = "parameter `crate_template`: `no/such/Cargo.toml`: cannot read the file: ";
    assert!(missing.contains(expected), "{missing}");

    let path = protos().join("root.proto");
    let no_place = error(
        &PROTOS,
        &format!("gen_crate=a,crate_template={}", path.display()),
    );
    let expected = format!(
        "parameter `crate_template`: `{}`: missing line `# @@protoc_insertion_point(features)`; add one",
        path.display()
    );
    assert!(no_place.contains(&expected), "{no_place}");
}

#[test]
fn reserved_package_names_are_rejected() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (package, parameter, expected) in [
        (
            "lib",
            "gen_crate=a",
            "output file `src/lib.rs` conflicts with the crate root (see `include_file`); rename one",
        ),
        (
            "main",
            "gen_crate=a",
            "output file `src/main.rs` conflicts with a binary target of the crate; rename one",
        ),
        (
            "bin",
            "gen_crate=a,flat_output_dir=false",
            "output file `src/bin/bin.rs` conflicts with a binary target of the crate; rename one",
        ),
        (
            "default",
            "gen_crate=a",
            "the feature name `default` is reserved; rename the package",
        ),
    ] {
        let proto = format!("syntax = \"proto3\";\npackage {package};\nmessage M {{}}\n");
        fs::write(directory.path().join("a.proto"), proto).expect("a writable directory");
        let error = generate(directory.path(), &["a.proto"], parameter).expect_err(package);
        let expected = format!("a.proto:2: package `{package}`: {expected}");
        assert!(error.contains(&expected), "{error}");
    }
}

#[test]
fn feature_enables_the_package_of_a_custom_return_type() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let write = |name: &str, body: &str| {
        let proto = format!("syntax = 'proto3'; {body}");
        fs::write(directory.path().join(name), proto).expect("a writable directory");
    };

    // `a.proto` does not import `b.proto`.
    for (package, custom_type, feature) in [
        ("package b.v1;", "b.v1.Outer", "b-v1"),
        ("package b.v1;", ".b.v1.Outer.Inner", "b-v1"),
        ("", "Outer.Inner", "_"),
    ] {
        write(
            "b.proto",
            &format!("{package} message Outer {{ message Inner {{}} }}"),
        );
        write(
            "a.proto",
            &format!(
                "package a; import 'gorums.proto'; message M {{}}
                 service S {{ rpc Get(M) returns (M) {{
                     option (gorums.qc) = true;
                     option (gorums.custom_return_type) = '{custom_type}';
                 }} }}"
            ),
        );

        let files = generate(directory.path(), &["a.proto", "b.proto"], "gen_crate=c");
        let manifest = &files.expect("good protos")["Cargo.toml"];
        for line in [format!("a = [\"{feature}\"]"), format!("{feature} = []")] {
            assert!(manifest.contains(&format!("\n{line}\n")), "{manifest}");
        }
    }
}
