//! Lets redb open a file without changing it.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use redb::{BackendError, StorageBackend};

/// A redb backend that reads another, and keeps its own few writes in memory.
#[derive(Debug)]
pub(super) struct Overlay<S> {
    base: S,
    changes: Mutex<Changes>,
}

#[derive(Debug)]
struct Changes {
    len: u64,
    /// The bytes of the base that no truncation has removed.
    base_len: u64,
    /// The offset and the data of each write, the oldest first.
    writes: Vec<(u64, Vec<u8>)>,
}

impl<S: StorageBackend> Overlay<S> {
    pub(super) fn new(base: S) -> Result<Self, BackendError> {
        let len = base.len()?;
        let changes = Mutex::new(Changes {
            len,
            base_len: len,
            writes: Vec::new(),
        });
        Ok(Self { base, changes })
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: StorageBackend> StorageBackend for Overlay<S> {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.changes().len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let changes = self.changes();
        let end = offset.saturating_add(out.len() as u64);
        if end > changes.len {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }

        let stored_bytes = changes.base_len.clamp(offset, end) - offset;
        let (stored, added) = out.split_at_mut(stored_bytes as usize);
        if !stored.is_empty() {
            self.base.read(offset, stored)?;
        }
        added.fill(0);

        for (start, data) in &changes.writes {
            let from = offset.max(*start);
            let to = end.min(start + data.len() as u64);
            if from < to {
                let part = &data[(from - start) as usize..(to - start) as usize];
                out[(from - offset) as usize..][..part.len()].copy_from_slice(part);
            }
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut changes = self.changes();
        changes.len = len;
        changes.base_len = changes.base_len.min(len);
        for (start, data) in &mut changes.writes {
            data.truncate(len.saturating_sub(*start) as usize);
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.changes().writes.push((offset, data.to_vec()));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::store::shared::SharedStorage;

    fn content(storage: &impl StorageBackend) -> Vec<u8> {
        let mut bytes = vec![0; storage.len().unwrap() as usize];
        storage.read(0, &mut bytes).unwrap();
        bytes
    }

    #[test]
    fn overlay_behaves_like_a_copy_and_keeps_its_base() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut copy: Vec<u8> = (1..=64).collect();
        let base = SharedStorage::new(InMemoryBackend::new());
        base.set_len(64).unwrap();
        base.write(0, &copy).unwrap();
        let overlay = Overlay::new(base.clone()).unwrap();

        for step in 0..1000 {
            let start = rng.usize(..=copy.len());
            let end = rng.usize(start..=copy.len());
            let mut part = vec![0xff; end - start];
            overlay.read(start as u64, &mut part).unwrap();
            assert_eq!(part, copy[start..end], "step {step}");

            if rng.u8(..10) == 0 {
                copy.resize(rng.usize(32..96), 0);
                overlay.set_len(copy.len() as u64).unwrap();
            } else if rng.u8(..10) == 0 {
                rng.fill(&mut copy[start..end]);
                overlay.write(start as u64, &copy[start..end]).unwrap();
            }
        }
        assert_eq!(content(&overlay), copy);
        assert_eq!(content(&base), Vec::from_iter(1..=64));
    }
}
