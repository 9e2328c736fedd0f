//! Disks that start with view 1. `init` needs all members at once, so under faults it rarely
//! succeeds before the end of a run.

#[allow(
    dead_code,
    unreachable_pub,
    reason = "generated code, of which only the record is needed"
)]
mod proto {
    include!("../../../generated/members.rs");
}

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use gorums_runtime::System;
use gorums_runtime::prost::Message;
use gorums_store::{Backend, Batch, Completion, Disk, DiskError, Pair, StoredViews, ViewRecord};

use proto::{Entry, Record, View};

/// The simulator's id of each member's first disk.
#[derive(Default)]
pub(super) struct FirstDisks(Mutex<BTreeMap<u32, u64>>);

impl FirstDisks {
    /// Opens the disk of a member. View 1 lists it, unless it has replaced a lost one.
    pub(super) fn open(&self, system: &System, disk: gorums_faults::Disk) -> Disk {
        let id = system.id().get();
        let disk_id = disk.open_views().expect("a readable disk").disk_id;
        if *self.0.lock().unwrap().entry(id).or_insert(disk_id) != disk_id {
            return disk.into();
        }

        let members = system.manager().nodes().map(|node| Entry {
            id: node.id().get(),
            disk_id: node.id().get().into(),
            address: node.address(),
        });
        let view = View {
            epoch: 1,
            number: 1,
            members: members.collect(),
        };
        let record = Record {
            view: Some(view),
            ..Record::default()
        };

        let first = StoredViews {
            disk_id: id.into(),
            record: record.encode_to_vec(),
        };
        Disk::new(Arc::new(FoundedDisk { disk, first }))
    }
}

#[derive(Debug)]
struct FoundedDisk {
    disk: gorums_faults::Disk,
    /// The disk's id, and its record until the member has stored another.
    first: StoredViews,
}

impl Backend for FoundedDisk {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Backend::load(&self.disk)
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        Backend::commit(&self.disk, batch, completion);
    }

    fn ready(&self, completion: Completion) {
        Backend::ready(&self.disk, completion);
    }

    fn open_views(&self) -> Result<StoredViews, DiskError> {
        let mut views = self.first.clone();
        let record = self.disk.open_views()?.record;
        if !record.is_empty() {
            views.record = record;
        }
        Ok(views)
    }

    fn commit_views(&self, record: ViewRecord, completion: Completion) {
        self.disk.commit_views(record, completion);
    }
}
