//! Fault injection for real processes, with signals.

use std::io::{self, BufRead, BufReader};
use std::mem;
use std::ops::Range;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use fastrand::Rng;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{Instant, sleep};

use crate::watchdog;

/// The max length of a pause, which exceeds most timeouts.
const MAX_PAUSE: Duration = Duration::from_secs(4);

/// The time between two actions of [`unrest`].
const INTERVAL_MILLIS: Range<u64> = 50..1500;

/// A replica in a child process. Dropping it kills the process.
///
/// If a ready process [exits by itself](Self::unexpected_exit), a warning goes to standard error,
/// at the latest when the process is killed or dropped.
#[derive(Debug)]
pub struct Process {
    command: Command,
    state: State,
    unexpected_exit: Option<ExitStatus>,
}

#[derive(Debug)]
enum State {
    /// The process was killed, or has not been started.
    Down,
    /// The process has not reported that it is ready.
    Starting(Child),
    Running(Child),
    /// The process exited by itself, and stays down until it is killed and started.
    Exited,
}

impl Process {
    /// Prepares a process without starting it. The program must print a line to standard output
    /// when it is ready.
    pub fn new(mut command: Command) -> Self {
        command.stdout(Stdio::piped());
        Self {
            command,
            state: State::Down,
            unexpected_exit: None,
        }
    }

    /// Starts the process, waits until it is ready, and returns its first line of output. Returns
    /// an empty string if the process has been started, and not killed since.
    ///
    /// Standard output is closed after that line, so the process must log to standard error. Use
    /// [`start_all`] for processes that wait for each other.
    ///
    /// # Errors
    ///
    /// If the process cannot be spawned, or exits before it is ready.
    pub fn start(&mut self) -> io::Result<String> {
        self.spawn()?;
        self.wait_until_ready()
    }

    fn spawn(&mut self) -> io::Result<()> {
        if matches!(self.state, State::Down) {
            self.state = State::Starting(self.command.spawn()?);
        }
        Ok(())
    }

    fn wait_until_ready(&mut self) -> io::Result<String> {
        let mut child = match mem::replace(&mut self.state, State::Down) {
            State::Starting(child) => child,
            other => {
                self.state = other;
                return Ok(String::new());
            }
        };

        let line = first_line(&mut child);
        if line.as_ref().is_ok_and(String::is_empty) {
            child.kill()?;
            child.wait()?;
            let message = format!("process exited before it was ready: {:?}", self.command);
            return Err(io::Error::other(message));
        }

        self.state = State::Running(child);
        line
    }

    /// Stops the process with SIGTERM, if it is running, and waits until it has exited.
    ///
    /// # Errors
    ///
    /// If the signal cannot be sent, or the process exits with a failure.
    pub fn stop(&mut self) -> io::Result<()> {
        self.detect_exit();
        self.signal(Signal::SIGTERM)?;

        if let State::Running(child) = &mut self.state {
            let status = child.wait()?;
            self.state = State::Down;
            if !status.success() {
                let message = format!("process stopped with {status}: {:?}", self.command);
                return Err(io::Error::other(message));
            }
        }
        self.kill()
    }

    /// Kills the process with SIGKILL, if it is running.
    ///
    /// # Errors
    ///
    /// If the signal cannot be sent.
    pub fn kill(&mut self) -> io::Result<()> {
        // Check first, because another sender's SIGKILL would look like ours.
        self.detect_exit();
        let was_ready = matches!(self.state, State::Running(_));
        let (State::Starting(mut child) | State::Running(mut child)) =
            mem::replace(&mut self.state, State::Down)
        else {
            return Ok(());
        };

        child.kill()?;
        let status = child.wait()?;
        if was_ready && status.signal() != Some(Signal::SIGKILL as i32) {
            self.record_exit(status);
        }
        Ok(())
    }

    /// Returns the status of the first exit after a successful start that [`kill`](Self::kill) did
    /// not cause, even if the process has been restarted since.
    pub fn unexpected_exit(&mut self) -> Option<ExitStatus> {
        self.detect_exit();
        self.unexpected_exit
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
        let State::Running(child) = &self.state else {
            return Ok(());
        };
        let pid = i32::try_from(child.id()).map_err(io::Error::other)?;
        Ok(kill(Pid::from_raw(pid), signal)?)
    }

    fn detect_exit(&mut self) {
        if let State::Running(child) = &mut self.state
            && let Ok(Some(status)) = child.try_wait()
        {
            self.state = State::Exited;
            self.record_exit(status);
        }
    }

