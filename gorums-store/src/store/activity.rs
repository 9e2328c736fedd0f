//! Tracks the operations below redb, to tell the disk's time from redb's computing.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use redb::{BackendError, StorageBackend};

/// A shared count of the disk operations in progress on one file.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskActivity(Arc<AtomicUsize>);

impl DiskActivity {
    pub(super) fn track<S>(&self, storage: S) -> Tracked<S> {
        Tracked {
            storage,
            activity: self.clone(),
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.0.load(Relaxed) > 0
    }

    pub(super) fn count<T>(&self, operation: impl FnOnce() -> T) -> T {
        self.0.fetch_add(1, Relaxed);
        let result = operation();
        self.0.fetch_sub(1, Relaxed);
        result
    }
}

/// A redb backend that counts the operations of another in a [`DiskActivity`].
#[derive(Debug)]
pub(super) struct Tracked<S> {
    storage: S,
    activity: DiskActivity,
}

impl<S: StorageBackend> StorageBackend for Tracked<S> {
    fn len(&self) -> Result<u64, BackendError> {
        self.activity.count(|| self.storage.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.activity.count(|| self.storage.read(offset, out))
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.activity.count(|| self.storage.set_len(len))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.activity.count(|| self.storage.sync_data())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.activity.count(|| self.storage.write(offset, data))
    }
}
