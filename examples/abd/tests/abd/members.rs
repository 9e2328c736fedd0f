//! The `members` subcommand, and clients that follow the view.

use std::os::unix::net::UnixListener;
use std::process::Output;
use std::{fs, io};

use harness::processes::Processes;

use crate::site::{ABD, Site, assert_fails, success};

const FOUNDERS: &str = "1=unix:1.sock,2=unix:2.sock,3=unix:3.sock";

/// Runs `command` with only the replica `seed` in `--peers`.
fn through(site: &Site, seed: u32, command: &str, script: &str) -> Output {
    let target = format!("--peers {seed}=unix:{seed}.sock --cluster test --timeout 10000");
    site.run(&format!("{command} {target}"), script)
}

#[test]
fn new_cluster_serves_only_after_init() {
    let site = Site::start(tempfile::tempdir().expect("a directory"));
    assert_fails(site.client("write k v\n"), "run `init` once");
    assert_fails(site.members(""), "run `init` once");
    assert_fails(
        through(&site, 1, "members init", ""),
        "give all the same list",
    );

    let view = format!("view 1: {FOUNDERS}\n");
    for command in ["init", "init", ""] {
        assert_eq!(success(site.members(command)), view, "{command}");
    }
    assert_eq!(success(site.client("write k v\n")), "written\n");
}

#[test]
fn write_through_one_seed_reaches_a_majority() {
    let mut site = Site::found();
    success(through(&site, 1, "client", "write k v\n"));

    site.kill(1);
    assert_eq!(success(through(&site, 2, "client", "read k\n")), "v\n");
}

#[test]
fn hung_seed_does_not_hold_up_a_client() {
    let site = Site::found();
    let _hung = UnixListener::bind(site.dir.path().join("4.sock")).expect("a socket");

    let output = through(&site, 1, "client --peers 4=unix:4.sock", "write k v\n");
    assert_eq!(success(output), "written\n");
}

#[test]
fn wiped_members_serve_nothing() {
    let mut site = Site::found();
    success(site.client("write k v\n"));

    site.wipe(1);
    site.wipe(2);
    assert_fails(
        site.client("read k\nwrite k w\nkeys\n"),
        "counts only after `replace`",
    );

    // The running members may have heard of the view from member 3.
    site.wipe_all();
    assert_fails(
        site.client("read k\nwrite k w\nkeys\n"),
        "no seed knows a view",
    );
}

#[test]
fn address_comes_from_the_command_or_the_view_or_peers() {
    let mut site = Site::found();
    let later = Processes::on_sockets(ABD, site.dir.path(), 5);
    let _joiners = [3, 4].map(|at| later.start_with(at, &[]).expect("it serves"));
    assert_fails(site.members("add 4"), "give its address");

    success(site.members("add 4=unix:4.sock"));
    // The flags may also precede the command.
    let flags = "--peers 1=unix:1.sock,5=unix:5.sock --cluster test --timeout 10000";
    success(site.run(&format!("members {flags} add 5"), ""));
    site.wipe(2);

    let view = format!("view 5: {FOUNDERS},4=unix:4.sock,5=unix:5.sock\n");
    assert_eq!(success(through(&site, 1, "members replace 2", "")), view);
}

#[test]
fn removal_keeps_a_write_that_one_remaining_member_has_missed() {
    let mut site = Site::found();
    site.kill(1);
    success(site.client("write k v\n"));
    site.restart(1);

    success(site.members("remove 3"));
    assert_eq!(success(site.members("remove 2")), "view 3: 1=unix:1.sock\n");
    site.kill(2);
    site.kill(3);
    assert_eq!(success(site.client("read k\n")), "v\n");
}

#[test]
fn removal_of_an_unknown_member_succeeds_and_says_so() {
    let site = Site::found();
    let output = site.members("remove 33");
    let notes = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(notes.contains("there was no member 33"), "{notes}");
    assert_eq!(success(output), format!("view 2: {FOUNDERS}\n"));
}

#[test]
fn repair_copies_a_missed_write_to_its_member() {
    let mut site = Site::found();
    site.kill(1);
    success(site.client("write k v\n"));
    assert_fails(site.members("repair 1"), "needs that member");
    site.restart(1);
    assert_eq!(
        success(site.members("repair 1")),
        format!("view 1: {FOUNDERS}\n")
    );

    // A restore of its file alone shows that member's own state.
    for id in 1..=3 {
        site.kill(id);
    }
    success(site.run(
        "restore 1.redb --peers 1=unix:1.sock --accept-lost-writes --accept-unclosed",
        "",
    ));
    let _member = site.start_alone();
    assert_eq!(success(site.client("read k\n")), "v\n");
}

#[test]
fn wiped_member_warns_and_reports_that_it_serves_only_after_replace() -> io::Result<()> {
    let mut site = Site::found();
    site.kill(2);
    fs::remove_file(site.dir.path().join("2.redb"))?;

    let mut wiped = site.replicas.watch(1)?;
    let output = wiped.wait_for("member 2 does not count: the view lists another disk")?;
    assert!(!output.contains("is serving"), "{output}");

    success(site.members("replace 2"));
    wiped.serving().map(drop)
}
