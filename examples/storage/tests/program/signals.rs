//! Signals for child processes.

use std::process::Child;

pub(crate) use nix::sys::signal::Signal;
use nix::sys::signal::kill;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

/// Sends `signal` to `process`. After SIGSTOP, waits until all of its threads have stopped, because
/// on a busy machine they can still answer a call.
pub(crate) fn send(process: &Child, signal: Signal) {
    let pid = Pid::from_raw(process.id().try_into().expect("a process id"));
    kill(pid, signal).expect("it runs");
    if signal == Signal::SIGSTOP {
        let status = waitpid(pid, Some(WaitPidFlag::WUNTRACED));
        assert_eq!(status, Ok(WaitStatus::Stopped(pid, signal)));
    }
}
