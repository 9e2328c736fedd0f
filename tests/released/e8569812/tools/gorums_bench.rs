//! The new flag and types of call of the benchmark.
#![allow(clippy::all)]

#[test]
fn arguments_are_accepted() {
    // An unknown argument or value before `--help` is an error.
    for arguments in ["run --call ordered-job --help", "run --call concurrent-job --help", "server --jobs --help"] {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_gorums-bench")).args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}
