//! Distinguishes a damaged file from an I/O error.
//!
//! redb's errors do not: it reports some damage as an I/O error, and may panic on other damage. So
//! the errors of the operating system are recorded below redb, and a failure counts as damage only if
//! there was none.

use std::io;
use std::io::ErrorKind::{InvalidInput, UnexpectedEof};
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use redb::{BackendError, StorageBackend};

use super::error::{ReadError, StoreError};
use crate::BoxError;

/// Runs `open` on `storage`, and classifies a failure as [`StoreError::Open`] or
/// [`ReadError::Damaged`].
pub(super) fn classify<S: StorageBackend, T>(
    path: &Path,
    storage: S,
    open: impl FnOnce(ErrorRecorder<S>) -> Result<T, BoxError>,
) -> Result<T, ReadError> {
    let first_error = Arc::new(OnceLock::new());
    let storage = ErrorRecorder {
        storage,
        first_error: Arc::clone(&first_error),
    };

    let result = panic::catch_unwind(AssertUnwindSafe(|| open(storage)));
    let result = result.unwrap_or_else(|_| Err("its structure is inconsistent".into()));

    match first_error.get() {
        Some(error) => Err(StoreError::open(path, copy(error)).into()),
        None => result.map_err(|error| ReadError::damaged(path, error.to_string())),
    }
}

/// A redb backend that records the first I/O error of another.
#[derive(Debug)]
pub(super) struct ErrorRecorder<S> {
    storage: S,
    first_error: Arc<OnceLock<io::Error>>,
}

impl<S> ErrorRecorder<S> {
    fn record<T>(&self, result: Result<T, BackendError>) -> Result<T, BackendError> {
        if let Err(BackendError::Io(error)) = &result {
            let _ = self.first_error.set(copy(error));
        }
        result
    }
}

impl<S: StorageBackend> StorageBackend for ErrorRecorder<S> {
    fn len(&self) -> Result<u64, BackendError> {
        self.record(self.storage.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        match self.storage.read(offset, out) {
            // The file is truncated, or contains a wrong offset. redb's in-memory backend reports
            // that as invalid input.
            Err(BackendError::Io(error))
                if matches!(error.kind(), UnexpectedEof | InvalidInput) =>
            {
                Err(io::Error::new(UnexpectedEof, "the file is truncated").into())
            }
            result => self.record(result),
        }
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.record(self.storage.set_len(len))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.record(self.storage.sync_data())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.record(self.storage.write(offset, data))
    }
}

fn copy(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}
