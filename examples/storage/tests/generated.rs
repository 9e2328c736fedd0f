//! Checks that `generated/` matches `proto/`. The code is checked in so that this example builds
//! without the generator.

use expect_test::expect_file;
use gorums_build::Compiler;

#[test]
fn the_code_is_that_of_the_proto() {
    println!("to write it anew: UPDATE_EXPECT=1 cargo test -p storage --test generated");
    let out = tempfile::tempdir().expect("a directory");
    gorums_build::configure()
        .compiler(Compiler::Protox)
        .out_dir(out.path())
        .emit_rerun_if_changed(false)
        .compile_protos(&["proto/storage.proto"], &["proto"])
        .expect("a good proto");
    let code = std::fs::read_to_string(out.path().join("proto.rs")).expect("the code");
    expect_file!["../generated/proto.rs"].assert_eq(&code);
}
