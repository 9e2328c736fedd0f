//! Lines that nobody has asked for, such as news of the replicas.

use std::sync::OnceLock;
use std::sync::mpsc::{Sender, channel};

use rustyline::ExternalPrinter;

/// Takes the lines to the prompt's terminal, if there is one.
static TERMINAL: OnceLock<Sender<String>> = OnceLock::new();

/// Prints a line on standard output; at a prompt above what is being typed.
pub fn notice(line: String) {
    match TERMINAL.get() {
        // The thread lives as long as the process.
        Some(terminal) => _ = terminal.send(line),
        None => println!("{line}"),
    }
}

/// Lets `printer` print all further lines.
pub(super) fn set_printer(mut printer: impl ExternalPrinter + Send + 'static) {
    let (sender, lines) = channel();
    if TERMINAL.set(sender).is_ok() {
        // The printer may wait for the prompt, so it has a thread.
        std::thread::spawn(move || {
            for line in lines {
                // The terminal has gone: the prompt notices that.
                let _ = printer.print(format!("{line}\n"));
            }
        });
    }
}
