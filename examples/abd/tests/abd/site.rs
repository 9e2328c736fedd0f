//! Replicas in child processes, and the commands of their users.

use std::fs;
use std::process::Output;

use gorums_faults::processes::Process;
use harness::processes::Processes;
use tempfile::TempDir;

pub(crate) const ABD: &str = env!("CARGO_BIN_EXE_abd");

/// Three replicas on Unix sockets, whose ids are 1 to 3.
pub(crate) struct Site {
    pub(crate) replicas: Processes,
    pub(crate) dir: TempDir,
}

impl Site {
    /// Starts the replicas with the files in `dir`, if it has any.
    pub(crate) fn start(dir: TempDir) -> Self {
        let mut replicas = Processes::on_sockets(ABD, dir.path(), 3);
        replicas.restart_all().expect("they serve");
        Self { replicas, dir }
    }

    /// Starts a new cluster, and runs `init`.
    pub(crate) fn found() -> Self {
        let site = Self::start(tempfile::tempdir().expect("a directory"));
        site.replicas.init().expect("all founders run");
        site
    }

    pub(crate) fn kill(&mut self, id: usize) {
        self.replicas.kill(id - 1).expect("it runs");
    }

    pub(crate) fn restart(&mut self, id: usize) {
        self.replicas.restart(id - 1).expect("it serves");
    }

    /// Starts replica 1 as the only member. Dropping the result kills it.
    pub(crate) fn start_alone(&self) -> Process {
        let started = self.replicas.start_with(0, &["--start-alone"]);
        started.expect("it serves")
    }

    /// Restarts a replica without its file.
    pub(crate) fn wipe(&mut self, id: usize) {
        self.kill(id);
        fs::remove_file(self.dir.path().join(format!("{id}.redb"))).expect("it has a file");
        self.restart(id);
    }

    /// Stops all replicas, and restarts them without their files.
    pub(crate) fn wipe_all(&mut self) {
        for id in 1..=3 {
            self.kill(id);
            fs::remove_file(self.dir.path().join(format!("{id}.redb"))).expect("it has a file");
        }
        self.replicas.restart_all().expect("they serve");
    }

    /// Runs a client that lists all replicas.
    pub(crate) fn client(&self, script: &str) -> Output {
        self.replicas.run(&["client"], script).expect("it runs")
    }

    /// Runs `members` with the words of `command`, and a list of all replicas.
    pub(crate) fn members(&self, command: &str) -> Output {
        let mut arguments = vec!["members"];
        arguments.extend(command.split_whitespace());
        self.replicas.run(&arguments, "").expect("it runs")
    }

    /// Runs the program with just the words of `command`.
    pub(crate) fn run(&self, command: &str, script: &str) -> Output {
        let arguments: Vec<&str> = command.split_whitespace().collect();
        harness::run::run_in(self.dir.path(), ABD, &arguments, script).expect("it runs")
    }
}

/// Returns the standard output of a command that must have succeeded.
#[track_caller]
pub(crate) fn success(output: Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// Asserts that a command has printed no result, and has failed with an error that contains `part`.
#[track_caller]
pub(crate) fn assert_fails(output: Output, part: &str) {
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(output.stdout.is_empty(), "{output:?}");
    assert!(error.contains(part), "{part:?} is not in {error:?}");
}
