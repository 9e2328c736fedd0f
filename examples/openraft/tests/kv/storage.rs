//! Tests of the log and the state machine.

use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{Entry, EntryPayload, StorageError};
use openraft_kv::{Log, Put, StateMachine, Types};

struct Stores;

impl StoreBuilder<Types, Log, StateMachine> for Stores {
    async fn build(&self) -> Result<((), Log, StateMachine), StorageError<Types>> {
        Ok(Default::default())
    }
}

#[tokio::test(start_paused = true)]
async fn storage_passes_the_openraft_suite() {
    Suite::test_all(Stores).await.expect("they pass");
}

/// Applies writes of `value_bytes`, and returns whether the machine then makes a snapshot.
async fn makes_snapshot_after(machine: &mut StateMachine, writes: u64, value_bytes: usize) -> bool {
    let entries = (0..writes).map(|index| {
        let (key, value) = (value_bytes.to_string(), "x".repeat(value_bytes));
        let log_id = openraft::testing::log_id::<Types>(1, 1, index);
        let payload = EntryPayload::Normal(Put { key, value });
        Ok((Entry { log_id, payload }, None))
    });
    machine
        .apply(futures::stream::iter(entries))
        .await
        .expect("no I/O");
    match machine.try_create_snapshot_builder(false).await {
        Some(mut builder) => builder.build_snapshot().await.is_ok(),
        None => false,
    }
}

#[tokio::test]
async fn only_periodic_snapshots_of_a_large_state_are_skipped() {
    for (mut machine, skips) in [
        (StateMachine::default(), false),
        (StateMachine::with_scaled_snapshots(), true),
    ] {
        assert!(makes_snapshot_after(&mut machine, 1, 2_000_000).await);
        assert_eq!(makes_snapshot_after(&mut machine, 5000, 1).await, !skips);
        assert!(makes_snapshot_after(&mut machine, 1, 1).await);
        assert!(makes_snapshot_after(&mut machine, 5000, 200).await);
    }
}

#[tokio::test]
async fn late_builder_keeps_a_newer_installed_snapshot() -> std::io::Result<()> {
    let mut leader = StateMachine::default();
    assert!(makes_snapshot_after(&mut leader, 5, 1).await);
    assert!(makes_snapshot_after(&mut leader, 10, 2).await);
    let newer = leader.get_current_snapshot().await?.expect("a snapshot");
    assert_eq!(newer.meta.last_log_id.map(|id| id.index), Some(9));

    let mut follower = StateMachine::default();
    assert!(makes_snapshot_after(&mut follower, 5, 1).await);
    let mut builder = follower.get_snapshot_builder().await;

    let data = newer.snapshot.clone();
    follower.install_snapshot(&newer.meta, data).await?;
    builder.build_snapshot().await?;

    let current = follower.get_current_snapshot().await?.expect("a snapshot");
    assert_eq!(current.meta, newer.meta);
    assert_eq!(current.snapshot, newer.snapshot);
    Ok(())
}
