//! Checks that a [`Backend`](crate::Backend) keeps its contract.
//!
//! ```
//! use gorums_store::{Disk, conformance};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), conformance::Violation> {
//! // For a backend of your own, use `async || Disk::new(Arc::new(MyBackend::open(&path)))`.
//! let disk = Disk::in_memory();
//! conformance::check(async || disk.clone()).await
//! # }
//! ```
//!
//! The checks have no timeout, so they hang if a backend never completes a request. They cannot
//! detect a missing `fsync`.

use std::collections::BTreeMap;

use crate::{Batch, Disk, Pair};

/// The number of commits that are in flight together.
const BURST_SIZE: u8 = 32;

/// The request that a check awaits after a burst of commits.
#[derive(Clone, Copy)]
enum BurstEnd {
    Commit,
    Ready,
}

/// A rule that a backend has broken.
#[derive(Debug, thiserror::Error)]
#[error("the backend breaks its contract: {0}")]
pub struct Violation(String);

fn require(holds: bool, otherwise: &str) -> Result<(), Violation> {
    if holds {
        Ok(())
    } else {
        Err(Violation(otherwise.to_owned()))
    }
}

/// Checks a healthy backend: commits are atomic, ordered and durable, and `ready` waits for them.
///
/// Each call of `open` must open the same storage, which starts empty. The previous `Disk` has been
/// dropped by then. If the backend can simulate a crash, `open` should do that first.
///
/// # Errors
///
/// Returns the first broken rule.
pub async fn check(mut open: impl AsyncFnMut() -> Disk) -> Result<(), Violation> {
    let mut model = Model::default();
    for end in [BurstEnd::Commit, BurstEnd::Ready] {
        let disk = open().await;
        model.require_all(&disk, "the opened table differs from the completed commits")?;
        require(disk.ready().await.is_ok(), "`ready` failed on an idle disk")?;

        check_batches(&disk, &mut model).await?;
        check_burst(&disk, &mut model, end).await?;
    }

    let disk = open().await;
    model.require_all(&disk, "commits before `ready` are lost on reopening")
}

/// Checks that a failed write fails its commit, and all later commits and calls of `ready`.
///
/// `fail` must make the next write of `disk` fail. The check is strongest if the storage itself
/// recovers after that write.
///
/// # Errors
///
/// Returns the first broken rule.
pub async fn check_failure(disk: Disk, fail: impl FnOnce()) -> Result<(), Violation> {
    let commit = |value: u8| disk.commit(Batch::new().put("failure", [value]));
    require(commit(0).await.is_ok(), "a commit failed on a healthy disk")?;

    fail();
    let failed = commit(1);
    let ready = disk.ready();
    let queued = commit(2);

    require(failed.await.is_err(), "a commit succeeded despite `fail`")?;
    for ready in [ready, disk.ready()] {
        require(ready.await.is_err(), "`ready` succeeded after a failure")?;
    }
    for later in [queued, commit(3), disk.commit(Batch::new())] {
        require(later.await.is_err(), "a commit succeeded after a failure")?;
    }
    Ok(())
}

/// Commits one batch at a time.
async fn check_batches(disk: &Disk, model: &mut Model) -> Result<(), Violation> {
    for batch in [
        Batch::new(),
        Batch::new().put("b", "1").put("a", "2").put("ab", "3"),
        Batch::new()
            .put("", "")
            .put([0], [0])
            .put([255], vec![7; 100_000]),
        Batch::new().put("a", "4").put("a", "5").delete("missing"),
        Batch::new()
            .delete("a")
            .put("a", "6")
            .put("b", "7")
            .delete("b"),
        Batch::new().delete([255]),
    ] {
        let durable = disk.commit(model.apply(batch)).await;
        require(durable.is_ok(), "a commit failed on a healthy disk")?;
        model.require_all(disk, "`load` does not return the completed commits, sorted")?;
    }
    Ok(())
}

/// Starts many commits and drops their futures. Then awaits `ready`, or one more commit.
async fn check_burst(disk: &Disk, model: &mut Model, end: BurstEnd) -> Result<(), Violation> {
    let mut prefixes = vec![model.pairs()];
    for index in 0..BURST_SIZE {
        // Each burst has its own values, so that the first cannot hide a loss in the second.
        let value = [index, end as u8];
        let batch = Batch::new()
            .put("first", value)
            .put([1, index], value)
            .put("last", value);
        drop(disk.commit(model.apply(batch)));
        prefixes.push(model.pairs());

        // Some backends block `load` while they write, so frequent loads would keep their queues
        // empty.
        if index == BURST_SIZE / 2 {
            let is_prefix = prefixes.contains(&load(disk)?);
            require(is_prefix, "`load` shows a partial or reordered commit")?;
        }
    }

    let (durable, otherwise) = match end {
        BurstEnd::Ready => (disk.ready(), "`ready` completed before an earlier commit"),
        BurstEnd::Commit => {
            let last = disk.commit(model.apply(Batch::new().delete("first")));
            (last, "a commit completed before an earlier one")
        }
    };
    require(durable.await.is_ok(), "a request failed on a healthy disk")?;
    model.require_all(disk, otherwise)
}

fn load(disk: &Disk) -> Result<Vec<Pair>, Violation> {
    disk.load().map_err(|error| Violation(error.to_string()))
}

/// The table that results from all commits so far.
#[derive(Default)]
struct Model(BTreeMap<Vec<u8>, Vec<u8>>);

impl Model {
    fn apply(&mut self, batch: Batch) -> Batch {
        batch.clone().apply_to(&mut self.0);
        batch
    }

    fn pairs(&self) -> Vec<Pair> {
        self.0.clone().into_iter().collect()
    }

    fn require_all(&self, disk: &Disk, otherwise: &str) -> Result<(), Violation> {
        require(load(disk)? == self.pairs(), otherwise)
    }
}

#[cfg(test)]
mod tests;
