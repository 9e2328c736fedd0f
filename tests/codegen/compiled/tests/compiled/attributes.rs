//! Generated code builds with the user's `cfg` and lint attributes.

use std::collections::BTreeMap;
use std::{fs, thread};

use crate::support::{cargo_check, generate, written};

const MANIFEST: &str = r#"
[package]
name = "NAME"
edition = "2024"

[dependencies]
gorums-runtime = "*"

[features]
on = []
"#;

const PROTO: &str = "syntax = 'proto3'; package p; import 'gorums.proto';
    message M { enum E { A = 0; } E e = 1; oneof choice { bool b = 2; } }
    message Secret {
        string key = 1 [debug_redact = true];
        map<string, M.E> by_name = 2;
        oneof proof { string token = 3 [debug_redact = true]; M.E kind = 4; }
    }
    service S {
        rpc Get(M) returns (M) { option (gorums.quorumcall) = true; }
        rpc Watch(stream M) returns (stream M);
    }";

/// Checks a crate with and without its feature. Each case becomes a module, and has its parameters
/// and its first lines.
fn check(cases: &[(impl AsRef<str>, &str)]) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    fs::write(directory.path().join("p.proto"), PROTO).expect("a writable directory");
    // The tests share a target directory, so cargo would reuse the result of a crate of this name.
    let test = thread::current().name().expect("a test").replace("::", "-");
    let mut files = BTreeMap::from([("Cargo.toml".to_owned(), MANIFEST.replace("NAME", &test))]);
    let mut root = String::new();
    for (index, (parameters, start)) in cases.iter().enumerate() {
        let code = generate(directory.path(), &["p.proto"], parameters.as_ref());
        let code = format!("{start}\n{}", code.expect("a good proto")["p.rs"]);
        files.insert(format!("src/case_{index}.rs"), code);
        root += &format!("/// A case.\npub mod case_{index};\n");
    }
    files.insert("src/lib.rs".to_owned(), root);
    let directory = written(&files);
    cargo_check(directory.path(), &[]);
    cargo_check(directory.path(), &["--features=on"]);
}

#[test]
fn stubs_can_be_behind_a_feature() {
    let always = "pub fn f(node: s_gorums::SNode) { node.client(); }";
    let if_on = format!("#[cfg(feature = \"on\")] {always}");
    let mut cases = Vec::new();
    for (parameter, user) in [
        ("client_mod", &*if_on),
        ("client", &if_on),
        ("server_mod", always),
        ("server", always),
    ] {
        for attribute in [
            r#"#[allow(unused)] #[cfg(all())] #[cfg(any(test\, feature = "on"))]"#,
            r#"#[cfg_attr(true\, allow(unused)\, cfg_attr(not(feature = "on")\, cfg(false)))]"#,
        ] {
            cases.push((
                format!("server,calls_trait,{parameter}_attribute=.p={attribute}"),
                user,
            ));
        }
    }
    // These attributes are not valid on a function.
    let others = r"client_mod_attribute=.=#[cfg_attr(true\, macro_use\, cfg(true))],client_attribute=.=#[cfg_attr(true\, non_exhaustive)]";
    cases.push((others.to_owned(), always));
    check(&cases);
}

#[test]
fn debug_and_accessors_build_with_attributes_on_their_types() {
    let shows = "pub fn f(it: Secret) -> String { format!(\"{it:?}\") }";
    check(&[
        ("message_attribute=Secret=#[cfg(feature = \"on\")]", ""),
        ("field_attribute=key=#[cfg(feature = \"on\")]", shows),
        ("field_attribute=by_name=#[deprecated]", shows),
        ("field_attribute=by_name=#[cfg(feature = \"on\")]", shows),
        (r"field_attribute=e=#[cfg_attr(true\, cfg(false))]", shows),
        ("type_attribute=.=#[derive(Debug)]", shows),
        ("skip_debug=.,type_attribute=.=#[derive(Debug)]", shows),
        ("client=false,replica=false", "#![forbid(deprecated)]"),
    ]);
}

#[test]
fn protos_without_comments_do_not_trigger_missing_docs() {
    let (deny, forbid) = ("#![deny(missing_docs)]", "#![forbid(missing_docs)]");
    check(&[
        ("client=false", forbid),
        ("client_mod_attribute=.=#[cfg(false)]", forbid),
        ("client_attribute=.=#[cfg(false)]", forbid),
        ("server,server_mod_attribute=.=#[cfg(false)]", deny),
        ("enum_attribute=.=#[forbid(missing_docs)]", deny),
        ("field_attribute=.=#[deny(missing_docs)]", deny),
        ("field_attribute=e=#[allow(missing_docs)]", deny),
        ("client=false,enum_attribute=.=#[allow(missing_docs)]", deny),
    ]);
}
