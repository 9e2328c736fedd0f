//! Fault-injection and command-line tests.

mod backlog;
mod command_line;
#[cfg(unix)]
mod durability;
mod hostile;
mod other_commands;
#[cfg(unix)]
mod processes;
mod registers;
mod simulation;
