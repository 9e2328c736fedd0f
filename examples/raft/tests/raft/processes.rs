//! Tests that kill and pause real processes with on-disk state.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use futures::future::try_join_all;
use gorums_faults::Failure;
use harness::peer::{self, Peer};
use harness::processes::{CLUSTER, Processes};
use harness::runbook::Runbook;
use harness::watched::Watched;
use harness::workload::Workload;
use raft::proto::clients_gorums::ClientsConfiguration;
use raft::{Client, Members};

use crate::registers::Registers;

/// The test duration. The `SECONDS` environment variable overrides it.
const SECONDS: u64 = 5;

#[tokio::test(flavor = "multi_thread")]
async fn the_map_is_linearizable_while_processes_are_killed_and_stopped() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut servers = Processes::start(env!("CARGO_BIN_EXE_raft"), dir.path(), 3)?;
    let workload = Workload {
        keys: 20,
        swaps: true,
        ..Workload::default()
    };
    let client = |manager| Registers::new(&manager);
    servers.trial(SECONDS, workload.clients(client)).await
}

const RUNBOOK: Runbook<'_> = Runbook {
    binary: env!("CARGO_BIN_EXE_raft"),
    write: "put k",
    read: "get k",
    has_views: false,
};

#[test]
fn backup_is_restored_as_documented() -> Result<(), Failure> {
    RUNBOOK.restores_a_backup()
}

#[test]
fn member_exits_after_a_failed_write() -> Result<(), Failure> {
    RUNBOOK.exits_after_a_failed_write()
}

#[test]
fn copies_made_one_at_a_time_are_restored() -> Result<(), Failure> {
    RUNBOOK.restores_copies_made_one_at_a_time()
}

#[test]
fn incomplete_backup_is_refused() -> Result<(), Failure> {
    RUNBOOK.refuses_an_incomplete_backup()
}

#[test]
fn start_with_an_old_file_is_remedied_as_documented() -> Result<(), Failure> {
    RUNBOOK.recovers_from_a_start_with_an_old_file()
}

#[test]
fn drill_serves_beside_the_original() -> Result<(), Failure> {
    RUNBOOK.drills_beside_the_original(None)
}

#[test]
fn drill_with_addresses_in_the_log_leaves_the_original_alone() -> Result<(), Failure> {
    RUNBOOK.drills_beside_the_original(Some("members 1 2 3"))
}

async fn connect(servers: &Processes) -> Result<Client, Failure> {
    let manager = peer::manager(servers.peers(), servers.cluster())
        .connect_lazy()
        .await?;
    let servers = ClientsConfiguration::new(manager.configuration());
    Ok(Client::new(servers, Duration::from_secs(20)))
}

/// Writes 1,100 times, with many clients so that the writes share their syncs.
async fn write_past_a_snapshot(servers: &Processes) -> Result<(), Failure> {
    let writers = (0..22).map(async |_| {
        let client = connect(servers).await?;
        for _ in 0..50 {
            client.put("k", "saved").await?;
        }
        Ok::<(), Failure>(())
    });
    try_join_all(writers).await?;

    let answers = connect(servers).await?.inspect().await;
    let mut inspections = answers.into_iter().flat_map(|(_, answer)| answer);
    assert!(inspections.any(|inspection| inspection.snapshot_index > 0));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_with_snapshots_moves_to_new_addresses_and_replaces_a_member() -> Result<(), Failure> {
    let original_dir = tempfile::tempdir()?;
    let mut original = Processes::start(RUNBOOK.binary, original_dir.path(), 3)?;
    // Server 3 will get the snapshot from a leader, after the move.
    original.kill(2)?;
    write_past_a_snapshot(&original).await?;

    let copy_dir = tempfile::tempdir()?;
    for (at, name) in ["1.redb", "2.redb", "3.redb"].into_iter().enumerate() {
        original.kill(at)?;
        fs::copy(original_dir.path().join(name), copy_dir.path().join(name))?;
    }
    original.restart_all()?;
    let mut copy = Processes::start(RUNBOOK.binary, copy_dir.path(), 3)?;

    let client = connect(&copy).await?;
    assert_eq!(client.get("k").await?.as_deref(), Some("saved"));
    for at in 0..3 {
        original.kill(at)?;
        original.restart(at)?;
        client.put("k", "copied").await?;
    }
    let value = connect(&original).await?.get("k").await?;
    assert_eq!(value.as_deref(), Some("saved"));

    copy.kill(0)?;
    copy.add(&["--join"])?;
    let client = connect(&copy).await?;
    client.put("k", "replaced").await?;
    let remaining = copy.peers()[1..].iter();
    let next = Members::new(remaining.map(|peer| (peer.id.into(), peer.address.clone())));
    client.change_members(&next).await?;

    copy.kill(1)?;
    assert_eq!(client.get("k").await?.as_deref(), Some("replaced"));
    Ok(())
}

/// Starts the first of `peers` with that list. Returns the server, and its warnings at the start.
fn serve(dir: &Path, peers: &[Peer]) -> Result<(Watched, String), Failure> {
    // One pipe keeps the warnings before the line that the server serves.
    let mut command = Command::new("sh");
    command
        .args(["-c", r#"exec "$0" "$@" 2>&1"#, RUNBOOK.binary, "serve"])
        .args(["--id", &peers[0].id.to_string(), "--start-alone"])
        .args(["--peers", &peer::argument(peers), "--cluster", CLUSTER])
        .arg("--dir")
        .arg(dir);

    let mut server = Watched::spawn(command)?;
    let warnings = server.serving()?.to_owned();
    Ok((server, warnings))
}

#[tokio::test(flavor = "multi_thread")]
async fn omitted_members_keep_the_addresses_in_a_snapshot() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    Processes::on_sockets(RUNBOOK.binary, dir.path(), 3).restart_all()?;
    let mut moved = Processes::start(RUNBOOK.binary, dir.path(), 3)?;
    write_past_a_snapshot(&moved).await?;

    let mut servers = Vec::new();
    for at in 0..3 {
        moved.kill(at)?;
        let (server, warnings) = serve(dir.path(), &moved.peers()[at..=at])?;
        assert!(!warnings.contains("stored address"), "{warnings}");
        servers.push(server);
    }
    Ok(connect(&moved).await?.put("k", "last").await?)
}

#[tokio::test(flavor = "multi_thread")]
async fn server_warns_of_a_listed_address_that_its_log_overrides() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let servers = Processes::start(RUNBOOK.binary, dir.path(), 2)?;
    let mut peers = servers.peers().to_vec();
    let members = Members::new(
        peers
            .iter()
            .map(|peer| (peer.id.into(), peer.address.clone())),
    );
    let client = connect(&servers).await?;
    // A new leader refuses changes until it has committed an entry.
    client.put("k", "first").await?;
    client.change_members(&members).await?;
    drop(servers);

    let (_, warnings) = serve(dir.path(), &peers)?;
    assert!(!warnings.contains("stored address"), "{warnings}");

    peers[1].address = "unix:moved.sock".to_owned();
    let (_, warnings) = serve(dir.path(), &peers)?;
    assert!(
        warnings.contains("member 2 at its stored address"),
        "{warnings}"
    );
    Ok(())
}
