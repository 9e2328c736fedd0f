//! Tests of the client, of the program, and of the whole store under faults.

#[cfg(unix)]
mod backups;
mod client;
#[cfg(unix)]
mod command_line;
mod simulation;

type Failure = Box<dyn std::error::Error>;

#[cfg(unix)]
const KV: &str = env!("CARGO_BIN_EXE_kv");
