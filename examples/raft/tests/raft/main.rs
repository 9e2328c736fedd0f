//! The map under faults, and the program as its users run it.

mod catch_up;
mod command_line;
#[cfg(unix)]
mod keeping;
mod membership;
mod model;
#[cfg(unix)]
mod processes;
mod registers;
mod scenarios;
mod simulation;
mod state_machines;
