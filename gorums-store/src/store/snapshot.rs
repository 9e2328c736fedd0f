//! Copies the file of a running member. Only `gorums-service` may use this.
//!
//! If the pauses of a cluster's members overlap, their snapshots equal their files after a power cut.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;
use std::{fmt, io};

use gorums_runtime::prost::Message;
use redb::{Database, ReadTransaction, ReadableDatabase, StorageBackend};
use tokio::sync::oneshot;

use super::Store;
use super::error::ReadError;
use super::file::File;
use super::header::Header;
use super::locked_file::{IfMissing, LockedFile};
use super::proto::Label;
use super::shared::SharedStorage;
use crate::BoxError;

/// The time for which a pause holds a member's commits at most.
const MAX_PAUSE_TIME: Duration = Duration::from_secs(1);

/// Waits for the writes in progress, and takes a snapshot of `store`. Later writes, also those of the
/// view record, wait until the pause ends.
///
/// # Errors
///
/// If the member does not serve, or its file cannot be read.
pub async fn pause(store: &Store) -> Result<(Pause, Snapshot), BoxError> {
    let file = &store.0.file;
    let (reply, paused) = oneshot::channel();
    file.writer().pause(PauseRequest {
        storage: file.storage().clone(),
        reply,
    });
    paused.await.map_err(|_| "the member does not serve")?
}

/// A request to the writer thread. Dropping it fails the pause.
#[derive(Debug)]
pub(super) struct PauseRequest {
    storage: SharedStorage,
    reply: oneshot::Sender<Result<(Pause, Snapshot), BoxError>>,
}

impl PauseRequest {
    /// Takes the snapshot, and blocks the writer thread until the pause ends.
    pub(super) fn hold(self, database: &Database) {
        let (resumer, resumption) = mpsc::channel();
        let snapshot = Snapshot::take(database, self.storage);
        let paused = snapshot.map(|snapshot| (Pause(resumer), snapshot));
        drop(self.reply.send(paused));

        // Only this thread writes, so its confirmation proves that the pause has lasted.
        if let Ok(confirmation) = resumption.recv_timeout(MAX_PAUSE_TIME) {
            let _ = confirmation.send(());
        }
    }
}

/// A store that writes nothing for a second, or until this is resumed or dropped.
#[derive(Debug)]
pub struct Pause(mpsc::Sender<oneshot::Sender<()>>);

impl Pause {
    /// Ends the pause. Returns `false` if it had ended by itself.
    pub async fn resume(self) -> bool {
        let (confirmation, confirmed) = oneshot::channel();
        drop(self.0.send(confirmation));
        confirmed.await.is_ok()
    }
}

/// The content of a file during a pause. While it exists, the file reuses no space, and stays open.
pub struct Snapshot {
    /// Keeps redb from overwriting the pages of the tables.
    _pages: ReadTransaction,
    storage: SharedStorage,
    header: Header,
    bytes: u64,
}

impl Snapshot {
    fn take(database: &Database, storage: SharedStorage) -> Result<Self, BoxError> {
        Ok(Self {
            _pages: database.begin_read()?,
            header: Header::read(&storage)?.of_latest_commit(),
            bytes: storage.len()?,
            storage,
        })
    }

    /// Returns the size of the snapshot.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the current size of the member's file. Blocks the thread.
    ///
    /// # Errors
    ///
    /// On an I/O error.
    pub fn file_bytes(&self) -> Result<u64, BoxError> {
        Ok(self.storage.len()?)
    }

    /// Returns up to `max_bytes` from `offset` on. Blocks the thread.
    ///
    /// # Errors
    ///
    /// On an I/O error.
    pub fn read(&self, offset: u64, max_bytes: usize) -> Result<Vec<u8>, BoxError> {
        let len_up_to = |end: u64| end.saturating_sub(offset).min(max_bytes as u64) as usize;
        let mut block = vec![0; len_up_to(self.bytes)];

        // Commits can remove the end of the file, which has no page of the snapshot.
        let mut stored_bytes = block.len();
        while stored_bytes > 0
            && let Err(error) = self.storage.read(offset, &mut block[..stored_bytes])
        {
            let remaining_bytes = len_up_to(self.storage.len()?);
            if remaining_bytes >= stored_bytes {
                return Err(error.into());
            }
            stored_bytes = remaining_bytes;
        }

        let header = self
            .header
            .0
            .iter()
            .skip(offset.try_into().unwrap_or(usize::MAX));
        block
            .iter_mut()
            .zip(header)
            .for_each(|(byte, header)| *byte = *header);
        Ok(block)
    }
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Snapshot")
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}

/// Verifies the copy of a snapshot at `path`, marks it as a part of `backup`, and closes it. Blocks
/// the thread.
///
/// Call it only if the pauses of all members of the backup have overlapped.
///
/// # Errors
///
/// `InvalidData` if the copy is damaged. It has the checksums of the member's file, so this finds
/// the damage of that file too.
pub fn stamp(path: &Path, backup: u64) -> io::Result<()> {
    let unreadable = |error| match error {
        ReadError::Damaged { reason, .. } => io::Error::new(io::ErrorKind::InvalidData, reason),
        ReadError::Other(error) => io::Error::other(error),
    };

    let storage = LockedFile::open(path, IfMissing::Fail).map_err(io::Error::other)?;
    let (file, encoded) = File::verify(path, storage).map_err(unreadable)?;
    let encoded = encoded.ok_or(io::ErrorKind::InvalidData)?;
    let mut label = Label::parse(&encoded, path).map_err(unreadable)?;

    label.backup = backup;
    file.write_label(&label.encode_to_vec())
        .map_err(io::Error::other)
}
