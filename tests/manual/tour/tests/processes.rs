//! Runs the guide's replica and client as separate processes.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, Output, Stdio};

use gorums_runtime::Manager;

mod register {
    gorums_runtime::include_proto!("register");
}
use register::State;
use register::register_gorums::RegisterConfiguration;

/// A replica process with its own directory. Dropping it removes both.
struct Replica {
    process: Child,
    address: String,
    dir: PathBuf,
}

impl Replica {
    fn start(name: &str) -> Self {
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{}", process::id()));
        fs::create_dir_all(&dir).expect("a writable directory");

        let mut command = Command::new(env!("CARGO_BIN_EXE_replica"));
        command.arg("127.0.0.1:0").arg(&dir).stdout(Stdio::piped());
        let mut process = command.spawn().expect("the replica starts");

        let output = process.stdout.take().expect("the output is piped");
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line).expect("the replica prints");
        let address = line.trim().strip_prefix("serving on ").expect(&line).to_owned();
        assert!(address.starts_with("127.0.0.1:"), "{line}");
        Self { process, address, dir }
    }

    fn kill(&mut self) {
        self.process.kill().expect("the replica is a child process");
        self.process.wait().expect("the replica ends");
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.kill();
        fs::remove_dir_all(&self.dir).expect("the directory exists");
    }
}

/// Writes to all of `replicas`.
#[tokio::main]
async fn write(replicas: &[Replica], value: &str, timestamp: i64) {
    let addresses = replicas.iter().map(|replica| &replica.address);
    let manager = Manager::builder().addresses(addresses).connect().await.expect("they are up");
    let register = RegisterConfiguration::new(manager.configuration());

    let state = State { value: value.into(), timestamp };
    register.write(state).all().await.expect("they store it");
}

fn run_client(replicas: &[Replica]) -> Output {
    let addresses = replicas.iter().map(|replica| &replica.address);
    Command::new(env!("CARGO_BIN_EXE_client")).args(addresses).output().expect("the client runs")
}

#[track_caller]
fn assert_client_prints(replicas: &[Replica], value: &str) {
    let output = run_client(replicas);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stdout), format!("{value}\n"));
}

#[test]
fn client_survives_one_killed_replica_and_names_two() {
    let mut replicas = ["data1", "data2", "data3"].map(Replica::start);
    write(&replicas, "hello", 1);
    assert_client_prints(&replicas, "hello");

    replicas[0].kill();
    assert_client_prints(&replicas, "hello");

    replicas[1].kill();
    let output = run_client(&replicas);
    assert!(!output.status.success(), "{output:?}");

    let error = String::from_utf8_lossy(&output.stderr);
    for killed in &replicas[..2] {
        assert!(error.contains(&killed.address), "{error}");
    }
}

#[test]
fn client_needs_a_majority_that_has_the_last_write() {
    let mut replicas = ["stale", "fresh1", "fresh2"].map(Replica::start);
    write(&replicas, "hello", 1);
    write(&replicas[1..], "world", 2);
    assert_client_prints(&replicas, "world");

    replicas[2].kill();
    let error = String::from_utf8(run_client(&replicas).stderr).expect("text");
    assert!(error.contains("replied, which did not decide the call"), "{error}");

    // Windows takes 2 s to refuse a connection, so the call can end at its deadline there.
    assert!(cfg!(windows) || error.contains("incomplete call"), "{error}");

    write(&replicas[..2], "again", 3);
    assert_client_prints(&replicas, "again");
}

#[test]
#[cfg(unix)]
fn replica_exits_normally_on_sigterm() {
    let mut replica = Replica::start("terminated");
    let signalled = Command::new("kill").arg(replica.process.id().to_string()).status();
    assert!(signalled.expect("kill is installed").success());
    assert!(replica.process.wait().expect("the replica ends").success());
}
