//! The runtime has no build script, so it keeps the messages and descriptors of `status.proto`.

use std::path::{Path, PathBuf};
use std::{env, fs};

use quote::ToTokens;
use syn::Item;

use crate::support::generate;
use crate::support::protoc::protoc;

fn runtime() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../gorums-runtime")
}

/// Returns the name and prost attribute of each field of the struct `name` in `code`.
fn fields(code: &str, name: &str) -> Vec<String> {
    let file = syn::parse_file(code).expect("valid Rust");
    let fields = file.items.iter().find_map(|item| match item {
        Item::Struct(message) if message.ident == name => Some(&message.fields),
        _ => None,
    });
    let describe = |field: &syn::Field| {
        let prost = field
            .attrs
            .iter()
            .find(|attr| attr.path().is_ident("prost"));
        let prost = prost.expect("a field of a message").to_token_stream();
        format!("{prost} {}", field.ident.to_token_stream())
    };
    fields.expect(name).iter().map(describe).collect()
}

#[test]
fn messages_match_the_proto() {
    let files = generate(&runtime().join("proto"), &["status.proto"], "").expect("a valid proto");
    let written = fs::read_to_string(runtime().join("src/status/service.rs")).expect("a file");
    for (message, ours) in [
        ("Snapshot", "Reply"),
        ("Node", "NodeMessage"),
        ("Error", "ErrorMessage"),
    ] {
        assert_eq!(
            fields(&written, ours),
            fields(&files["gorums.status.rs"], message)
        );
    }
}

#[test]
fn descriptor_set_matches_the_proto() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let set = folder.path().join("set");
    let arguments = [
        format!("-Igorums={}", runtime().join("proto").display()),
        format!("--descriptor_set_out={}", set.display()),
        "gorums/status.proto".to_owned(),
    ];
    let output = protoc(folder.path(), arguments);
    assert!(output.status.success(), "{output:?}");

    let set = fs::read(set).expect("a file");
    let checked_in = runtime().join("proto/status.binpb");
    if env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(&checked_in, &set).expect("a writable file");
    }
    assert!(
        set == fs::read(checked_in).expect("a file"),
        "status.binpb is outdated; run this test with UPDATE_EXPECT=1"
    );
}
