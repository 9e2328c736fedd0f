//! End-to-end tests of the command line and the prompt.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Output, Stdio};

#[cfg(unix)]
use crate::signals;

/// Runs the program with `script` on its standard input.
fn run(arguments: &[&str], script: &str) -> Output {
    let mut storage = Command::new(env!("CARGO_BIN_EXE_storage"))
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program runs");
    let mut stdin = storage.stdin.take().expect("a pipe");
    stdin.write_all(script.as_bytes()).expect("an open pipe");
    drop(stdin);
    storage.wait_with_output().expect("the program ends")
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("UTF-8")
}

/// A replica process that is killed on drop.
struct Replica {
    process: Child,
    address: String,
}

impl Replica {
    fn start() -> Self {
        let mut process = Command::new(env!("CARGO_BIN_EXE_storage"))
            .args(["serve", "--addr", "127.0.0.1:0"])
            .stdout(Stdio::piped())
            .spawn()
            .expect("the program runs");
        let stdout = process.stdout.take().expect("a pipe");
        let mut line = String::new();
        BufReader::new(stdout)
            .read_line(&mut line)
            .expect("the replica tells where it is");
        let address = line.trim_end().strip_prefix("serving on ");
        let address = address.expect("an address").to_string();
        Self { process, address }
    }

