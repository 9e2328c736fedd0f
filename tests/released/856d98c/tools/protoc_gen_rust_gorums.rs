//! The plugin's new parameters and options.
#![allow(clippy::all, deprecated, drop_bounds, non_snake_case, unused)]

#[path = "public_items/protoc_gen_gorums_rs.rs"]
mod public_items;

use std::fs;
use std::path::Path;
use std::process::Command;

const PLUGIN: &str = env!("CARGO_BIN_EXE_protoc-gen-rust-gorums");

/// Runs protoc on the proto of the release, and returns the code and the warnings.
fn protoc(parameters: &str) -> (String, String) {
    let out = tempfile::tempdir().unwrap();
    let include = out.path().join("include");
    assert!(Command::new(PLUGIN).arg("proto").arg(&include).output().unwrap().status.success());
    let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/856d98c/proto");
    let includes = [protos, include, protoc_bin_vendored::include_path().unwrap()];
    let output = Command::new(protoc_bin_vendored::protoc_bin_path().unwrap())
        .args(includes.map(|include| format!("-I{}", include.display())))
        .arg(format!("--plugin={PLUGIN}"))
        .arg(format!("--rust-gorums_out={}", out.path().display()))
        .arg(format!("--rust-gorums_opt={parameters}"))
        .args(["ledger.proto", "extern_types.proto"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{parameters}: {output:?}");
    let code = ["ledger.rs", "extern_types.rs"].map(|file| fs::read_to_string(out.path().join(file)).unwrap());
    (code.concat(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn extern_traits_decide_the_derives() {
    for (traits, copy, hash) in [("none", false, false), ("Copy", true, false), ("Eq+Hash", false, true), ("Copy+Eq+Hash", true, true)] {
        let (code, _) = protoc(&format!("extern_path=.extern_types.Id=crate::Id,extern_traits=.extern_types.Id={traits}"));
        let before = code.split_once("pub struct Holder").unwrap().0;
        let derives = before.rsplit_once("#[derive(").unwrap().1;
        assert_eq!((derives.contains("Copy"), derives.contains("Hash")), (copy, hash), "{traits}: {derives}");
    }
}

#[test]
fn one_well_known_type_can_be_remapped() {
    let (code, _) = protoc("extern_path=.google.protobuf.Timestamp=crate::Time");
    assert!(code.contains("crate::Time") && code.contains("prost_types::Duration"), "{code}");
}

#[test]
fn a_path_that_matches_nothing_is_only_a_warning() {
    let (code, warnings) = protoc("boxed=.ledger.Missing");
    assert!(code.contains(r#""bulk""#), "{code}");
    assert!(warnings.contains(".ledger.Missing"), "{warnings}");
}
