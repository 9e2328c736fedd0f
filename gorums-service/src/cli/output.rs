//! Lines on standard output and standard error. Unlike `println!`, these functions do not panic on a
//! full disk or a closed pipe.

use std::fmt::Display;
use std::io::{self, Write};

/// Prints the result of a command.
pub(super) fn print(result: impl Display) -> Result<(), String> {
    let written = writeln!(io::stdout(), "{result}");
    written.map_err(|error| format!("cannot print the result: {error}"))
}

/// Prints a line to standard output, if possible.
pub(super) fn inform(line: impl Display) {
    let _ = print(line);
}

/// Prints a line to standard error, if possible.
pub(super) fn warn(line: impl Display) {
    let _ = writeln!(io::stderr(), "{line}");
}
