//! The new subcommand of the examples.
#![allow(clippy::all)]

#[test]
fn restore_keeps_its_flags() {
    // An unknown argument before `--help` is an error.
    let arguments = "restore --without 3 --accept-outdated 1.redb 2.redb --help".split(' ');
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_abd")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
