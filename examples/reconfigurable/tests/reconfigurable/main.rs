//! Fault-injection and command-line tests.

mod adversary;
mod command_line;
#[cfg(unix)]
mod durability;
mod invariants;
mod overlap;
#[cfg(unix)]
mod processes;
mod registers;
mod simulation;
mod slow_replica;
mod world;
