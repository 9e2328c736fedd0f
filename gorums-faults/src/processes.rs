//! Fault injection for real processes, with signals.

use std::io::{self, BufRead, BufReader};
use std::ops::Range;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use fastrand::Rng;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{Instant, sleep};

/// The max length of a pause, which exceeds most timeouts.
const MAX_PAUSE: Duration = Duration::from_secs(4);

/// The time between two actions of [`unrest`].
const INTERVAL_MILLIS: Range<u64> = 50..1500;

/// A replica in a child process. Dropping it kills the process.
#[derive(Debug)]
pub struct Process {
    command: Command,
    child: Option<Child>,
}

impl Process {
    /// Prepares a process without starting it. The program must print a line to standard output
    /// when it is ready.
    pub fn new(mut command: Command) -> Self {
        command.stdout(Stdio::piped());
        Self {
            command,
            child: None,
        }
    }

    /// Starts the process, waits until it is ready, and returns its first line of output. Returns
    /// an empty string if the process is already running.
    ///
    /// Standard output is closed after that line, so the process must log to standard error.
    ///
    /// # Errors
    ///
    /// If the process cannot be spawned, or exits before it is ready.
    pub fn start(&mut self) -> io::Result<String> {
        if self.child.is_some() {
            return Ok(String::new());
        }

        let child = self.child.insert(self.command.spawn()?);
        let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;

        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        if line.is_empty() {
            self.kill()?;
            let message = format!("process exited before it was ready: {:?}", self.command);
            return Err(io::Error::other(message));
        }
        Ok(line)
    }

    /// Kills the process with SIGKILL, if it is running.
    ///
    /// # Errors
    ///
    /// If the signal cannot be sent.
    pub fn kill(&mut self) -> io::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// Pauses the process with SIGSTOP. Its connections stay open. On a busy machine, its threads
    /// may run for a moment after this returns.
    ///
    /// # Errors
    ///
    /// If the signal cannot be sent.
    pub fn pause(&self) -> io::Result<()> {
        self.signal(Signal::SIGSTOP)
    }

    /// Resumes the process with SIGCONT.
    ///
    /// # Errors
    ///
    /// If the signal cannot be sent.
    pub fn resume(&self) -> io::Result<()> {
        self.signal(Signal::SIGCONT)
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        let Some(child) = &self.child else {
            return Ok(());
        };
        let pid = i32::try_from(child.id()).map_err(io::Error::other)?;
        Ok(kill(Pid::from_raw(pid), signal)?)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that the process has already exited.
        let _ = self.kill();
    }
}

/// Kills, pauses and restarts processes at random for `duration`, and leaves them all running. Pass
/// the future to [`Clients::run`](crate::Clients::run).
///
/// # Errors
///
/// If a process does not start.
pub async fn unrest(processes: &mut [Process], duration: Duration) -> io::Result<()> {
    let mut rng = Rng::new();
    let start = Instant::now();
    while start.elapsed() < duration {
        sleep(Duration::from_millis(rng.u64(INTERVAL_MILLIS))).await;

        let victim = rng.usize(..processes.len());
        match rng.u32(0..4) {
            0 => processes[victim].kill()?,
            1 => {
                processes[victim].pause()?;
                sleep(MAX_PAUSE.mul_f64(rng.f64())).await;
                processes[victim].resume()?;
            }
            2 => {
                processes.iter_mut().try_for_each(Process::kill)?;
                start_all(processes)?;
            }
            _ => start_all(processes)?,
        }
    }

    start_all(processes)
}

fn start_all(processes: &mut [Process]) -> io::Result<()> {
    for process in processes {
        process.start()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Process {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Process::new(command)
    }

    #[test]
    fn process_reports_readiness_and_restarts_after_kill() {
        let mut process = shell("echo serving; read forever");
        process.command.stdin(Stdio::piped());
        for _ in 0..2 {
            assert_eq!(process.start().expect("it serves"), "serving\n");
            assert_eq!(process.start().expect("it runs"), "");
            process.pause().expect("it runs");
            process.resume().expect("it runs");
            process.kill().expect("it runs");
        }
    }

    #[test]
    fn early_exit_is_an_error() {
        let error = shell("exit 1").start().expect_err("it has ended");
        assert!(error.to_string().contains("exit 1"), "{error}");
    }
}
