//! A member in a child process, whose output a test follows.

use std::io::{self, BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The time within which an expected line or exit must come, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Part of the line with which a member reports that it serves.
const SERVING: &str = "is serving on";

/// A running member. Dropping it kills the process.
#[derive(Debug)]
pub struct Watched {
    child: Child,
    /// The lines of both outputs. The channel closes when the process exits.
    lines: mpsc::Receiver<String>,
    /// The lines that have been received.
    output: String,
}

impl Watched {
    /// Starts `member`.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be spawned.
    pub fn spawn(mut member: Command) -> io::Result<Self> {
        let mut child = member
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;

        let (sender, lines) = mpsc::channel();
        forward(child.stdout.take(), sender.clone());
        forward(child.stderr.take(), sender);
        Ok(Self {
            child,
            lines,
            output: String::new(),
        })
    }

    /// Waits until the member has printed `text`, and returns its output so far.
    ///
    /// # Errors
    ///
    /// Fails if the member exits first, or takes too long.
    pub fn wait_for(&mut self, text: &str) -> io::Result<&str> {
        self.read_until(|output| output.contains(text));
        if !self.output.contains(text) {
            return Err(self.error(&format!("has not printed {text:?}")));
        }
        Ok(&self.output)
    }

    /// Waits until the member serves, and returns its output so far.
    ///
    /// # Errors
    ///
    /// Fails if the member exits first, or takes too long.
    pub fn serving(&mut self) -> io::Result<&str> {
        self.wait_for(SERVING)
    }

    /// Waits until the member warns that it waits for others, and returns its output so far.
    ///
    /// # Errors
    ///
    /// Fails if the member serves or exits first.
    pub fn waiting(&mut self) -> io::Result<&str> {
        self.read_until(|output| output.contains("_waits: ") || output.contains(SERVING));
        if self.output.contains(SERVING) {
            return Err(self.error("serves"));
        }
        self.wait_for("_waits: ")
    }

    /// Waits for an exit with status 1, and returns the whole output.
    ///
    /// # Errors
    ///
    /// Fails if the member keeps running, or has another status.
    pub fn failure(mut self) -> io::Result<String> {
        if !self.read_until(|_| false) {
            return Err(self.error("keeps running"));
        }

        let status = self.child.wait()?;
        if status.code() != Some(1) {
            return Err(self.error(&format!("has ended with {status}")));
        }
        Ok(self.output.clone())
    }

    /// Like [`failure`](Self::failure), for a member that must not serve before its exit.
    ///
    /// # Errors
    ///
    /// Also fails if the member serves.
    pub fn refusal(mut self) -> io::Result<String> {
        self.read_until(|output| output.contains(SERVING));
        if self.output.contains(SERVING) {
            return Err(self.error("serves"));
        }
        self.failure()
    }

    /// Returns whether the process has exited.
    pub fn has_exited(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Reads until `is_done` holds for the output. Returns whether the output has ended first.
    fn read_until(&mut self, is_done: impl Fn(&str) -> bool) -> bool {
        let deadline = Instant::now() + TIMEOUT;
        while !is_done(&self.output) {
            let remaining = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(remaining) {
                Ok(line) => self.output += &(line + "\n"),
                Err(error) => return error == RecvTimeoutError::Disconnected,
            }
        }
        false
    }

    fn error(&self, behaviour: &str) -> io::Error {
        io::Error::other(format!("the member {behaviour}: {}", self.output))
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends the lines of `pipe` from a thread of its own.
fn forward(pipe: Option<impl Read + Send + 'static>, sender: mpsc::Sender<String>) {
    let Some(pipe) = pipe else { return };
    thread::spawn(move || {
        let mut lines = BufReader::new(pipe).lines().map_while(Result::ok);
        lines.try_for_each(|line| sender.send(line))
    });
}
