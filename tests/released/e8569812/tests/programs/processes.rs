//! The exits of the processes in a fault test.

use std::process::Command;
use std::time::Instant;

use gorums_faults::processes::Process;

use crate::SECOND;

fn started(script: &str) -> Process {
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    let mut process = Process::new(command);
    process.start().unwrap();
    process
}

#[test]
fn own_exit_of_a_process_is_unexpected() {
    let mut process = started("echo ready; exit 3");

    // A process offers no way to wait for its exit.
    let start = Instant::now();
    while process.unexpected_exit().is_none() && start.elapsed() < 60 * SECOND {
        std::thread::yield_now();
    }

    process.kill().unwrap();
    assert_eq!(process.unexpected_exit().unwrap().code(), Some(3));
}

#[test]
fn exit_by_kill_is_expected() {
    let mut process = started("echo ready; exec sleep 600");
    process.kill().unwrap();
    assert_eq!(process.unexpected_exit(), None);
}
