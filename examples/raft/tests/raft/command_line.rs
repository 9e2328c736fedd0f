//! End-to-end tests of the command-line interface.

#[cfg(unix)]
use harness::peer;
use harness::run::run;

const RAFT: &str = env!("CARGO_BIN_EXE_raft");

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("UTF-8")
}

#[test]
fn a_script_runs_on_three_servers_and_succeeds() {
    let script = "# a comment\nget k\nput k 'hello world'\nget k\ncas k no b\ncas k 'hello world' b\n\
                  cas new '' c\nget k\nremove new\nremove new\nmembers 1 2\nget k\nexit\nget k\n";
    let output = run(RAFT, &["--timeout", "10000"], script).expect("it runs");
    assert_eq!(text(&output.stderr), "");
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    assert_eq!(
        lines,
        [
            "k has no value",
            "done",
            "hello world",
            "nothing changed",
            "done",
            "done",
            "b",
            "done",
            "nothing changed",
            "done",
            "b",
        ]
    );
    assert!(output.status.success());
}

#[test]
fn failing_command_fails_the_script() {
    let output = run(
        RAFT,
        &[],
        "gett k\nget\nmembers 9\nmembers 1=\nmembers 1, 2,4=a\n",
    )
    .expect("it runs");
    let errors: Vec<&str> = text(&output.stderr).lines().collect();
    let unix_form = if cfg!(unix) { ", or unix:PATH" } else { "" };
    assert_eq!(
        errors,
        [
            "unknown command \"gett\"; help lists the commands",
            "usage: get KEY",
            "\"9\" is neither ID=HOST:PORT nor the id of a known server",
            "\"1=\" is neither ID=HOST:PORT nor the id of a known server",
            &format!(
                "invalid membership: the address \"a\" of a node cannot be used: it has no port; \
                 give host:port{unix_form}"
            ),
        ]
    );
    assert_eq!(output.status.code(), Some(1));
}

#[cfg(unix)]
#[test]
fn value_survives_a_restart_of_all_processes() {
    use harness::processes::Processes;

    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    let peers = peer::argument(servers.peers());
    let arguments = [
        "client",
        "--cluster=test",
        "--peers",
        &peers,
        "--timeout",
        "10000",
    ];
    let client = |script: &str| run(RAFT, &arguments, script).expect("it runs");
    let written = client("put k v\n");
    assert_eq!(text(&written.stdout), "done\n", "{}", text(&written.stderr));
    for at in 0..3 {
        servers.kill(at).expect("it runs");
    }
    servers.restart_together(0..2).expect("they serve");
    let read = client("get k\n");
    assert_eq!(text(&read.stdout), "v\n", "{}", text(&read.stderr));
}

#[cfg(unix)]
#[test]
fn joining_process_replaces_a_failed_member() {
    use harness::processes::Processes;

    let dir = tempfile::tempdir().expect("a directory");
    let mut servers = Processes::start(RAFT, dir.path(), 3).expect("they serve");
    servers.kill(2).expect("it runs");
    let new = servers.add(&["--join"]).expect("it serves");
    let peers = peer::argument(servers.peers());
    let arguments = [
        "client",
        "--cluster=test",
        "--peers",
        &peers,
        "--timeout",
        "10000",
    ];
    let client = |script: &str| run(RAFT, &arguments, script).expect("it runs");
    let id = servers.peers()[new].id;
    let changed = client(&format!("put k v\nmembers 1 2 {id}\n"));
    assert_eq!(
        text(&changed.stdout),
        "done\ndone\n",
        "{}",
        text(&changed.stderr)
    );
    // Only one initial member and the new member remain.
    servers.kill(0).expect("it runs");
    let read = client("get k\n");
    assert_eq!(text(&read.stdout), "v\n", "{}", text(&read.stderr));
}

#[cfg(unix)]
#[test]
fn with_tls_only_the_certificate_of_a_server_changes_the_members()
-> Result<(), Box<dyn std::error::Error>> {
    use gorums_faults::processes::Process;
    use harness::processes::Processes;

    let dir = tempfile::tempdir()?;
    let tls = dir.path().join("tls");
    harness::certificates::write(&tls, 3)?;
    let servers = Processes::new(RAFT, dir.path(), 3)?;
    let peers = peer::argument(servers.peers());

    let mut serve = std::process::Command::new(RAFT);
    serve
        .args(["serve", "--peers", &peers, "--cluster=test", "--tls=tls"])
        .current_dir(&dir);
    let mut running = Process::new(serve);
    running.start()?;

    let refused = servers.run(&["client", "--tls=tls"], "put k v\nmembers 1 2\n")?;
    assert_eq!(
        text(&refused.stdout).matches("done").count(),
        1,
        "{refused:?}"
    );
    assert!(
        text(&refused.stderr).contains("only an operator"),
        "{refused:?}"
    );

    std::fs::copy(tls.join("node-1.pem"), tls.join("client.pem"))?;
    let changed = servers.run(&["client", "--tls=tls"], "members 1 2\n")?;
    assert!(changed.status.success(), "{changed:?}");
    Ok(())
}
