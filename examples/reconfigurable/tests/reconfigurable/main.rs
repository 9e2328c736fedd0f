//! Fault-injection and command-line tests.

mod adversary;
mod command_line;
mod invariants;
#[cfg(unix)]
mod keeping;
#[cfg(unix)]
mod processes;
mod registers;
mod simulation;
mod slow_replica;
mod world;
