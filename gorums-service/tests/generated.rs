//! Checks that the generated code matches the protos. The code is checked in so that this crate
//! builds without the generator.

use std::path::Path;
use std::{env, fs};

use gorums_build::Compiler;

/// Compares the files `names` in the directory `checked_in` with those that `proto` generates.
fn check(proto: &str, checked_in: &str, names: &[&str]) {
    let out = tempfile::tempdir().expect("a temporary directory");
    let proto = Path::new(proto);
    gorums_build::configure()
        // With protoc, the descriptors would depend on the installed version.
        .compiler(Compiler::Protox)
        .out_dir(out.path())
        .emit_rerun_if_changed(false)
        .descriptor_set_out("descriptors.binpb")
        .compile_protos(&[proto], &[proto.parent().expect("a directory")])
        .expect("a valid proto");

    for name in names {
        let current = fs::read(out.path().join(name)).expect("a generated file");
        let path = Path::new(checked_in).join(name);
        if fs::read(&path).is_ok_and(|checked_in| checked_in == current) {
            continue;
        }

        assert!(
            env::var_os("UPDATE_EXPECT").is_some(),
            "{} is out of date; run `UPDATE_EXPECT=1 cargo test -p gorums-service --test generated`",
            path.display()
        );
        fs::write(path, current).expect("a writable file");
    }
}

#[test]
fn generated_files_match_the_protos() {
    check(
        "proto/gorums_service.proto",
        "generated",
        &["service.rs", "descriptors.binpb"],
    );
    check(
        "tests/service/counters.proto",
        "tests/service/generated",
        &["counters.rs"],
    );
}
