//! The in-memory backend.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::{Backend, Batch, Completion, DiskError, Pair, StoredViews, ViewRecord};

#[derive(Debug, Default)]
pub(super) struct Memory {
    pairs: Mutex<BTreeMap<Vec<u8>, Vec<u8>>>,
    /// Seeds the disk id.
    random: RandomState,
    view_record: Mutex<Vec<u8>>,
}

impl Memory {
    fn pairs(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, Vec<u8>>> {
        self.pairs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn view_record(&self) -> MutexGuard<'_, Vec<u8>> {
        let locked = self.view_record.lock();
        locked.unwrap_or_else(PoisonError::into_inner)
    }
}

impl Backend for Memory {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Ok(self.pairs().clone().into_iter().collect())
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        batch.apply_to(&mut self.pairs());
        completion.succeed();
    }

    fn open_views(&self) -> Result<StoredViews, DiskError> {
        Ok(StoredViews {
            disk_id: self.random.hash_one(()).max(1),
            record: self.view_record().clone(),
        })
    }

    fn commit_views(&self, record: ViewRecord, completion: Completion) {
        *self.view_record() = record.bytes;
        completion.succeed();
    }
}

#[cfg(test)]
mod tests {
    use crate::{Batch, Disk};

    #[tokio::test]
    async fn commits_apply_in_call_order() {
        let disk = Disk::in_memory();
        let first = disk.commit(Batch::new().put("a", "1").put("b", "2"));
        let second = disk.commit(Batch::new().put("b", "3").delete("a"));
        second.await.unwrap();
        first.await.unwrap();
        assert_eq!(disk.load().unwrap(), [(b"b".to_vec(), b"3".to_vec())]);
    }
}
