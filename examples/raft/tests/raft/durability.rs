//! Durable state: old file formats, crashes, and the detection of lost state.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::durability::{self, DurabilityChecks};
use harness::peer;
use harness::processes::Processes;
use harness::run::{run, run_in};
use harness::watched::Watched;
use tempfile::TempDir;

const CHECKS: DurabilityChecks<'_> = DurabilityChecks {
    binary: env!("CARGO_BIN_EXE_raft"),
    write: "put greeting bye\n",
    read: "get greeting\n",
    derived_name: Some("raft:1,2,3"),
    has_views: false,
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
    let three = four.first(3);
    let _second = three.start_with(1, &["--start-alone"])?;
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
fn files_of_0_2_0_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("0.2.0-closed"))?;
    CHECKS.opens_format_2(&data("0.2.0-killed"))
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
    let five = Processes::new(CHECKS.binary, dir.path(), 5)?;
    let mut three = five.first(3);
    let client = |members: &Processes, script| {
        let peers = peer::argument(members.peers());
        run(
            CHECKS.binary,
            &[
                "client",
                "--cluster=test",
                "--peers",
                &peers,
                "--timeout",
                "4000",
            ],
            script,
        )
    };
    three.restart_together(0..3)?;
    assert!(client(&three, "put k a\n")?.status.success());
    for at in 0..3 {
        three.kill(at)?;
    }
    let _fourth = five.start_with(3, &["--found-alone"])?;
    let _fifth = five.start_with(4, &["--found-alone"])?;
    let _third = five.start_with(2, &["--start-alone"])?;
    let is_acknowledged = client(&five, "put k b\n")?.status.success();
    three.restart_together(0..2)?;
    let read = client(&three, "get k\n")?;
    let expected = if is_acknowledged { "b\n" } else { "a\n" };
    assert_eq!(std::str::from_utf8(&read.stdout)?, expected);
    Ok(())
}

/// A directory in which servers start with any list of members.
struct Site(TempDir);

impl Site {
    fn new() -> Result<Self, Box<dyn Error>> {
        Ok(Self(tempfile::tempdir()?))
    }

    /// Starts the servers `ids` together, without waiting for them.
    fn spawn<const N: usize>(&self, ids: [u32; N], list: &[u32], flags: &[&str]) -> [Watched; N] {
        ids.map(|id| {
            let mut command = Command::new(CHECKS.binary);
            command
                .current_dir(&self.0)
                .args(["serve", "--id", &id.to_string()]);
            command.args(arguments(list)).args(flags);
            Watched::spawn(command).expect("the program runs")
        })
    }

    /// Like `spawn`, but waits until the servers serve.
    fn start<const N: usize>(&self, ids: [u32; N], list: &[u32], flags: &[&str]) -> [Watched; N] {
        let mut servers = self.spawn(ids, list, flags);
        for server in &mut servers {
            server.serving().expect("it serves");
        }
        servers
    }

    /// Runs a script that must succeed, and returns its output.
    fn client(&self, list: &[u32], script: &str) -> String {
        let [peers, cluster] = arguments(list);
        let arguments = ["client", &peers, &cluster, "--timeout=10000"];
        let output = run_in(self.0.path(), CHECKS.binary, &arguments, script).expect("it runs");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("UTF-8")
    }
}

fn arguments(list: &[u32]) -> [String; 2] {
    let peers: String = list
        .iter()
        .map(|id| format!("{id}=unix:{id}.sock,"))
        .collect();
    [format!("--peers={peers}"), "--cluster=test".to_owned()]
}

const FOUNDER: &[&str] = &["--dir=right"];
const JOINER: &[&str] = &["--dir=right", "--join"];
const OLD: &[u32] = &[1, 2, 3];

