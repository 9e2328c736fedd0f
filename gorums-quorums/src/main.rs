//! A command-line tool that analyses quorum systems. See `gorums-quorums --help`.

mod analyze;
mod args;
mod capabilities;
mod expression;
mod failure;
mod node_spec;
mod report;
mod searching;

use std::io::{ErrorKind, Write};
use std::process::ExitCode;

use clap::Parser;

use crate::args::{Args, Command};
use crate::failure::CliError;

fn main() -> ExitCode {
    let outcome = match Args::parse().command {
        Command::Analyze(args) => analyze::run(&args),
        Command::Search(args) => searching::run(&args),
    };

    match outcome.and_then(|text| print(&text)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            // If stderr fails too, the error cannot be reported.
            let _ = writeln!(std::io::stderr(), "error: {failure}");
            failure.code()
        }
    }
}

fn print(text: &str) -> Result<(), CliError> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        // The reader closed the pipe early, as `head` does.
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        outcome => outcome.map_err(CliError::Output),
    }
}
