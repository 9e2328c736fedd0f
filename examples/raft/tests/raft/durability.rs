//! Durable state: old file formats, crashes, and the detection of lost state.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;

use gorums_faults::processes::Process;
use harness::durability::{self, DurabilityChecks};
use harness::peer;
use harness::processes::Processes;
use harness::run::{run, run_in};

const CHECKS: DurabilityChecks<'_> = DurabilityChecks {
    binary: env!("CARGO_BIN_EXE_raft"),
    write: "put greeting bye\n",
    read: "get greeting\n",
};

/// Returns a directory of stored files. Commit 1741eba wrote `format-1`, and ab29a1e `format-2`.
/// The others have the name of their release.
fn data(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(name)
}

#[test]
fn files_of_format_1_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.goes_on_with_format_1(&data("format-1"))
}

#[test]
fn a_file_of_format_1_with_a_snapshot_is_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.goes_on_with_format_1(&data("format-1-with-snapshot"))
}

/// A member that joined later lists itself in `--peers`, but the founders do not list it.
#[test]
fn format_1_members_connect_despite_different_peer_lists() -> Result<(), Box<dyn Error>> {
    let dir = durability::unpack(&data("format-1"))?;
    let mut four = Processes::on_sockets(CHECKS.binary, dir.path(), 4);
    let mut three = four.first(3);
    three.restart(1)?;
    four.restart(2)?;
    CHECKS.client(dir.path(), &three, CHECKS.read, "hello again")
}

#[test]
fn files_of_format_2_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("format-2"))
}

#[test]
fn files_of_format_2_with_a_snapshot_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("format-2-with-snapshot"))
}

#[test]
fn files_of_0_1_2_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("0.1.2"))?;
    CHECKS.opens_format_2(&data("0.1.2-with-snapshot"))
}

#[test]
fn upgraded_member_accepts_members_it_never_met() -> Result<(), Box<dyn Error>> {
    CHECKS.accepts_unknown_members(&data("format-1"))
}

#[test]
fn rollout_without_volumes_loses_no_write() -> Result<(), Box<dyn Error>> {
    CHECKS.survives_a_rollout_without_volumes()
}

#[test]
fn member_declared_new_is_accepted() -> Result<(), Box<dyn Error>> {
    CHECKS.accepts_a_member_declared_new()
}

#[test]
fn member_killed_while_creating_its_file_restarts() -> Result<(), Box<dyn Error>> {
    CHECKS.survives_a_kill_while_it_begins()
}

#[test]
fn member_with_lost_state_is_rejected() -> Result<(), Box<dyn Error>> {
    CHECKS.notices_lost_state("with a new id and --join")
}

/// Members 3 to 5 are started as if the system had begun with five members, then 1 and 2 as before.
#[test]
fn initial_members_are_unaffected_by_later_peer_lists() -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let mut five = Processes::new(CHECKS.binary, dir.path(), 5)?;
    let mut three = five.first(3);
    let client = |members: &Processes, script| {
        let peers = peer::argument(members.peers());
        run(
            CHECKS.binary,
            &["client", "--peers", &peers, "--timeout", "4000"],
            script,
        )
    };
    for at in 0..3 {
        three.restart(at)?;
    }
    assert!(client(&three, "put k a\n")?.status.success());
    for at in 0..3 {
        three.kill(at)?;
    }
    for at in [3, 4, 2] {
        five.restart(at)?;
    }
    let is_acknowledged = client(&five, "put k b\n")?.status.success();
    for at in 0..2 {
        three.restart(at)?;
    }
    let read = client(&three, "get k\n")?;
    let expected = if is_acknowledged { "b\n" } else { "a\n" };
    assert_eq!(std::str::from_utf8(&read.stdout)?, expected);
    Ok(())
}

/// Replaces server 3 as the README says, and then gives one server after another a wrong directory.
#[test]
fn rollout_after_a_replacement_loses_no_write() -> Result<(), Box<dyn Error>> {
    const OLD: &str = "1=unix:1.sock,2=unix:2.sock,3=unix:3.sock";
    const NEW: &str = "1=unix:1.sock,2=unix:2.sock,4=unix:4.sock";

    let root = tempfile::tempdir()?;
    let start = |id: u32, arguments: &[&str]| {
        let mut command = Command::new(CHECKS.binary);
        command.current_dir(&root).arg("serve");
        command.args(["--id", &id.to_string()]).args(arguments);

        let mut server = Process::new(command);
        server.start().map(|_| server)
    };
    let found = |id| start(id, &["--peers", OLD, "--dir", "right"]);
    let join = |id, dir| start(id, &["--peers", NEW, "--dir", dir, "--join"]);
    let client = |script| {
        let arguments = ["client", "--peers", NEW, "--timeout", "10000"];
        let output = run_in(root.path(), CHECKS.binary, &arguments, script)?;
        assert!(output.status.success(), "{output:?}");
        Ok::<_, Box<dyn Error>>(String::from_utf8(output.stdout)?)
    };

    let founders = [found(1)?, found(2)?];
    let fourth = join(4, "right")?;
    client("put k saved\nmembers 1 2 4=unix:4.sock\n")?;
    drop(founders);
    let first = join(1, "right")?;
    let second = join(2, "right")?;

    for (id, server) in [(4, fourth), (1, first)] {
        drop(server);
        assert!(join(id, "wrong").is_err(), "server {id} serves");
    }
    drop(second);
    let without_witness = join(2, "wrong")?;
    for id in [4, 1] {
        assert!(join(id, "wrong").is_err(), "server {id} serves");
    }

    drop(without_witness);
    let _servers = [join(1, "right")?, join(2, "right")?, join(4, "right")?];
    assert_eq!(client("get k\n")?, "saved\n");
    Ok(())
}

#[test]
fn named_cluster_refuses_strangers() -> Result<(), Box<dyn Error>> {
    CHECKS.keeps_clusters_apart()
}
