//! The interface between a replica and its storage.

mod memory;
mod prefixed;
mod views;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::sync::oneshot;

use crate::BoxError;
pub use views::{StoredViews, ViewRecord};

/// A key and its value.
pub type Pair = (Vec<u8>, Vec<u8>);

/// A durable key-value table. Clones share the table.
#[derive(Clone, Debug)]
pub struct Disk {
    backend: Arc<dyn Backend>,
}

impl Disk {
    /// Creates a disk that keeps its table in `backend`.
    pub fn new(backend: Arc<dyn Backend>) -> Self {
        Self { backend }
    }

    /// Creates an empty table in memory. Its commits complete immediately.
    pub fn in_memory() -> Self {
        Self::new(Arc::new(memory::Memory::default()))
    }

    /// Returns all durable pairs, sorted by key. This blocks the thread, so call it at startup.
    ///
    /// # Errors
    ///
    /// Fails if the backend cannot be read.
    pub fn load(&self) -> Result<Vec<Pair>, DiskError> {
        self.backend.load()
    }

    /// Waits until all earlier commits are durable, and the loaded state has passed the check for
    /// [lost state](crate#lost-state). The future fails if an earlier commit fails.
    ///
    /// Await this before a reply that does not wait for a commit. Call it after you have read the
    /// state for the reply: it does not wait for later commits.
    pub fn ready(&self) -> Durable {
        let (completion, durable) = Completion::new();
        self.backend.ready(completion);
        durable
    }

    /// Starts to write a batch atomically. The returned future completes when the batch is durable.
    ///
    /// Batches become durable in the order of the calls, whether or not their futures are polled.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the batch is still written.
    pub fn commit(&self, batch: Batch) -> Durable {
        let (completion, durable) = Completion::new();
        self.backend.commit(batch, completion);
        durable
    }

    /// Returns the part of the table whose keys start with `prefix`, without that prefix. Only
    /// `gorums-members` may use this.
    #[doc(hidden)]
    pub fn under_prefix(&self, prefix: Vec<u8>) -> Self {
        let whole = Arc::clone(&self.backend);
        Self::new(Arc::new(prefixed::Prefixed { prefix, whole }))
    }

    /// Calls [`Backend::open_views`]. Only `gorums-members` may use this.
    #[doc(hidden)]
    pub fn open_views(&self) -> Result<StoredViews, DiskError> {
        self.backend.open_views()
    }

    /// Calls [`Backend::commit_views`]. Only `gorums-members` may use this.
    #[doc(hidden)]
    pub fn commit_views(&self, record: ViewRecord) -> Durable {
        let (completion, durable) = Completion::new();
        self.backend.commit_views(record, completion);
        durable
    }

    /// Calls [`Backend::set_epoch`]. Only `gorums-members` may use this.
    #[doc(hidden)]
    pub fn set_epoch(&self, epoch: u64) {
        self.backend.set_epoch(epoch);
    }
}

/// The storage behind a [`Disk`]. Test an implementation with [`conformance`](crate::conformance).
pub trait Backend: Debug + Send + Sync {
    /// Returns all durable pairs, sorted by key.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be read.
    fn load(&self) -> Result<Vec<Pair>, DiskError>;

    /// Queues `batch` without blocking, and calls [`Completion::succeed`] once it is durable.
    ///
    /// Batches must be written atomically and in order. After one has failed, all later ones must
    /// fail.
    fn commit(&self, batch: Batch, completion: Completion);

    /// Calls [`Completion::succeed`] once all earlier batches are durable and the replica may serve
    /// the loaded state. Drops `completion` if an earlier batch fails.
    ///
    /// The default commits an empty batch. Override it if that costs an `fsync`.
    fn ready(&self, completion: Completion) {
        self.commit(Batch::new(), completion);
    }

    /// Returns the disk's id and its latest durable [`ViewRecord`]. `gorums-members` calls this
    /// once, at startup. The id must be durable before the replica serves.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be read. The default always fails.
    fn open_views(&self) -> Result<StoredViews, DiskError> {
        let cause = "its backend stores no views; implement Backend::open_views and commit_views";
        Err(DiskError::Read(cause.into()))
    }

    /// Queues `record` without blocking, and calls [`Completion::succeed`] once it has durably
    /// replaced the previous one.
    ///
    /// Records must be written in order, and fail together with batches. Unlike a batch, a record
    /// must complete even while the replica may not serve the loaded state. The default fails.
    fn commit_views(&self, _record: ViewRecord, _completion: Completion) {}

    /// Notes the epoch of the member's view, for the check for lost state of `Store`.
    #[doc(hidden)]
    fn set_epoch(&self, _epoch: u64) {}
}

/// A list of changes that become durable together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    pub(crate) changes: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Batch {
    /// Creates an empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the value of a key.
    #[must_use]
    pub fn put(mut self, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> Self {
        self.changes.push((key.into(), Some(value.into())));
        self
    }

    /// Removes a key, if it exists.
    #[must_use]
    pub fn delete(mut self, key: impl Into<Vec<u8>>) -> Self {
        self.changes.push((key.into(), None));
        self
    }

    pub(crate) fn apply_to(self, table: &mut BTreeMap<Vec<u8>, Vec<u8>>) {
        for (key, value) in self {
            match value {
                Some(value) => table.insert(key, value),
                None => table.remove(&key),
            };
        }
    }
}

/// Yields the changes in order: each key with its new value, or with `None` if it is removed.
impl IntoIterator for Batch {
    type Item = (Vec<u8>, Option<Vec<u8>>);
    type IntoIter = std::vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        self.changes.into_iter()
    }
}

/// A [`Backend`]'s handle for completing a [`Durable`]. Dropping it reports [`DiskFailed`].
#[derive(Debug)]
pub struct Completion(oneshot::Sender<()>);

impl Completion {
    pub(crate) fn new() -> (Self, Durable) {
        let (sender, receiver) = oneshot::channel();
        (Self(sender), Durable(receiver))
    }

    /// Reports success.
    pub fn succeed(self) {
        // The caller may have dropped the future.
        let _ = self.0.send(());
    }
}

/// The future returned by [`Disk::commit`] and [`Disk::ready`].
#[derive(Debug)]
#[must_use = "a batch may be lost until it is durable"]
pub struct Durable(oneshot::Receiver<()>);

impl Future for Durable {
    type Output = Result<(), DiskFailed>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(cx).map_err(|_| DiskFailed)
    }
}

/// The error returned by [`Disk::load`].
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// The backend cannot be read.
    #[error("cannot read the disk: {0}")]
    Read(BoxError),
}

/// The error of a commit: a write failed or timed out, or the simulator crashed the replica.
///
/// The batch may or may not be on the disk. All later commits fail too, because only a restart can
/// tell which.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the disk has failed or a write has timed out; restart the replica")]
pub struct DiskFailed;
