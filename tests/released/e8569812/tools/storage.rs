//! The new commands of the storage example.
#![allow(clippy::all)]

use std::io::Write;
use std::process::{Command, Stdio};

/// Runs `script` against the program's own replicas, and returns its output.
fn run(script: &str) -> String {
    let mut storage = Command::new(env!("CARGO_BIN_EXE_storage")).args(["--timeout", "10000"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    storage.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = storage.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn mread_prints_the_keys_in_order() {
    let output = run("qc write a 1\nqc write b 2\nmread b c a\n");
    assert_eq!(Vec::from_iter(output.lines().skip(2)), ["b = 2", "c was never written", "a = 1"]);
}

#[test]
fn scatter_writes_to_the_named_replicas_and_the_last_value_is_newest() {
    let output = run("scatter k 3=old 1=new\nrpc 2 read k\ncfg 1,3 read k\n");
    assert_eq!(Vec::from_iter(output.lines()), ["k = new (at replica 1)", "k = old (at replica 3)", "k was never written", "k = new"]);
}
