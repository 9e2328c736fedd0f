//! The new flags, scenarios and systems of the benchmark.
#![allow(clippy::all)]

#[test]
fn arguments_are_accepted() {
    // An unknown argument before `--help` is an error.
    for arguments in [
        "server --tonic-addr 127.0.0.1:0 --tls a.pem --help",
        "run --tonic-remotes 127.0.0.1:1,127.0.0.1:2 --timeout 0 --tls a.pem --help",
        "links healthy --systems streams-mutex --help",
        "links callers --help",
    ] {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_gorums-bench")).args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
    }
}
