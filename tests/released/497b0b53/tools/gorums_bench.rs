//! The new flag of the benchmark.
#![allow(clippy::all)]

#[test]
fn arguments_are_accepted() {
    // An unknown argument before `--help` is an error.
    let arguments = "systems --groups 1,100 --help".split(' ');
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_gorums-bench")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