    fn record_exit(&mut self, status: ExitStatus) {
        self.unexpected_exit.get_or_insert(status);
        watchdog::report(&format!("warning: {}", self.describe_exit(status)));
    }

    fn describe_exit(&self, status: ExitStatus) -> String {
        format!("a process exited by itself ({status}): {:?}", self.command)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that the process has already exited.
        let _ = self.kill();
    }
}

/// Reads one line of the child's standard output, and closes the pipe.
fn first_line(child: &mut Child) -> io::Result<String> {
    let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut line = String::new();
    BufReader::new(output).read_line(&mut line)?;
    Ok(line)
}

/// Kills, pauses and restarts processes at random for `duration`, and then ends those faults. Pass
/// the future to [`Clients::run`](crate::Clients::run).
///
/// # Errors
///
/// If a process does not start, or has [exited by itself](Process::unexpected_exit).
pub async fn unrest(processes: &mut [Process], duration: Duration) -> io::Result<()> {
    let mut rng = Rng::new();
    let start = Instant::now();
    while start.elapsed() < duration {
        sleep(Duration::from_millis(rng.u64(INTERVAL_MILLIS))).await;
        check_exits(processes)?;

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

    start_all(processes)?;
    check_exits(processes)
}

fn check_exits(processes: &mut [Process]) -> io::Result<()> {
    for process in processes {
        if let Some(status) = process.unexpected_exit() {
            return Err(io::Error::other(process.describe_exit(status)));
        }
    }
    Ok(())
}

/// Starts all `processes` that are down at once, and waits until they are ready. A durable member
/// becomes ready only after it has reached others.
///
/// # Errors
///
/// If a process cannot be spawned, or exits before it is ready.
pub fn start_all(processes: &mut [Process]) -> io::Result<()> {
    processes.iter_mut().try_for_each(Process::spawn)?;
    for process in processes {
        process.wait_until_ready()?;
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

    /// The last commands of scripts, and the statuses that they cause.
    const EXITS: [(&str, &str); 4] = [
        ("exit 0", "exit status: 0"),
        ("exit 101", "exit status: 101"),
        ("kill -TERM $$", "signal: 15 (SIGTERM)"),
        ("kill -KILL $$", "signal: 9 (SIGKILL)"),
    ];

    /// Starts a process that runs `exit` once its input is closed.
    fn started(exit: &str) -> Process {
        let mut process = shell(&format!("echo serving; read forever; {exit}"));
        process.command.stdin(Stdio::piped());
        process.start().expect("it serves");
        process
    }

    #[tokio::test(start_paused = true)]
    async fn unrest_fails_after_an_exit() {
        for (seed, (exit, status)) in (0..).zip(EXITS) {
            for duration in [Duration::ZERO, Duration::from_secs(20)] {
                fastrand::seed(seed);
                let mut processes = [started(exit), started(exit)];
                let State::Running(child) = &mut processes[0].state else {
                    panic!("the process is not running");
                };
                child.wait().expect("waiting closes its input");

                let error = unrest(&mut processes, duration).await.expect_err("an exit");
                assert!(error.to_string().contains(status), "{error}");
                let recorded = processes[0].unexpected_exit().expect("an exit");
                assert_eq!(recorded.to_string(), status);
                assert_eq!(processes[1].unexpected_exit(), None);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn unrest_does_not_mistake_its_kills_for_exits() -> io::Result<()> {
        fastrand::seed(0);
        let mut processes = [started("exit 1"), started("exit 1")];
        unrest(&mut processes, Duration::from_secs(20)).await
    }

    #[test]
    fn each_exit_causes_one_warning() -> io::Result<()> {
        let output = Command::new(std::env::current_exe()?)
            .args(["unrest_fails_after_an_exit", "early_exit_is_an_error"])
            .output()?;

        let warnings = String::from_utf8_lossy(&output.stderr);
        assert_eq!(warnings.matches("warning:").count(), 2 * EXITS.len());
        for (_, status) in EXITS {
            let warning = format!("exited by itself ({status})");
            assert_eq!(warnings.matches(&warning).count(), 2, "{warnings}");
        }
        Ok(())
    }

    #[test]
    fn early_exit_is_an_error() {
        let error = shell("exit 1").start().expect_err("it has ended");
        assert!(error.to_string().contains("exit 1"), "{error}");
    }
}
