//! The new flag and systems of the benchmark.
#![allow(clippy::all)]

#[test]
fn arguments_are_accepted() {
    // An unknown argument or value before `--help` is an error.
    for arguments in ["run --system tarpc --help", "run --system tarpc-spawned --help", "server --tarpc inline --help", "server --tarpc spawned --help"] {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_gorums-bench")).args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}
