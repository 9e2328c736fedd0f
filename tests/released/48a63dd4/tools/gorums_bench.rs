//! The new subcommand of the benchmark.
#![allow(clippy::all)]

#[test]
fn arguments_are_accepted() {
    // An unknown argument or value before `--help` is an error.
    let arguments = "throughput --duration 1 --warmup 0 --rounds 1 --tarpc program --go program --help";
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_gorums-bench")).args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
