//! Fault-injection and command-line tests.

mod command_line;
mod hostile;
#[cfg(unix)]
mod keeping;
mod other_commands;
#[cfg(unix)]
mod processes;
mod registers;
mod simulation;