/// Replaces server 3 as the README says, and then gives one server after another a wrong directory.
#[test]
fn rollout_after_a_replacement_loses_no_write() -> Result<(), Box<dyn Error>> {
    const NEW: &[u32] = &[1, 2, 4];

    let site = Site::new()?;
    let [founders @ .., _] = site.start([1, 2, 3], OLD, FOUNDER);
    let [fourth] = site.start([4], NEW, JOINER);
    site.client(NEW, "put k saved\nmembers 1 2 4\n");
    drop(founders);
    let [first, second] = site.start([1, 2], NEW, JOINER);

    let start_empty = |id| {
        let [server] = site.spawn([id], NEW, &["--dir=wrong", "--join"]);
        server
    };
    for (id, server) in [(4, fourth), (1, first)] {
        drop(server);
        start_empty(id).refusal()?;
    }
    drop(second);
    let without_witness = start_empty(2);
    for id in [4, 1] {
        start_empty(id).refusal()?;
    }

    drop(without_witness);
    let _servers = site.start([1, 2, 4], NEW, JOINER);
    assert_eq!(site.client(NEW, "get k\n"), "saved\n");
    Ok(())
}

/// The founder's own list has only servers that are down.
#[test]
fn founder_and_replacement_restart_while_the_third_server_is_down() -> Result<(), Box<dyn Error>> {
    const NEW: &[u32] = &[1, 2, 4];

    let site = Site::new()?;
    let [first, second, third] = site.start([1, 2, 3], OLD, FOUNDER);
    drop(third);
    let fourth = site.start([4], &[1, 2, 3, 4], JOINER);
    // The last write needs server 1, which then has the new members in its log.
    site.client(NEW, "put k old\nmembers 1 2 4\n");
    drop(second);
    site.client(NEW, "put k saved\n");
    drop((first, fourth));

    let _first = site.spawn([1], OLD, FOUNDER);
    let _fourth = site.start([4], NEW, JOINER);
    assert_eq!(site.client(NEW, "get k\n"), "saved\n");
    Ok(())
}

#[test]
fn only_voter_restarts_alone() -> Result<(), Box<dyn Error>> {
    let site = Site::new()?;
    let servers = site.start([1, 2, 3], OLD, FOUNDER);
    site.client(OLD, "put k old\nmembers --force 1\n");
    site.client(&[1], "put k saved\n");
    drop(servers);

    let _first = site.start([1], OLD, FOUNDER);
    assert_eq!(site.client(&[1], "get k\n"), "saved\n");
    Ok(())
}

/// All servers that the returning one lists have been replaced.
#[test]
fn server_that_missed_a_change_is_accepted_by_the_new_members() -> Result<(), Box<dyn Error>> {
    const ALL: &[u32] = &[1, 2, 3, 4, 5];
    const NEW: &[u32] = &[3, 4, 5];

    let site = Site::new()?;
    let [first, second, third] = site.start([1, 2, 3], OLD, FOUNDER);
    drop(third);
    let [fourth, _fifth] = site.start([4, 5], ALL, JOINER);
    site.client(ALL, "put k old\nmembers --force 3 4 5\n");
    site.client(NEW, "put k saved\n");
    drop((first, second));

    let _third = site.start([3], OLD, FOUNDER);
    drop(fourth);
    assert_eq!(site.client(NEW, "get k\n"), "saved\n");
    Ok(())
}

#[test]
fn named_cluster_refuses_strangers() -> Result<(), Box<dyn Error>> {
    CHECKS.keeps_clusters_apart()
}

#[test]
fn two_empty_members_serve_nothing() -> Result<(), Box<dyn Error>> {
    CHECKS.keeps_an_empty_majority_out()
}

#[test]
fn snapshot_of_a_running_member_is_rejected() -> Result<(), Box<dyn Error>> {
    CHECKS.notices_a_snapshot()
}

#[test]
fn deletion_of_all_files_loses_no_write() -> Result<(), Box<dyn Error>> {
    CHECKS.survives_the_deletion_of_all_files()
}

#[test]
fn member_restarts_only_with_another() -> Result<(), Box<dyn Error>> {
    CHECKS.restarts_only_with_another_member()
}
