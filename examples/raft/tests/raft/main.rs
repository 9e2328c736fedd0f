//! Fault-injection and command-line tests.

mod addresses;
#[cfg(unix)]
mod backups;
mod catch_up;
mod command_line;
#[cfg(unix)]
mod durability;
mod large_state;
mod large_values;
#[cfg(unix)]
mod members_script;
mod membership;
mod model;
#[cfg(unix)]
mod processes;
mod registers;
mod scenarios;
mod simulation;
mod state_machines;
#[cfg(target_os = "linux")]
mod terminal;
