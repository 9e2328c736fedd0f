//! The new flags of the durable examples.
#![allow(clippy::all)]

#[test]
fn arguments_are_accepted() {
    // An unknown argument before `--help` is an error.
    for arguments in ["serve --cluster prod --rename-cluster --listen 127.0.0.1:0 --help", "client --cluster prod --help"] {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_abd")).args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
    }
}
