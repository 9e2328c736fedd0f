//! A prompt that reads one command per line from a terminal or a script.

mod called;
mod completion;
mod input;
mod notices;

use std::fmt::Display;
use std::io::{self, Write};
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use rustyline::error::ReadlineError;
use tokio::runtime::Runtime;
use tokio::signal::ctrl_c;
use tokio::task::JoinSet;

pub use called::{Answering, Called};
use completion::Completion;
use input::Input;
pub use input::Terminal;
pub use notices::notice;

/// The usage and description of the built-in `exit` command.
pub const EXIT: (&str, &str) = ("exit", "exit the client (alias: quit)");

/// The error for a line that is not a valid command.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum CommandError {
    /// No command has this name.
    #[error("unknown command {0:?}; help lists the commands")]
    Unknown(String),
    /// The arguments do not match the command's usage.
    #[error("usage: {0}")]
    Usage(&'static str),
}

impl CommandError {
    /// Returns the error for `words` that match none of `commands`, which are pairs of usage and
    /// description.
    pub fn of(words: &[&str], commands: &[(&'static str, &str)]) -> Self {
        let name = words.first().copied().unwrap_or_default();
        let usages = commands.iter().map(|(usage, _)| *usage);
        let mut named = usages.filter(|usage| usage.split(' ').next() == Some(name));
        match named.next() {
            Some(usage) => Self::Usage(usage),
            None => Self::Unknown(name.to_owned()),
        }
    }
}

/// An error that ends the prompt.
#[derive(Debug, thiserror::Error)]
pub enum PromptError {
    /// Reading standard input or writing standard output failed.
    #[error("cannot read commands or print results: {0}")]
    Terminal(#[from] io::Error),
    /// The terminal failed.
    #[error("terminal error: {0}")]
    LineEditor(#[from] ReadlineError),
}

/// The error of a command.
pub trait Failure: Display {
    /// Counts the reachable nodes, or returns `None` if the error cannot be due to a missing
    /// majority.
    fn answering(&self, called: &Called) -> Option<Answering>;
}

/// The style of error messages.
const FAILURE: Style = AnsiColor::Red.on_default();

/// Returns a random id for a client. It comes from the operating system, because two programs that
/// seed a generator alike would draw the same id.
///
/// # Panics
///
/// If the operating system provides no random numbers.
pub fn client_id() -> u64 {
    getrandom::u64().expect("the operating system provides random numbers")
}

/// Runs the commands on standard input until it ends, or until `exit` or `quit`.
///
/// Each line is split into words as in a shell, and passed to `answer`. Empty lines and comments
/// are skipped, and errors go to standard error.
///
/// On a terminal, the prompt prints `welcome` and reports connectivity changes. Tab completes
/// `commands`, and Ctrl-C cancels the running command.
///
/// Without a terminal, the exit code is 1 if any command failed.
///
/// # Errors
///
/// Fails on an I/O error on standard input or output.
pub fn run<E: Failure>(
    runtime: &Runtime,
    called: &Called,
    welcome: &str,
    commands: &[(&'static str, &str)],
    mut answer: impl AsyncFnMut(&[&str], &mut Output) -> Result<(), E>,
) -> Result<ExitCode, PromptError> {
    let mut input = Input::new(Completion::of(commands))?;
    let mut out = Output {
        terminal: input.terminal(),
        ..Output::default()
    };
    let is_terminal = out.terminal.is_some();
    runtime.block_on(called.first_attempts());
    // Dropped with the prompt, so that closing the client is not reported as a lost connection.
    let mut reporter = JoinSet::new();
    if is_terminal {
        writeln!(out, "{welcome}; help lists the commands")?;
        reporter.spawn_on(called.clone().report(), runtime.handle());
    }
    let mut failed = false;
    let mut fail = |error: &dyn Display| {
        anstream::eprintln!("{FAILURE}{error}{FAILURE:#}");
        failed = true;
    };
    while let Some(line) = input.next()? {
        let words = match split(&line) {
            Ok(words) => words,
            Err(error) => {
                fail(&error);
                continue;
            }
        };
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words[..] {
            [] => {}
            ["exit" | "quit"] => break,
            _ => {
                let answering = answer(&words, &mut out);
                let answered = runtime.block_on(async {
                    tokio::select! {
                        answered = answering => Some(answered),
                        () = interrupt(), if is_terminal => None,
                    }
                });
                out.check()?;
                match answered {
                    Some(Ok(())) => {}
                    Some(Err(error)) => fail(&reason(&error, called, is_terminal)),
                    None => fail(&"interrupted; the command may still take effect"),
                }
            }
        }
    }
    Ok(if failed && !is_terminal {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}

/// Formats the error of a command.
fn reason(error: &impl Failure, called: &Called, is_terminal: bool) -> String {
    let answering = error.answering(called);
    match answering.and_then(|answering| called.shortage(answering)) {
        // The connectivity reports have already shown the details.
        Some(shortage) if is_terminal => shortage,
        Some(shortage) => format!("{shortage}: {error}"),
        None => error.to_string(),
    }
}

/// Completes on Ctrl-C.
async fn interrupt() {
    if ctrl_c().await.is_err() {
        // Without a handler, Ctrl-C ends the process.
        std::future::pending().await
    }
}

/// Splits a line into words as a shell does, and drops any comment.
fn split(line: &str) -> Result<Vec<String>, &'static str> {
    shell_words::split(line).map_err(|_| "missing closing quote")
}

/// Writes the commands and their descriptions in two aligned columns.
///
/// # Errors
///
/// Fails if `out` cannot be written.
pub fn help(commands: &[(&str, &str)], out: &mut impl Write) -> io::Result<()> {
    let commands = commands.iter().chain([&EXIT]);
    let width = commands.clone().map(|(usage, _)| usage.len()).max();
    for (usage, meaning) in commands {
        writeln!(out, "{usage:width$}  {meaning}", width = width.unwrap_or(0))?;
    }
    Ok(())
}

/// Standard output that strips colours unless the terminal supports them. A write error ends the
/// prompt.
#[derive(Debug)]
pub struct Output {
    stdout: anstream::Stdout,
    failure: Option<io::Error>,
    terminal: Option<Terminal>,
}

impl Default for Output {
    fn default() -> Self {
        Self {
            stdout: anstream::stdout(),
            failure: None,
            terminal: None,
        }
    }
}

impl Output {
    /// Returns the terminal from which the commands come, or `None` if they come from a script.
    pub fn terminal(&self) -> Option<Terminal> {
        self.terminal.clone()
    }

    fn check(&mut self) -> io::Result<()> {
        let flushed = self.flush();
        self.failure.take().map_or(flushed, Err)
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stdout.write(bytes).map_err(|error| {
            let kind = error.kind();
            self.failure.get_or_insert(error);
            kind.into()
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stdout.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_may_be_quoted_and_empty() {
        let words = |line| split(line).expect("all quotes are closed");
        assert_eq!(words("write k v"), ["write", "k", "v"]);
        let quoted = words("  write 'a key' \"a value\" ");
        assert_eq!(quoted, ["write", "a key", "a value"]);
        assert_eq!(words("write k ''"), ["write", "k", ""]);
        assert_eq!(words(r"write k a\ b"), ["write", "k", "a b"]);
        assert!(split("write k 'v").is_err());
    }

    #[test]
    fn empty_lines_and_comments_have_no_words() {
        for line in ["", "   ", "# a comment"] {
            assert_eq!(split(line), Ok(Vec::new()), "{line:?}");
        }
    }

    #[test]
    fn invalid_command_reports_usage_or_name() {
        let commands = [("read KEY", "print a value"), ("help", "print this list")];
        let usage = CommandError::of(&["read", "a", "b"], &commands);
        assert_eq!(usage, CommandError::Usage("read KEY"));
        let unknown = CommandError::of(&["reed", "a"], &commands);
        assert_eq!(unknown, CommandError::Unknown("reed".to_owned()));
    }
}
