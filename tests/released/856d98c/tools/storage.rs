//! The new flag of the storage example.
#![allow(clippy::all)]

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

const STORAGE: &str = env!("CARGO_BIN_EXE_storage");

#[test]
fn zero_based_scripts_count_replicas_from_0() {
    let mut replica = Command::new(STORAGE).args(["serve", "--addr", "127.0.0.1:0"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(replica.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    let address = line.trim_end().trim_start_matches("serving on ");
    let arguments = ["client", "--zero-based", "--timeout", "5000", "--addrs", address];
    let mut client = Command::new(STORAGE).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let written = client.stdin.take().unwrap().write_all(b"rpc 0 write k 1\ncfg 0:1 read k\n");
    let output = client.wait_with_output();
    replica.kill().unwrap();
    replica.wait().unwrap();
    written.unwrap();
    assert_eq!(String::from_utf8(output.unwrap().stdout).unwrap(), format!("k = 1 (at {address})\nk = 1\n"));
}
