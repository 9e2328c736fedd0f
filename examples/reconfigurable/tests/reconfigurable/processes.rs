//! Tests that kill and pause real processes with on-disk state.

use gorums_faults::Failure;
use harness::processes::Processes;
use harness::runbook::Runbook;

use crate::adversary::ALL;
use crate::registers::{NODES, clients, workload};

/// The test duration per algorithm. The `SECONDS` environment variable overrides it.
const SECONDS: u64 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn the_register_is_atomic_while_processes_are_killed_and_stopped() -> Result<(), Failure> {
    for algorithm in ALL {
        let dir = tempfile::tempdir()?;
        let binary = env!("CARGO_BIN_EXE_reconfigurable");
        let mut nodes = Processes::start(binary, dir.path(), NODES)?;
        nodes
            .trial(SECONDS, workload().clients(clients(algorithm, None)))
            .await?;
    }
    Ok(())
}

const RUNBOOK: Runbook<'_> = Runbook {
    binary: env!("CARGO_BIN_EXE_reconfigurable"),
    write: "write",
    read: "read",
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
