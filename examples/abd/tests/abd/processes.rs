//! Tests that kill and pause real processes with on-disk state.

use gorums_faults::Failure;
use harness::processes::Processes;
use harness::workload::Workload;

use crate::registers::Registers;

/// The test duration. The `SECONDS` environment variable overrides it.
const SECONDS: u64 = 5;

#[tokio::test(flavor = "multi_thread")]
async fn the_registers_are_atomic_while_processes_are_killed_and_stopped() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut replicas = Processes::start(env!("CARGO_BIN_EXE_abd"), dir.path(), 3)?;
    replicas.init()?;
    let workload = Workload {
        keys: 20,
        ..Workload::default()
    };
    let client = |manager| Registers::new(&manager, None);
    replicas.trial(SECONDS, workload.clients(client)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn trial_fails_if_a_member_exits_by_itself() -> Result<(), Failure> {
    // Each member runs `sh serve --id ID ...` in the directory.
    let dir = tempfile::tempdir()?;
    let script = format!(
        r#"if [ "$2" = 1 ]; then echo serving; exit 3; fi; exec "{}" serve "$@""#,
        env!("CARGO_BIN_EXE_abd")
    );
    std::fs::write(dir.path().join("serve"), script)?;
    let mut replicas = Processes::start("sh", dir.path(), 3)?;

    let clients = Workload::default().clients(|manager| Registers::new(&manager, None));
    let failure = replicas.trial(0, clients).await.expect_err("a crash");
    let expected = "member 1 exited by itself (exit status: 3)";
    assert_eq!(failure.to_string(), expected);
    Ok(())
}
