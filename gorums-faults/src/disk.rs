//! A simulated disk.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Formatter};
use std::mem;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use fastrand::Rng;
use gorums_store::StoredViews;
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;

use crate::sync::lock;

/// The max commit time of a fast disk.
const FAST_COMMIT_TIME: Duration = Duration::from_millis(2);

/// Separates the generator of a disk's ids from the generator of its timing.
const DISK_ID_SALT: u64 = 0x6469_736b_2069_6473;

/// A key and its new value, or `None` to remove the key.
pub(crate) type Change = (Vec<u8>, Option<Vec<u8>>);

/// The data of a commit.
#[derive(Clone, Debug)]
pub(crate) enum Payload {
    Batch(Arc<[Change]>),
    /// The bytes of a [`gorums_store::ViewRecord`].
    ViewRecord(Arc<[u8]>),
}

/// A step in the life of a commit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum DiskEvent {
    Started,
    Written,
    Lost,
}

type DiskEvents = Vec<(DiskEvent, Payload)>;

/// Draws the speed of a disk. Most are fast, so that most runs complete many operations.
pub(crate) fn draw_max_commit_time(rng: &mut Rng) -> Duration {
    match rng.u8(..10) {
        0 => 25 * FAST_COMMIT_TIME,
        1..4 => 5 * FAST_COMMIT_TIME,
        _ => FAST_COMMIT_TIME,
    }
}

fn draw_empty_views(disk_ids: &mut Rng) -> StoredViews {
    StoredViews {
        disk_id: disk_ids.u64(1..),
        record: Vec::new(),
    }
}

/// The disk of a simulated machine: a key-value table that outlives the replica. Clones refer to
/// the same disk.
///
/// Commits take a random time. A [`crash`](Self::crash) keeps a random prefix of the pending
/// commits.
///
/// As a [`gorums_store::Backend`], the disk also has an id and a record for views, both outside the
/// table. The id is never 0, and changes only when the disk is [lost](Self::lose).
#[derive(Clone, Debug)]
pub struct SimulatedDisk {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    rng: Rng,
    max_commit_time: Duration,
    is_stalled: bool,
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
    views: StoredViews,
    /// Separate from `rng`, so that ids do not change the timing of a seed.
    disk_ids: Rng,
    /// The number of crashes. A [`Disk`] from an earlier generation cannot commit.
    generation: u64,
    pending: VecDeque<Commit>,
    writer: Option<(AbortHandle, Arc<Notify>)>,
    /// `None` unless a simulation observes the disk.
    events: Option<DiskEvents>,
}

struct Commit {
    payload: Payload,
    /// The callbacks of the commit, and of the later calls that wait for it.
    written: Vec<Box<dyn FnOnce() + Send>>,
}

