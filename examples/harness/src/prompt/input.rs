//! Line input from a terminal or a script.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, BufRead, IsTerminal, Lines, StdinLock};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anstyle::AnsiColor;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::MemHistory;
use rustyline::validate::Validator;
use rustyline::{ColorMode, CompletionType, Config, Context, Editor, Helper};

use super::completion::Completion;
use super::{PromptError, notices};

pub(super) enum Input {
    Terminal(Terminal),
    Script(Lines<StdinLock<'static>>),
}

/// Interactive input with editing, history and completion. Clones share one editor, because it
/// buffers the keys that were typed ahead.
#[derive(Clone)]
pub struct Terminal(Arc<Mutex<Editor<Completion, MemHistory>>>);

impl Terminal {
    /// Asks `question`, and blocks until the user answers. Returns `true` only for `y` or `yes`.
    ///
    /// # Errors
    ///
    /// Fails if the terminal cannot be read.
    pub fn confirm(&self, question: &str) -> io::Result<bool> {
        match self.editor().readline(&format!("{question} [y/N] ")) {
            Ok(answer) => Ok(matches!(&*answer.trim().to_lowercase(), "y" | "yes")),
            Err(ReadlineError::Interrupted | ReadlineError::Eof) => Ok(false),
            Err(error) => Err(io::Error::other(error)),
        }
    }

    fn editor(&self) -> MutexGuard<'_, Editor<Completion, MemHistory>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Terminal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Terminal").finish_non_exhaustive()
    }
}

impl Input {
    pub(super) fn new(completion: Completion) -> Result<Self, PromptError> {
        if !io::stdin().is_terminal() {
            return Ok(Self::Script(io::stdin().lock().lines()));
        }
        let colours = match anstream::AutoStream::choice(&io::stdout()) {
            anstream::ColorChoice::Never => ColorMode::Disabled,
            _ => ColorMode::Enabled,
        };
        let config = Config::builder()
            .color_mode(colours)
            .completion_type(CompletionType::List)
            .build();
        let history = MemHistory::with_config(&config);
        let mut editor = Editor::with_history(config, history)?;
        editor.set_helper(Some(completion));
        // This fails on terminals without cursor movement.
        if let Ok(printer) = editor.create_external_printer() {
            notices::set_printer(printer);
        }
        Ok(Self::Terminal(Terminal(Arc::new(Mutex::new(editor)))))
    }

    pub(super) fn terminal(&self) -> Option<Terminal> {
        match self {
            Self::Terminal(terminal) => Some(terminal.clone()),
            Self::Script(_) => None,
        }
    }

    /// Reads a line. Returns `None` at the end of the input.
    pub(super) fn next(&mut self) -> Result<Option<String>, PromptError> {
        let mut editor = match self {
            Self::Terminal(terminal) => terminal.editor(),
            Self::Script(lines) => return Ok(lines.next().map(script_line).transpose()?),
        };
        loop {
            match editor.readline("> ") {
                Ok(line) => {
                    editor.add_history_entry(&line)?;
                    if let Some(completion) = editor.helper_mut() {
                        completion.learn(&line);
                    }
                    return Ok(Some(line));
                }
                // Ctrl-C drops the line, as in a shell.
                Err(ReadlineError::Interrupted) => {}
                Err(ReadlineError::Eof) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Strips a byte-order mark. Any line can have one if scripts were concatenated.
fn script_line(line: io::Result<String>) -> io::Result<String> {
    match line {
        // After a comment, the whole script would pass as a part of that comment.
        Ok(line) if line.contains('\r') => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the script has a carriage return without a line feed; save it with LF or CRLF line endings",
        )),
        Ok(line) => Ok(line.trim_start_matches('\u{feff}').to_owned()),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(io::Error::new(
            error.kind(),
            "the script has an unsupported encoding; save it as UTF-8",
        )),
        Err(error) => Err(error),
    }
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.of_last_word(&line[..cursor]))
    }
}

impl Highlighter for Completion {
    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _: bool) -> Cow<'b, str> {
        let style = AnsiColor::Green.on_default().bold();
        Cow::Owned(format!("{style}{prompt}{style:#}"))
    }
}

impl Hinter for Completion {
    type Hint = String;
}

impl Validator for Completion {}

impl Helper for Completion {}
