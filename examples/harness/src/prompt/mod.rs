//! A prompt: a command per line, from a terminal or a script.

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
pub use notices::notice;

/// The command that ends each prompt, and what it does.
pub const EXIT: (&str, &str) = ("exit", "exit the client (alias: quit)");

/// Why a line is not a command.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum CommandError {
    /// No command has this name.
    #[error("unknown command {0:?}; help lists the commands")]
    Unknown(String),
    /// The command has other arguments.
    #[error("usage: {0}")]
    Usage(&'static str),
}

impl CommandError {
    /// Why `words` are not one of `commands`, each of which has its usage and its meaning.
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

/// Why there is no prompt, or no further command.
#[derive(Debug, thiserror::Error)]
pub enum PromptError {
    /// Reading standard input or writing standard output failed.
    #[error("cannot read commands or print results: {0}")]
    Terminal(#[from] io::Error),
    /// The terminal failed.
    #[error("terminal error: {0}")]
    LineEditor(#[from] ReadlineError),
}

/// Why a command fails.
pub trait Failure: Display {
    /// How many of the nodes that were `called` answer, if it may fail for want of a majority.
    fn answering(&self, called: &Called) -> Option<Answering>;
}

/// What failures look like.
const FAILURE: Style = AnsiColor::Red.on_default();

/// Lets `answer` answer each line of standard input, which it gets as words, split as a shell does, and to whose output it
/// writes. Empty lines and comments are left out, and `exit` or `quit` ends the prompt. Errors go to standard error. A
/// person sees `welcome` first, and hears of nodes that are lost and back; Tab completes `commands`, and Ctrl-C ends one.
///
/// Without a terminal, the exit code says whether a command failed.
///
/// # Errors
///
/// If standard input or output, or the terminal, fails.
pub fn run<E: Failure>(
    runtime: &Runtime,
    called: &Called,
    welcome: &str,
    commands: &[(&'static str, &str)],
    mut answer: impl AsyncFnMut(&[&str], &mut Output) -> Result<(), E>,
) -> Result<ExitCode, PromptError> {
    let mut input = Input::new(Completion::of(commands))?;
    let mut out = Output::default();
    let is_terminal = matches!(input, Input::Terminal(_));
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

/// Why a command failed.
fn reason(error: &impl Failure, called: &Called, is_terminal: bool) -> String {
    let answering = error.answering(called);
    match answering.and_then(|answering| called.shortage(answering)) {
        // A person has been told why the others do not answer.
        Some(shortage) if is_terminal => shortage,
        Some(shortage) => format!("{shortage}: {error}"),
        None => error.to_string(),
    }
}

/// Completes when a person interrupts the process.
async fn interrupt() {
    if ctrl_c().await.is_err() {
        // Then Ctrl-C ends the process.
        std::future::pending().await
    }
}

/// The words of a line, split as a shell does; none of a comment.
fn split(line: &str) -> Result<Vec<String>, &'static str> {
    shell_words::split(line).map_err(|_| "missing closing quote")
}

/// Writes commands and what they do, in two aligned columns.
///
/// # Errors
///
/// If it cannot be written.
pub fn help(commands: &[(&str, &str)], out: &mut impl Write) -> io::Result<()> {
    let commands = commands.iter().chain([&EXIT]);
    let width = commands.clone().map(|(usage, _)| usage.len()).max();
    for (usage, meaning) in commands {
        writeln!(out, "{usage:width$}  {meaning}", width = width.unwrap_or(0))?;
    }
    Ok(())
}

/// Standard output, without colours where the terminal has none. It remembers the first failure, which ends the prompt.
#[derive(Debug)]
pub struct Output {
    stdout: anstream::Stdout,
    failure: Option<io::Error>,
}

impl Default for Output {
    fn default() -> Self {
        Self {
            stdout: anstream::stdout(),
            failure: None,
        }
    }
}

impl Output {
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
