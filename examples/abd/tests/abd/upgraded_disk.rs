//! A simulated disk that has served without views.
//!
//! `init` needs all founders, but the simulator can keep one of them down from the start. Replicas
//! with these disks serve before `init` too, so a simulation can require their progress.

use std::sync::Arc;

use gorums_store::{Backend, Batch, Completion, Disk, DiskError, Pair, StoredViews, ViewRecord};

#[derive(Debug)]
struct Upgraded(gorums_faults::Disk);

/// Returns `disk` with the disk id 0.
pub(crate) fn upgraded(disk: gorums_faults::Disk) -> Disk {
    Disk::new(Arc::new(Upgraded(disk)))
}

impl Backend for Upgraded {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Backend::load(&self.0)
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        Backend::commit(&self.0, batch, completion);
    }

    fn ready(&self, completion: Completion) {
        Backend::ready(&self.0, completion);
    }

    fn open_views(&self) -> Result<StoredViews, DiskError> {
        let stored = Backend::open_views(&self.0)?;
        Ok(StoredViews {
            disk_id: 0,
            ..stored
        })
    }

    fn commit_views(&self, record: ViewRecord, completion: Completion) {
        Backend::commit_views(&self.0, record, completion);
    }
}
