//! End-to-end tests of the command-line interface.

#[cfg(unix)]
use harness::peer;
use harness::run::run;

const RECONFIGURABLE: &str = env!("CARGO_BIN_EXE_reconfigurable");

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("UTF-8")
}

#[test]
fn a_script_replaces_replicas_with_each_algorithm() {
    let script = "read\nwrite 'hello world'\nchange +4 +5 -1\nread\ntolerate 1 0\nconfiguration\n";
    for algorithm in ["rambo", "dynastore", "spsnstore", "smartmerge"] {
        let arguments = ["--replicas", "5", "--algorithm", algorithm];
        let output = run(RECONFIGURABLE, &arguments, script).expect("it runs");
        assert_eq!(text(&output.stderr), "");
        let lines: Vec<&str> = text(&output.stdout).lines().collect();
        assert_eq!(
            lines,
            [
                "the register was never written",
                "written",
                "[2, 3, 4, 5] without [1]",
                "hello world",
                "[2, 3, 4, 5] without [1], 0 faults",
                "[2, 3, 4, 5] without [1], 0 faults",
                "reads   2 | 3 | 4 | 5",
                "writes  2 & 3 & 4 & 5",
            ]
        );
        assert!(output.status.success());
    }
}

#[test]
fn a_comparison_has_a_row_for_each_algorithm() {
    let output = run(RECONFIGURABLE, &[], "compare 1\n").expect("it runs");
    assert_eq!(text(&output.stderr), "");
    let names = text(&output.stdout).lines().skip(2);
    let names = names.filter_map(|line| line.split(' ').next());
    assert!(names.eq(["RAMBO", "DynaStore", "SpSnStore", "SmartMerge"]));
}

#[test]
fn failing_command_fails_the_script() {
    let script = "reed\nwrite\nchange 4\nchange -1 -2 -3\ntolerate 0 1\ncompare 0\nchange +9\n";
    let output = run(RECONFIGURABLE, &[], script).expect("it runs");
    let errors: Vec<&str> = text(&output.stderr).lines().collect();
    assert_eq!(
        errors[..6],
        [
            "unknown command \"reed\"; help lists the commands",
            "usage: write VALUE",
            "\"4\" is not a change; write +4 to add node 4, and -4 to remove it",
            "the proposed changes leave no replicas; add more or remove fewer",
            "invalid change; build it with Blueprint::change, using ids of at least 1",
            "the number of concurrent changes must be from 1 to 32",
        ]
    );
    assert!(
        errors[6].contains("give the client the addresses of all nodes"),
        "{}",
        errors[6]
    );
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn errors_name_the_invalid_argument() {
    for (arguments, word) in [
        (&["serve", "--id", "0"][..], "--id"),
        (&["client", "--peers", "127.0.0.1:4001"], "--peers"),
        (&["--algorithm", "paxos"], "--algorithm"),
        (&["--initial", "0"], "--initial"),
    ] {
        let output = run(RECONFIGURABLE, arguments, "").expect("it runs");
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(text(&output.stderr).contains(word), "{arguments:?}");
    }
}

#[cfg(unix)]
#[test]
fn new_process_finds_the_current_replicas() {
    use harness::processes::Processes;

    let dir = tempfile::tempdir().expect("a directory");
    let mut nodes = Processes::start(RECONFIGURABLE, dir.path(), 6).expect("they serve");
    let peers = peer::argument(nodes.peers());
    let client = |script: &str| {
        let arguments = [
            "client",
            "--cluster=test",
            "--peers",
            &peers,
            "--algorithm",
            "dynastore",
        ];
        run(RECONFIGURABLE, &arguments, script).expect("it runs")
    };
    let changed = client("write v\nchange +4 -1\nchange +5 -2\nchange +6 -3\n");
    assert!(text(&changed.stdout).ends_with("[4, 5, 6] without [1, 2, 3]\n"));
    // One of the old replicas is enough to redirect the client.
    for at in [0, 2] {
        nodes.kill(at).expect("it runs");
    }
    for at in 3..6 {
        nodes.kill(at).expect("it runs");
        nodes.restart(at).expect("it serves");
    }
    let read = client("read\n");
    assert_eq!(text(&read.stdout), "v\n", "{}", text(&read.stderr));
}

#[cfg(unix)]
#[test]
fn client_warns_of_an_omitted_initial_node() {
    use harness::processes::Processes;
    use harness::run::run_in;

    let dir = tempfile::tempdir().expect("a directory");
    let mut nodes = Processes::on_sockets(RECONFIGURABLE, dir.path(), 4);
    nodes.restart_all().expect("they serve");
    nodes.kill(0).expect("it runs");
    let client = |peers: &[peer::Peer], script: &str| {
        let peers = peer::argument(peers);
        let arguments = [
            "client",
            "--timeout",
            "10000",
            "--cluster=test",
            "--peers",
            &peers,
        ];
        run_in(dir.path(), RECONFIGURABLE, &arguments, script).expect("it runs")
    };

    let complete = client(nodes.peers(), "write v\nchange +4 -1\n");
    assert_eq!(text(&complete.stderr), "");

    let partial = client(&nodes.peers()[1..], "read\n");
    let errors = text(&partial.stderr);
    assert!(errors.contains("--peers leaves out 1, which"), "{errors}");
    assert!(partial.status.success());
}

/// The default limit of a whole message, so a client with that limit stores no longer value.
const MAX_VALUE_BYTES: usize = 4 * 1024 * 1024;

#[test]
fn longest_value_survives_a_change_with_each_algorithm() {
    let value = "x".repeat(MAX_VALUE_BYTES);
    let script = format!("write {value}\nchange +4 +5 -1\nread\nwrite short\nread\n");
    let expected = format!("written\n[2, 3, 4, 5] without [1]\n{value}\nwritten\nshort\n");
    for algorithm in ["rambo", "dynastore", "spsnstore", "smartmerge"] {
        let arguments = ["--replicas=5", "--timeout=60000", "--algorithm", algorithm];
        let output = run(RECONFIGURABLE, &arguments, &script).expect("it runs");
        assert_eq!(text(&output.stderr), "", "{algorithm}");
        assert!(text(&output.stdout) == expected, "{algorithm}");
    }
}

#[test]
fn write_refuses_a_value_that_leaves_no_room_for_blueprints() {
    let value = "x".repeat(MAX_VALUE_BYTES + 1);
    let script = format!("write short\nwrite {value}\nread\n");
    let output = run(RECONFIGURABLE, &[], &script).expect("it runs");
    let errors = text(&output.stderr);
    assert!(errors.contains("the maximum is 4194304"), "{errors}");
    assert_eq!(text(&output.stdout), "written\nshort\n");
}