impl SimulatedDisk {
    /// Creates an empty disk. `seed` determines its ids, how long commits take, and which of them
    /// survive a crash.
    pub fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut disk_ids = Rng::with_seed(seed ^ DISK_ID_SALT);
        let state = State {
            max_commit_time: draw_max_commit_time(&mut rng),
            rng,
            is_stalled: false,
            pairs: BTreeMap::new(),
            views: draw_empty_views(&mut disk_ids),
            disk_ids,
            generation: 0,
            pending: VecDeque::new(),
            writer: None,
            events: None,
        };
        Self {
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Opens the disk for a new process. If it is already open, the previous process
    /// [crashes](Self::crash).
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    pub fn open(&self) -> Disk {
        self.crash();

        let mut state = self.state();
        let wake = Arc::new(Notify::new());
        let writer = tokio::spawn(self.clone().write(state.generation, Arc::clone(&wake)));
        state.writer = Some((writer.abort_handle(), wake));

        Disk {
            disk: self.clone(),
            generation: state.generation,
        }
    }

    /// Simulates a crash of the process that has the disk open. Its pending commits fail, even
    /// those that reach the disk, and so do its later commits.
    pub fn crash(&self) {
        let mut state = self.state();
        let Some((writer, _)) = state.writer.take() else {
            return;
        };
        state.generation += 1;

        let pending = mem::take(&mut state.pending);
        // Losing everything is the case that reveals the most bugs.
        let survivors = if state.rng.bool() {
            0
        } else {
            state.rng.usize(..=pending.len())
        };
        for commit in pending.range(..survivors) {
            state.apply(commit);
        }
        for commit in pending.range(survivors..) {
            state.record(DiskEvent::Lost, commit);
        }

        // The callbacks must be dropped without the lock.
        drop(state);
        writer.abort();
    }

    /// Simulates a [crash](Self::crash), and replaces the disk by an empty one. The new disk has
    /// another id, and no record for views.
    pub fn lose(&self) {
        self.crash();

        let mut state = self.state();
        state.pairs.clear();
        state.views = draw_empty_views(&mut state.disk_ids);
    }

    /// Creates a disk that records its events for [`take_events`](Self::take_events).
    pub(crate) fn observed(seed: u64, max_commit_time: Duration) -> Self {
        let disk = Self::new(seed);
        disk.state().max_commit_time = max_commit_time;
        disk.state().events = Some(Vec::new());
        disk
    }

    pub(crate) fn take_events(&self) -> DiskEvents {
        match &mut self.state().events {
            Some(events) => mem::take(events),
            None => Vec::new(),
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state().writer.is_some()
    }

    pub(crate) fn is_writing(&self) -> bool {
        let state = self.state();
        !state.is_stalled && !state.pending.is_empty()
    }

    pub(crate) fn has_pending(&self) -> bool {
        !self.state().pending.is_empty()
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.state().is_stalled
    }

    pub(crate) fn set_stalled(&self, is_stalled: bool) {
        let mut state = self.state();
        state.is_stalled = is_stalled;
        state.wake_writer();
    }

    pub(crate) fn speed_up(&self) {
        self.state().max_commit_time = FAST_COMMIT_TIME;
    }

    /// Writes pending commits in batches, as a database with group commit does.
    async fn write(self, generation: u64, wake: Arc<Notify>) {
        loop {
            while !self.is_writing() {
                wake.notified().await;
            }

            let batch_len = self.state().pending.len();
            let time = self.state().draw_commit_time();
            tokio::time::sleep(time).await;

            for _ in 0..batch_len {
                let Some(commit) = self.state().write_next(generation) else {
                    break;
                };
                for written in commit.written {
                    written();
                }
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

impl State {
    fn draw_commit_time(&mut self) -> Duration {
        self.max_commit_time
            .mul_f64(self.rng.f64().powi(3))
            .max(Duration::from_nanos(1))
    }

    fn write_next(&mut self, generation: u64) -> Option<Commit> {
        if self.is_stalled || self.generation != generation {
            return None;
        }

        let commit = self.pending.pop_front()?;
        self.apply(&commit);
        Some(commit)
    }

    fn apply(&mut self, commit: &Commit) {
        match &commit.payload {
            Payload::Batch(changes) => self.apply_batch(changes),
            Payload::ViewRecord(bytes) => self.views.record = bytes.to_vec(),
        }
        self.record(DiskEvent::Written, commit);
    }

    fn apply_batch(&mut self, changes: &[Change]) {
        for (key, value) in changes {
            match value {
                Some(value) => self.pairs.insert(key.clone(), value.clone()),
                None => self.pairs.remove(key),
            };
        }
    }

    fn record(&mut self, event: DiskEvent, commit: &Commit) {
        if let Some(events) = &mut self.events {
            events.push((event, commit.payload.clone()));
        }
    }

    fn wake_writer(&self) {
        if let Some((_, wake)) = &self.writer {
            wake.notify_one();
        }
    }
}

/// A process's handle to its [`SimulatedDisk`].
///
/// ```
/// use gorums_faults::{Disk, DiskFailed};
///
/// async fn increment(counter: &mut u64, disk: &Disk) -> Result<u64, DiskFailed> {
///     *counter += 1;
///     disk.commit([("counter", Some(counter.to_le_bytes()))]).await?;
///     Ok(*counter)
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Disk {
    disk: SimulatedDisk,
    generation: u64,
}

impl Disk {
    /// Returns all durable keys and values.
    pub fn load(&self) -> BTreeMap<Vec<u8>, Vec<u8>> {
        self.disk.state().pairs.clone()
    }

    /// Starts an atomic write of several keys; `None` removes a key. The returned future completes
    /// when the changes are durable.
    ///
    /// Commits reach the disk in the order of the calls, whether or not their futures are polled.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the changes are still written.
    pub fn commit<K: Into<Vec<u8>>, V: Into<Vec<u8>>>(
        &self,
        changes: impl IntoIterator<Item = (K, Option<V>)>,
    ) -> Durable {
        let (done, waiting) = oneshot::channel();
        self.commit_then(changes, move || {
            // The caller may have dropped the future.
            let _ = done.send(());
        });
        Durable { waiting }
    }

    /// Like [`commit`](Self::commit), but with a callback. Calls `written` when the changes are
    /// durable, or drops it if the commit fails.
    pub fn commit_then<K: Into<Vec<u8>>, V: Into<Vec<u8>>>(
        &self,
        changes: impl IntoIterator<Item = (K, Option<V>)>,
        written: impl FnOnce() + Send + 'static,
    ) {
        let changes = changes
            .into_iter()
            .map(|(key, value)| (key.into(), value.map(Into::into)));
        self.enqueue(Payload::Batch(changes.collect()), written);
    }

    /// Returns the disk's id and its durable record.
    pub(crate) fn views(&self) -> StoredViews {
        self.disk.state().views.clone()
    }

    /// Queues a commit. Calls `written` when it is durable, or drops it if the commit fails.
    pub(crate) fn enqueue(&self, payload: Payload, written: impl FnOnce() + Send + 'static) {
        let commit = Commit {
            payload,
            written: vec![Box::new(written)],
        };

        let mut state = self.disk.state();
        if state.generation == self.generation {
            state.record(DiskEvent::Started, &commit);
            state.pending.push_back(commit);
            state.wake_writer();
        } else {
            state.record(DiskEvent::Lost, &commit);
        }
    }

    /// Calls `ready` when all earlier commits are durable, or drops it if the disk fails first.
    ///
    /// Unlike an empty commit, this takes no time of its own and draws no random number.
    pub(crate) fn ready_then(&self, ready: impl FnOnce() + Send + 'static) {
        let mut state = self.disk.state();
        if state.generation != self.generation {
            return;
        }

        if let Some(last) = state.pending.back_mut() {
            last.written.push(Box::new(ready));
        } else {
            drop(state);
            ready();
        }
    }
}

/// A future that completes when a commit is durable, returned by [`Disk::commit`].
#[derive(Debug)]
#[must_use = "changes may be lost until this is ready"]
pub struct Durable {
    waiting: oneshot::Receiver<()>,
}

impl Future for Durable {
    type Output = Result<(), DiskFailed>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let done = ready!(Pin::new(&mut self.waiting).poll(cx));
        Poll::Ready(done.map_err(|_| DiskFailed))
    }
}

/// The error of a commit after a crash or a [disk error](crate::Simulation::disk_errors). The
/// changes may or may not be on the disk, and all later commits of this process fail too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("commit failed: the disk has an error or the process has crashed")]
pub struct DiskFailed;

impl fmt::Debug for Commit {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Commit").field(&self.payload).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(disk: &Disk, key: &str) -> Option<u8> {
        disk.load().get(key.as_bytes()).map(|value| value[0])
    }

    #[tokio::test(start_paused = true)]
    async fn durable_commits_survive_a_crash() {
        let machine = SimulatedDisk::new(1);
        let disk = machine.open();
        let written = disk.commit([("a", Some([1])), ("b", Some([1]))]);
        written.await.expect("commit");
        let changed = disk.commit([("a", Some([2])), ("b", None)]);
        changed.await.expect("commit");

        machine.crash();
        let disk = machine.open();
        assert_eq!(value(&disk, "a"), Some(2));
        assert_eq!(value(&disk, "b"), None);
    }

    #[tokio::test(start_paused = true)]
    async fn crash_fails_pending_commits_and_keeps_a_prefix() {
        let mut kept = [false; 4];
        for seed in 0..100 {
            let machine = SimulatedDisk::new(seed);
            let disk = machine.open();
            let commits = [1, 2, 3].map(|n| disk.commit([(n.to_string(), Some([n]))]));
            machine.crash();
            for commit in commits {
                assert_eq!(commit.await, Err(DiskFailed));
            }

            let disk = machine.open();
            let there = ["1", "2", "3"].map(|key| value(&disk, key).is_some());
            assert!(there.is_sorted_by(|earlier, later| earlier >= later));
            kept[there.iter().filter(|is_there| **is_there).count()] = true;
        }
        assert_eq!(kept, [true; 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn crashed_process_cannot_commit() {
        let machine = SimulatedDisk::new(1);
        let before = machine.open();
        let after = machine.open();
        let late = before.commit([("a", Some([1]))]);
        assert_eq!(late.await, Err(DiskFailed));
        assert_eq!(value(&after, "a"), None);
    }
}
