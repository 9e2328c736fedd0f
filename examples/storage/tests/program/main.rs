//! Tests that run the program. They share one binary, so that their waits overlap.

mod command_line;
#[cfg(unix)]
mod members;
mod metrics;
#[cfg(unix)]
mod signals;
