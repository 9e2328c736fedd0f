//! Speeds up the verification of an aged file, whose pages redb reads one by one in random order.
//! Also rejects reads past the end of the file.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{PoisonError, RwLock};

use redb::StorageBackend;

const CHUNK_BYTES: u64 = 1024 * 1024;

/// The small reads after which a chunk is loaded whole. Loading all chunks would be slow for a
/// large file that is mostly free.
const READS_BEFORE_LOAD: u32 = 4;

const MAX_SMALL_READ_BYTES: usize = 32 * 1024;

/// A redb backend that loads each much-used chunk of a file into the system's cache, once.
#[derive(Debug)]
pub(super) struct ReadAhead<S> {
    storage: S,
    /// The file's length. Each read holds the lock, because a commit on another thread can shrink
    /// the file.
    len: RwLock<u64>,
    /// The number of small reads in each whole chunk that the file had when it was opened.
    reads: Vec<AtomicU32>,
}

impl<S: StorageBackend> ReadAhead<S> {
    pub(super) fn new(storage: S) -> io::Result<Self> {
        let len = storage.len()?;
        let chunks = len / CHUNK_BYTES;
        Ok(Self {
            storage,
            len: RwLock::new(len),
            reads: (0..chunks).map(|_| AtomicU32::new(0)).collect(),
        })
    }

    /// Reads from the storage, unless the range passes the end of the file. On Windows, redb 2.6
    /// would repeat such a read for ever. The range may be a chunk that a commit has removed, or
    /// come from a damaged page number.
    fn read_within_file(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let file_len = self.len.read().unwrap_or_else(PoisonError::into_inner);
        if offset.saturating_add(len as u64) > *file_len {
            let text = format!("{len} bytes at offset {offset} pass the end of the file");
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
        }

        self.storage.read(offset, len)
    }
}

impl<S: StorageBackend> StorageBackend for ReadAhead<S> {
    fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let chunk = offset / CHUNK_BYTES;
        if len <= MAX_SMALL_READ_BYTES
            && let Some(reads) = self.reads.get(chunk as usize)
        {
            let earlier_reads = reads.fetch_add(1, Ordering::Relaxed);
            if earlier_reads == READS_BEFORE_LOAD {
                // An error in a page that redb needs recurs when it reads that page.
                let _ = self.read_within_file(chunk * CHUNK_BYTES, CHUNK_BYTES as usize);
            }
        }

        self.read_within_file(offset, len)
    }

    fn len(&self) -> io::Result<u64> {
        self.storage.len()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut file_len = self.len.write().unwrap_or_else(PoisonError::into_inner);
        self.storage.set_len(len)?;
        *file_len = len;
        Ok(())
    }

    fn sync_data(&self, eventual: bool) -> io::Result<()> {
        self.storage.sync_data(eventual)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.storage.write(offset, data)
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::UnexpectedEof;
    use std::thread;

    use super::*;
    use crate::store::test_disk::TestDisk;

    #[test]
    fn only_a_much_used_chunk_is_loaded_and_only_once() {
        let disk = TestDisk::default();
        disk.set_len(3 * CHUNK_BYTES).unwrap();
        let storage = ReadAhead::new(disk.clone()).unwrap();
        for offset in (0..99).chain([2 * CHUNK_BYTES]) {
            storage.read(offset, 1).unwrap();
        }
        assert_eq!(disk.read_bytes(), CHUNK_BYTES + 100);
    }

    #[test]
    fn no_read_passes_the_end_of_a_file_that_shrinks_and_grows() {
        let disk = TestDisk::default();
        disk.set_len(2 * CHUNK_BYTES).unwrap();
        let storage = ReadAhead::new(disk.clone()).unwrap();

        for len in [CHUNK_BYTES + 1, 3 * CHUNK_BYTES] {
            storage.set_len(len).unwrap();
            let read_before = disk.read_bytes();

            // These reads would load the second chunk, of which only one byte is left.
            for _ in 0..10 {
                storage.read(len - 1, 1).unwrap();
            }
            for (offset, bytes) in [(len - 1, 2), (len, 1), (u64::MAX, 1), (0, usize::MAX)] {
                let error = storage.read(offset, bytes).unwrap_err();
                assert_eq!(error.kind(), UnexpectedEof);
            }
            assert_eq!(disk.read_bytes() - read_before, 10);
        }
    }

    #[test]
    fn no_read_passes_the_end_while_another_thread_shrinks_the_file() {
        let storage = ReadAhead::new(TestDisk::default()).unwrap();
        thread::scope(|scope| {
            let resizer = scope.spawn(|| {
                for len in [1, 0].repeat(10_000) {
                    storage.set_len(len).unwrap();
                }
            });

            while !resizer.is_finished() {
                // The disk itself reports a read past its end as `InvalidInput`.
                if let Err(error) = storage.read(0, 1) {
                    assert_eq!(error.kind(), UnexpectedEof);
                }
            }
        });
    }
}
