//! The `members` command at a terminal, which asks before it stores an address.

use harness::peer;
use harness::processes::Processes;
use harness::run::run;

const RAFT: &str = env!("CARGO_BIN_EXE_raft");

const QUESTION: &str = "Change the members? [y/N]";

/// Types `keys` at a client in a pseudo-terminal of `script(1)`, and returns the screen.
fn type_at_client(peers: &str, keys: &str) -> String {
    let client = format!("exec '{RAFT}' client --cluster test --timeout 10000 --peers {peers}");
    let script = [
        "script",
        "--quiet",
        "--return",
        "--command",
        &client,
        "/dev/null",
    ];
    let arguments = [&["TERM=xterm", "NO_COLOR=1"], &script[..]].concat();

    let output = run("env", &arguments, &format!("{keys}exit\n")).expect("it runs");
    let screen = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{screen}");
    screen
}

#[track_caller]
fn assert_shows(screen: &str, text: &str, times: usize) {
    assert_eq!(screen.matches(text).count(), times, "{text:?} in {screen}");
}

#[test]
fn wrong_address_is_shown_and_not_stored_without_a_yes() {
    let dir = tempfile::tempdir().expect("a directory");
    let servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let peers = peer::argument(servers.peers());

    // Nothing listens at the first address, and another server at the second.
    for address in ["127.0.0.1:1", &servers.peers()[1].address] {
        let keys = format!("put k v\nmembers --force 1 4={address}\n\nput k w\n");
        let screen = type_at_client(&peers, &keys);

        assert_shows(
            &screen,
            &format!("add server 4 at {address}: it does NOT answer"),
            1,
        );
        assert_shows(&screen, "server 1", 0);
        assert_shows(&screen, "nothing changed", 1);
        assert_shows(&screen, "done", 2);
    }
}

#[test]
fn risky_change_is_refused_without_a_question() {
    let dir = tempfile::tempdir().expect("a directory");
    let servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let peers = peer::argument(servers.peers());

    let screen = type_at_client(&peers, "put k v\nmembers 1\nput k w\n");
    assert_shows(&screen, "removes 2 of the 3 current members", 1);
    assert_shows(&screen, QUESTION, 0);
    assert_shows(&screen, "done", 2);
}

#[test]
fn bare_ids_show_that_they_store_the_addresses_of_this_client() {
    let dir = tempfile::tempdir().expect("a directory");
    let servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let peers = peer::argument(servers.peers()).replace("127.0.0.1", "localhost");

    let screen = type_at_client(&peers, "put k v\nmembers 1 2\nno\n");
    for server in &servers.peers()[..2] {
        let (id, old) = (server.id, &server.address);
        let new = old.replace("127.0.0.1", "localhost");
        let line = format!("move server {id} from {old} to {new}: it answers there");
        assert_shows(&screen, &line, 1);
    }
    assert_shows(&screen, "nothing changed", 1);
}

#[test]
fn yes_adds_a_server_and_a_removal_asks_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let new = servers.add(&["--join"]).expect("it serves");
    let address = &servers.peers()[new].address;
    let peers = peer::argument(servers.peers());

    let screen = type_at_client(&peers, "put k v\nmembers 1 2 3 4\ny\n");
    assert!(screen.contains(QUESTION), "{screen}");
    assert_shows(
        &screen,
        &format!("add server 4 at {address}: it answers there"),
        1,
    );
    assert_shows(&screen, "done", 2);

    let screen = type_at_client(&peers, "put k w\nmembers 1 2 4\n");
    assert_shows(&screen, QUESTION, 0);
    assert_shows(&screen, "done", 2);
}

#[test]
fn dead_member_is_shown_although_its_address_stays() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    servers.kill(2).expect("it runs");
    let address = &servers.peers()[2].address;
    let peers = peer::argument(servers.peers());

    let screen = type_at_client(&peers, "put k v\nmembers 1 2 3\nn\nput k w\n");
    let line = format!("keep server 3 at {address}: it does NOT answer");
    assert_shows(&screen, &line, 1);
    assert_shows(&screen, "done", 2);
}

#[test]
fn new_server_that_has_founded_its_own_cluster_is_shown() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let founders = peer::argument(servers.peers());
    let new = servers.add(&["--found-alone"]).expect("it serves");
    let address = &servers.peers()[new].address;

    let screen = type_at_client(
        &founders,
        &format!("put k v\nmembers --force 1 4={address}\nn\n"),
    );
    assert_shows(&screen, "delete its file and start it with --join", 1);
    assert_shows(&screen, "remove server 2", 1);
    assert_shows(&screen, "remove server 3", 1);
}
