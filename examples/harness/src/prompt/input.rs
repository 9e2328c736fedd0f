//! Line input from a terminal or a script.

use std::borrow::Cow;
use std::io::{self, BufRead, IsTerminal, Lines, StdinLock};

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
    /// Interactive input with editing, history and completion.
    Terminal(Box<Editor<Completion, MemHistory>>),
    Script(Lines<StdinLock<'static>>),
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
        Ok(Self::Terminal(Box::new(editor)))
    }

    /// Reads a line. Returns `None` at the end of the input.
    pub(super) fn next(&mut self) -> Result<Option<String>, PromptError> {
        let editor = match self {
            Self::Terminal(editor) => editor,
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
