//! Fault-injection and command-line tests.

mod command_line;
#[cfg(unix)]
mod durability;
#[cfg(unix)]
mod processes;
mod ready;
mod registers;
mod simulation;
