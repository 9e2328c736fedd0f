//! Asynchronous output, such as connectivity changes.

use std::sync::OnceLock;
use std::sync::mpsc::{Sender, channel};

use rustyline::ExternalPrinter;

/// The channel to the terminal's printer, if there is a terminal.
static TERMINAL: OnceLock<Sender<String>> = OnceLock::new();

/// Prints a line on standard output. On a terminal, it appears above the line being edited.
pub fn notice(line: String) {
    match TERMINAL.get() {
        // The thread lives as long as the process.
        Some(terminal) => _ = terminal.send(line),
        None => println!("{line}"),
    }
}

/// Sends all further notices to `printer`.
pub(super) fn set_printer(mut printer: impl ExternalPrinter + Send + 'static) {
    let (sender, lines) = channel();
    if TERMINAL.set(sender).is_ok() {
        // The printer can block, so it gets its own thread.
        std::thread::spawn(move || {
            for line in lines {
                // The prompt reports a closed terminal itself.
                let _ = printer.print(format!("{line}\n"));
            }
        });
    }
}
