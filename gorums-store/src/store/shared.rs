//! Lets the store read a file that redb has open.

use std::sync::Arc;

use redb::{BackendError, StorageBackend};

/// A handle to a redb backend. Clones share the backend.
#[derive(Clone, Debug)]
pub(super) struct SharedStorage(Arc<dyn StorageBackend>);

impl SharedStorage {
    pub(super) fn new(storage: impl StorageBackend) -> Self {
        Self(Arc::new(storage))
    }
}

impl StorageBackend for SharedStorage {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.0.write(offset, data)
    }
}
