//! Speeds up the verification of an aged file, whose pages redb reads one by one in random order.

use std::sync::atomic::{AtomicU32, Ordering};

use redb::{BackendError, StorageBackend};

const CHUNK_BYTES: u64 = 1024 * 1024;

/// The small reads after which a chunk is loaded whole. Loading all chunks would be slow for a
/// large file that is mostly free.
const READS_BEFORE_LOAD: u32 = 4;

const MAX_SMALL_READ_BYTES: usize = 32 * 1024;

/// A redb backend that loads each much-used chunk of a file into the system's cache, once.
#[derive(Debug)]
pub(super) struct ReadAhead<S> {
    storage: S,
    /// The number of small reads in each whole chunk that the file had when it was opened.
    reads: Vec<AtomicU32>,
}

impl<S: StorageBackend> ReadAhead<S> {
    pub(super) fn new(storage: S) -> Result<Self, BackendError> {
        let chunks = storage.len()? / CHUNK_BYTES;
        Ok(Self {
            storage,
            reads: (0..chunks).map(|_| AtomicU32::new(0)).collect(),
        })
    }
}

impl<S: StorageBackend> StorageBackend for ReadAhead<S> {
    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let chunk = offset / CHUNK_BYTES;
        if out.len() <= MAX_SMALL_READ_BYTES
            && let Some(reads) = self.reads.get(chunk as usize)
        {
            let earlier_reads = reads.fetch_add(1, Ordering::Relaxed);
            if earlier_reads == READS_BEFORE_LOAD {
                let mut whole = vec![0; CHUNK_BYTES as usize];
                // An error in a page that redb needs recurs when it reads that page.
                let _ = self.storage.read(chunk * CHUNK_BYTES, &mut whole);
            }
        }

        self.storage.read(offset, out)
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.storage.len()
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.storage.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.storage.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.storage.write(offset, data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::test_disk::TestDisk;

    #[test]
    fn only_a_much_used_chunk_is_loaded_and_only_once() {
        let disk = TestDisk::default();
        disk.set_len(3 * CHUNK_BYTES).unwrap();
        let storage = ReadAhead::new(disk.clone()).unwrap();
        for offset in (0..99).chain([2 * CHUNK_BYTES]) {
            storage.read(offset, &mut [0]).unwrap();
        }
        assert_eq!(disk.read_bytes(), CHUNK_BYTES + 100);
    }
}
