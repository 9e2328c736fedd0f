//! End-to-end tests of the command-line interface.

#[cfg(unix)]
use harness::peer;
#[cfg(unix)]
use harness::processes::Processes;
use harness::run::run;

const ABD: &str = env!("CARGO_BIN_EXE_abd");

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("UTF-8")
}

#[test]
fn a_script_runs_on_three_replicas_and_succeeds() {
    let script =
        "# a comment\nread k\nwrite k 'hello world'\nread k\nkeys\nquorums\nexit\nread k\n";
    let output = run(ABD, &[], script).expect("it runs");
    assert_eq!(text(&output.stderr), "");
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    assert_eq!(
        lines,
        [
            "k was never written",
            "written",
            "hello world",
            "k",
            "reads   choose(2, [1, 2, 3])",
            "writes  choose(2, [1, 2, 3])",
        ]
    );
    assert!(output.status.success());
}

#[test]
fn failing_command_fails_the_script() {
    let output = run(ABD, &[], "reed k\nread\nwrite k 'v\n").expect("it runs");
    let errors: Vec<&str> = text(&output.stderr).lines().collect();
    assert_eq!(
        errors,
        [
            "unknown command \"reed\"; help lists the commands",
            "usage: read KEY",
            "missing closing quote",
        ]
    );
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn errors_name_the_invalid_argument() {
    for (arguments, word) in [
        (&["serve", "--id", "0"][..], "--id"),
        (&["client", "--peers", "127.0.0.1:4001"], "--peers"),
        (&["client", "--peers", "1=unix:1;2=unix:2"], "with commas"),
        (&["serve", "--peers", "1=a:1 2=b:2"], "with commas"),
        (&["--replicas", "0"], "--replicas"),
        (&["serve", "--new"], "--new"),
        (&["serve", "--found-alone"], "--found-alone"),
        (&["--peers=1=unix:1", "--cluster=test"], "such as `client`"),
        (&["members", "--peers=1=unix:1"], "--cluster"),
        (&["members", "add", "0"], "at least 1"),
        (&["members", "replace", "4="], "ID=HOST:PORT"),
    ] {
        let output = run(ABD, arguments, "").expect("it runs");
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(text(&output.stderr).contains(word), "{arguments:?}");
    }
}

#[test]
fn help_lists_every_argument_and_subcommand() {
    for (arguments, names) in [
        (
            &["--help"][..],
            &["--replicas", "--timeout", "serve", "client", "members"][..],
        ),
        (&["serve", "--help"], &["--id", "--peers", "--dir"]),
        (&["client", "--help"], &["--peers", "--timeout"]),
        (
            &["members", "--help"],
            &["init", "add", "remove", "replace", "repair"],
        ),
        (&["restore", "--help"], &["--peers", "--accept-lost-writes"]),
    ] {
        let output = run(ABD, arguments, "").expect("it runs");
        assert!(output.status.success());
        for name in names {
            assert!(text(&output.stdout).contains(name), "{arguments:?}: {name}");
        }
    }
}

#[cfg(unix)]
#[test]
fn value_survives_a_restart_of_all_processes() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replicas = Processes::start(ABD, dir.path(), 3).expect("they serve");
    replicas.init().expect("all founders run");
    let peers = peer::argument(replicas.peers());
    let client = |script: &str| {
        run(
            ABD,
            &["client", "--cluster=test", "--peers", &peers],
            script,
        )
        .expect("it runs")
    };
    let written = client("write k v\n");
    assert_eq!(text(&written.stdout), "written\n");
    for at in 0..3 {
        replicas.kill(at).expect("it runs");
    }
    replicas.restart_together(0..2).expect("they serve");
    let read = client("read k\n");
    assert_eq!(text(&read.stdout), "v\n", "{}", text(&read.stderr));
}

#[test]
fn script_may_have_a_byte_order_mark_and_crlf() {
    let output = run(ABD, &[], "\u{feff}write k v\r\nread k\r\n").expect("it runs");
    assert_eq!(text(&output.stdout), "written\nv\n");
}

#[test]
fn script_with_lone_carriage_returns_fails() {
    let output = run(ABD, &[], "# a comment\rwrite k v\rread k\r").expect("it runs");
    assert!(text(&output.stderr).contains("LF or CRLF"), "{output:?}");
    assert_eq!(output.status.code(), Some(1));
}

#[cfg(unix)]
#[test]
fn peer_lists_may_be_padded_and_repeated() {
    let dir = tempfile::tempdir().expect("a directory");
    let peers = [
        "--cluster=test",
        "--peers",
        "1=unix:1, 2=unix:2,",
        "--peers",
        "3=unix:3",
    ];
    let _replicas = ["1", "2", "3"].map(|id| {
        let mut serve = std::process::Command::new(ABD);
        serve.args(["serve", "--id", id, "--dir", "."]);
        serve.args(peers).current_dir(&dir);
        let mut replica = gorums_faults::processes::Process::new(serve);
        replica.start().expect("it serves");
        replica
    });
    let init = [&["members", "init", "--timeout", "10000"][..], &peers].concat();
    let founded = harness::run::run_in(dir.path(), ABD, &init, "").expect("it runs");
    assert_eq!(
        text(&founded.stdout),
        "view 1: 1=unix:1,2=unix:2,3=unix:3\n"
    );

    let arguments = [&["client", "--timeout", "10000"][..], &peers].concat();
    let output = harness::run::run_in(dir.path(), ABD, &arguments, "write k v\n");
    assert_eq!(text(&output.expect("it runs").stdout), "written\n");
}
