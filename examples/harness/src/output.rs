//! A server's messages. Unlike `println!`, these do not panic on a full disk or a closed pipe.

use std::fmt::Display;
use std::io::{self, Write};

/// Prints a line to standard output, if possible.
pub fn inform(line: impl Display) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// Prints a line to standard error, if possible.
pub fn warn(line: impl Display) {
    let _ = writeln!(io::stderr(), "{line}");
}
