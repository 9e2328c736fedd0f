//! The `members` command in a script, which refuses a change that could stop the cluster.

use std::process::Output;

use harness::peer;
use harness::processes::Processes;
use harness::run::run;

const RAFT: &str = env!("CARGO_BIN_EXE_raft");

/// An address at which nothing listens.
const NOWHERE: &str = "127.0.0.1:1";

fn run_script(servers: &Processes, script: &str) -> Output {
    let peers = peer::argument(servers.peers());
    let arguments = [
        "client",
        "--cluster=test",
        "--timeout=10000",
        "--peers",
        &peers,
    ];
    run(RAFT, &arguments, script).expect("it runs")
}

/// Checks that `members` with the `list` fails with all `reasons`, and that writes go on.
#[track_caller]
fn assert_refused(servers: &Processes, list: &str, reasons: &[&str]) {
    let output = run_script(servers, &format!("put k v\nmembers {list}\nput k w\n"));
    let error = String::from_utf8_lossy(&output.stderr);

    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "done\ndone\n",
        "{list}: {error}"
    );
    assert_eq!(output.status.code(), Some(1), "{list}");
    for reason in reasons.iter().chain(&["members --force"]) {
        assert!(error.contains(reason), "{list}: no {reason:?} in {error}");
    }
}

/// Checks that `members` with the `list` succeeds, and returns its preview.
#[track_caller]
fn assert_changed(servers: &Processes, list: &str) -> String {
    let output = run_script(servers, &format!("put k v\nmembers {list}\nget k\n"));
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "done\ndone\nv\n",
        "{list}: {error}"
    );
    error.into_owned()
}

#[test]
fn list_without_a_majority_that_answers_is_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");

    let absent = format!("add server 4 at {NOWHERE}: it does NOT answer");
    assert_refused(
        &servers,
        &format!("4={NOWHERE}"),
        &[&absent, "0 of the 1 new members"],
    );

    servers.kill(2).expect("it runs");
    assert_refused(&servers, "1 3", &["1 of the 2 new members"]);
    assert_refused(
        &servers,
        &format!("1 2 3 4={NOWHERE}"),
        &["2 of the 4 new members"],
    );
}

#[test]
fn removal_of_a_majority_needs_force() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let new = servers.add(&["--join"]).expect("it serves");
    let list = format!("4={}", servers.peers()[new].address);

    assert_refused(
        &servers,
        &list,
        &["removes 3 of the 3 current members", "remove server 1"],
    );
    assert_refused(&servers, "1 4", &["removes 2 of the 3 current members"]);
    assert_refused(&servers, "1", &["removes 2 of the 3 current members"]);
    assert_changed(&servers, &format!("--force {list}"));
}

#[test]
fn move_that_loses_the_current_majority_is_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    servers.add(&["--join"]).expect("it serves");
    servers.add(&["--join"]).expect("it serves");
    servers.kill(2).expect("it runs");

    // The new list has a majority, but the joint configuration also needs one of 1, 2 and 3.
    let [.., fourth, fifth] = servers.peers() else {
        panic!("five servers")
    };
    let list = format!("1={NOWHERE} 2 4={} 5={}", fourth.address, fifth.address);
    for client_list in [&servers, &servers.first(2)] {
        assert_refused(client_list, &list, &["1 of the 3 current members"]);
    }
}

#[test]
fn server_that_has_founded_its_own_cluster_does_not_count() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 1).expect("it serves");
    servers.add(&["--found-alone"]).expect("it serves");

    let list = format!("1 2={}", servers.peers()[1].address);
    assert_refused(
        &servers.first(1),
        &list,
        &["1 of the 2 new members", "--join"],
    );
}

#[test]
fn change_with_a_silent_minority_needs_no_force() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    servers.kill(2).expect("it runs");

    let preview = assert_changed(&servers, &format!("1 2 4={NOWHERE}"));
    assert!(preview.contains("it does NOT answer there"), "{preview}");

    assert_changed(&servers, "1 2");
    assert_changed(&servers, "1");
}

#[test]
fn leaving_member_counts_although_the_client_has_an_old_address_for_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 1).expect("it serves");
    servers.add(&["--join"]).expect("it serves");
    assert_changed(&servers, "1 2");

    let peers = format!("--peers=1={},2={NOWHERE}", servers.peers()[0].address);
    let arguments = ["client", "--cluster=test", "--timeout=10000", &peers];
    let output = run(RAFT, &arguments, "members 1\n").expect("it runs");

    // The change itself can time out, if server 2 has become the leader.
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!error.contains("was refused"), "{error}");
}