    fn kill(&mut self) {
        self.process.kill().expect("it runs");
        self.process.wait().expect("it ends");
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        // The test may have killed the replica already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn a_script_runs_on_four_replicas_and_succeeds() {
    let script = "# a comment\nqc read k\nqc write k 'hello world'\nqc read k\nexit\nqc read k\n";
    let output = run(&[], script);
    assert_eq!(text(&output.stderr), "");
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    assert_eq!(
        lines,
        [
            "k was never written",
            "k = hello world (3 of 4 replicas)",
            "k = hello world",
        ]
    );
    assert!(output.status.success());
}

#[test]
fn every_call_type_can_be_made() {
    for transport in ["node-stream", "grpc"] {
        make_every_call(transport);
    }
}

fn make_every_call(transport: &str) {
    let mut replicas = [(); 3].map(|()| Replica::start());
    let addresses = replicas.each_ref().map(|replica| replica.address.as_str());
    let joined = addresses.join(",");
    let script = "rpc 1 write k 1\nrpc 1 read k\nrpc 2 read k\ncfg 2-3 read k\ncfg 1 read k\n\
        ucast 1 k 2\nmcast k 3\ncfg 1,3 write k 4\ncfg 1,3 cread k\nqc cread k\nhelp\n";
    let arguments = ["client", "--timeout", "5000", "--transport", transport];
    let arguments = [&arguments[..], &["--addrs", &joined]].concat();
    let output = run(&arguments, script);
    assert_eq!(text(&output.stderr), "");
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    assert_eq!(
        lines[..8],
        [
            "k = 1 (at replica 1)",
            "k = 1",
            "k was never written",
            "k was never written",
            "k = 1",
            "sent to replica 1: k = 2",
            "sent to 3 replicas: k = 3",
            "k = 4 (2 of 2 replicas)",
        ]
    );
    // Intermediate levels can be skipped when replies arrive together.
    let last: Vec<_> = lines
        .iter()
        .filter(|line| line.starts_with("level 2"))
        .collect();
    assert_eq!(last, [&"level 2: k = 4"; 2]);
    assert!(lines.contains(&"ucast REPLICA KEY VALUE"), "{lines:?}");
    assert!(output.status.success());
    replicas.iter_mut().for_each(Replica::kill);
}

#[test]
fn mread_prints_the_keys_in_order() {
    let output = run(&[], "qc write a 1\nqc write b 2\nmread b c a\n");
    assert_eq!(text(&output.stderr), "");

    let lines: Vec<&str> = text(&output.stdout).lines().skip(2).collect();
    assert_eq!(lines, ["b = 2", "c was never written", "a = 1"]);
}

#[test]
fn scatter_writes_a_value_to_each_named_replica_and_the_last_is_newest() {
    let script = "scatter k 3=old 1=x=y\nrpc 2 read k\nrpc 3 read k\ncfg 1,3 read k\n";
    for transport in ["node-stream", "grpc"] {
        let output = run(&["--transport", transport], script);
        assert_eq!(text(&output.stderr), "");
        assert_eq!(
            text(&output.stdout),
            "k = x=y (at replica 1)\nk = old (at replica 3)\n\
             k was never written\nk = old\nk = x=y\n"
        );
    }
}

#[test]
fn scatter_with_an_unknown_replica_writes_nothing() {
    let output = run(&[], "scatter k 1=a 5=b\nrpc 1 read k\n");
    assert_eq!(
        text(&output.stderr),
        "there is no replica 5; nodes lists them\n"
    );
    assert_eq!(text(&output.stdout), "k was never written\n");
}

#[test]
fn scatter_and_mread_reach_the_live_replicas_while_one_is_down() {
    let mut replicas = [(); 3].map(|()| Replica::start());
    let addresses = replicas
        .each_ref()
        .map(|replica| replica.address.as_str())
        .join(",");
    let arguments = ["client", "--timeout", "5000", "--addrs", &addresses];
    replicas[0].kill();

    let output = run(&arguments, "scatter a 1=x 2=y 3=z\n");
    assert_eq!(
        text(&output.stdout),
        "a = y (at replica 2)\na = z (at replica 3)\n"
    );
    let error = text(&output.stderr);
    assert!(error.contains(&replicas[0].address), "{error}");
    assert_eq!(output.status.code(), Some(1));

    let output = run(&arguments, "scatter b 2=w\nmread a b\n");
    assert_eq!(text(&output.stdout), "b = w (at replica 2)\na = z\nb = w\n");
    assert!(output.status.success(), "{}", text(&output.stderr));

    replicas[1].kill();
    let output = run(&arguments, "mread a b\n");
    let error = text(&output.stderr);
    assert!(error.starts_with("1 of 3 replicas reachable"), "{error}");
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn one_way_writes_at_the_end_of_a_script_arrive() {
    let replica = Replica::start();
    let arguments = ["client", "--timeout", "5000", "--addrs", &replica.address];
    let script: String = (0..100).map(|n| format!("mcast k {n}\n")).collect();
    assert_eq!(text(&run(&arguments, &script).stderr), "");
    assert_eq!(text(&run(&arguments, "qc read k\n").stdout), "k = 99\n");
}

#[test]
fn script_may_have_a_byte_order_mark() {
    let output = run(&[], "\u{feff}qc write a b\nqc read a\n");
    assert_eq!(text(&output.stdout), "a = b (3 of 4 replicas)\na = b\n");
}

#[test]
fn nodes_are_listed_in_aligned_columns() {
    let replicas = [(); 2].map(|()| Replica::start());
    let peers = format!("1={},12={}", replicas[0].address, replicas[1].address);
    let output = run(
        &["client", "--cluster=test", "--peers", &peers],
        "qc write k v\nnodes\n",
    );
    let lines: Vec<&str> = text(&output.stdout).lines().skip(1).collect();
    assert_eq!(lines.len(), 2);
    let columns: Vec<_> = lines.iter().map(|line| line.find("127.0.0.1")).collect();
    assert!(columns.iter().all(|column| *column == Some(4)), "{lines:?}");
}

#[test]
fn a_script_goes_on_after_a_bad_command_and_fails_in_the_end() {
    let output = run(&[], "reed k\nmcast k\nrpc 5 read k\nqc write k v\n");
    assert_eq!(
        text(&output.stderr),
        "unknown command \"reed\"; help lists the commands\n\
         usage: mcast KEY VALUE\n\
         there is no replica 5; nodes lists them\n"
    );
    assert_eq!(text(&output.stdout), "k = v (3 of 4 replicas)\n");
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn with_one_of_three_replicas_killed_reads_and_writes_go_on_and_with_two_they_fail() {
    let mut replicas = [(); 3].map(|()| Replica::start());
    let addresses = replicas
        .each_ref()
        .map(|replica| replica.address.as_str())
        .join(",");
    let arguments = ["client", "--timeout", "5000", "--addrs", &addresses];

    let output = run(&arguments, "qc write k 1\n");
    assert!(output.status.success(), "{}", text(&output.stderr));

    replicas[0].kill();
    let output = run(&arguments, "qc read k\nqc write k 2\nqc read k\n");
    assert!(output.status.success(), "{}", text(&output.stderr));
    assert_eq!(
        text(&output.stdout),
        "k = 1\nk = 2 (2 of 3 replicas)\nk = 2\n"
    );

    replicas[1].kill();
    let output = run(&arguments, "qc read k\nqc write k 3\n");
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(text(&output.stdout), "");
    let errors: Vec<&str> = text(&output.stderr).lines().collect();
    assert_eq!(errors.len(), 2);
    for error in errors {
        let lost = "1 of 3 replicas reachable, 2 required: ";
        assert!(error.starts_with(lost), "{error}");
        assert!(
            error.contains("incomplete call (replies: 1, errors: 2)"),
            "{error}"
        );
        for dead in &replicas[..2] {
            assert!(error.contains(&dead.address), "{error}");
        }
    }
}

#[cfg(unix)]
#[test]
fn with_two_of_three_replicas_hanging_calls_end_at_the_deadline() {
    let replicas = [(); 3].map(|()| Replica::start());
    let addresses = replicas
        .each_ref()
        .map(|replica| replica.address.as_str())
        .join(",");
    for hanging in &replicas[..2] {
        signals::send(&hanging.process, signals::Signal::SIGSTOP);
    }
    let output = run(
        &["client", "--timeout", "200", "--addrs", &addresses],
        "qc read k\n",
    );
    assert_eq!(output.status.code(), Some(1));
    let error = text(&output.stderr);
    assert!(
        error.contains("deadline exceeded (replies: 1, errors: 2)"),
        "{error}"
    );
}

#[test]
fn bad_arguments_are_refused_with_the_reason() {
    let output = run(&["client", "--addrs", "127.0.0.1"], "");
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).contains("\"127.0.0.1\""));

    let output = run(&["serve", "--addr", "nowhere"], "");
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).contains("cannot listen on \"nowhere\""));

    assert_eq!(run(&["client"], "").status.code(), Some(2));
    assert_eq!(run(&["--replicas", "0"], "").status.code(), Some(2));
}
