//! A file that no other process can use at the same time.

use std::fs::{self, OpenOptions, TryLockError};
use std::path::Path;

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

use crate::BoxError;

/// The action of [`LockedFile::open`] if the file does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfMissing {
    Create,
    Fail,
}

/// A redb backend for a file with an exclusive lock.
///
/// redb 5 would lock ranges of bytes, which do not exclude the `flock` of 0.2.0. So this type takes
/// the same lock as that release, and offers redb none.
#[derive(Debug)]
pub(super) struct LockedFile {
    backend: FileBackend,
    /// A second handle to the backend's file, for releasing the lock.
    handle: fs::File,
}

impl LockedFile {
    /// Opens and locks a file. On Linux, the first reads come from the disk.
    pub(super) fn open(path: &Path, if_missing: IfMissing) -> Result<Self, BoxError> {
        let mut options = OpenOptions::new();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);

        let handle = options
            .read(true)
            .write(true)
            .create(if_missing == IfMissing::Create)
            .truncate(false)
            .open(path)?;
        let backend = FileBackend::new(handle.try_clone()?);

        let file = match handle.try_lock() {
            Ok(()) => Self { backend, handle },
            Err(TryLockError::WouldBlock) => {
                return Err("it is already open; stop the process that uses it".into());
            }
            Err(TryLockError::Error(error)) => return Err(error.into()),
        };

        #[cfg(target_os = "linux")]
        drop_cached_pages(path)?;
        Ok(file)
    }
}

impl Drop for LockedFile {
    fn drop(&mut self) {
        // Closing is not enough: a child process that another thread is starting shares the lock
        // until it runs its program.
        let _ = self.handle.unlock();
    }
}

impl StorageBackend for LockedFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.backend.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.backend.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.backend.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.backend.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.backend.write(offset, data)
    }
}

/// Drops a file's pages from the cache. After a failed sync, Linux keeps pages that never reached
/// the disk and marks them clean. They would pass verification, and later commits would depend on
/// them.
#[cfg(target_os = "linux")]
fn drop_cached_pages(path: &Path) -> std::io::Result<()> {
    use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};

    let file = fs::File::open(path)?;
    // The kernel does not drop dirty pages.
    file.sync_data()?;

    // A sandbox may deny this call, and the member must still start there.
    let _ = posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_excludes_0_2_0_in_both_directions() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("1.redb");
        let file = LockedFile::open(&path, IfMissing::Create).unwrap();
        let error = redb2::Database::create(&path).unwrap_err();
        assert!(error.to_string().contains("already open"), "{error}");

        drop(file);
        let _old = redb2::Database::create(&path).unwrap();
        let error = LockedFile::open(&path, IfMissing::Fail).unwrap_err();
        assert!(error.to_string().contains("already open"), "{error}");
    }

    #[test]
    fn lock_ends_while_a_copy_of_its_handle_is_open() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("1.redb");
        let file = LockedFile::open(&path, IfMissing::Create).unwrap();
        let _inherited = file.handle.try_clone().unwrap();

        drop(file);
        LockedFile::open(&path, IfMissing::Fail).unwrap();
    }
}
