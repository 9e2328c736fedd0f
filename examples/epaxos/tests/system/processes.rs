//! Tests that kill and pause real processes with on-disk state.

use gorums_faults::Failure;
use harness::processes::Processes;
use harness::runbook::Runbook;
use harness::workload::Workload;

use crate::registers::Registers;

/// The test duration. The `SECONDS` environment variable overrides it.
const SECONDS: u64 = 5;

#[tokio::test(flavor = "multi_thread")]
async fn the_map_is_linearizable_while_processes_are_killed_and_stopped() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut replicas = Processes::start(env!("CARGO_BIN_EXE_epaxos"), dir.path(), 3)?;
    let workload = Workload {
        keys: 20,
        swaps: true,
        ..Workload::default()
    };
    let client = |manager| Registers::new(&manager);
    replicas.trial(SECONDS, workload.clients(client)).await
}

const RUNBOOK: Runbook<'_> = Runbook {
    binary: env!("CARGO_BIN_EXE_epaxos"),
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
