//! The disk id and the view record, which `gorums-members` keeps in the label.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use gorums_runtime::prost::Message;
use tokio::sync::Notify;

use super::Inner;
use super::label::NO_DISK_ID;
use super::proto::Greeting;
use crate::{BoxError, Completion, StoredViews, ViewRecord};

/// The program's use of views in this run. The flags are set under the lock of the label.
#[derive(Debug, Default)]
pub(super) struct Views {
    is_enabled: AtomicBool,
    has_drawn_disk_id: AtomicBool,
    /// The epoch of the member's view, or 0. The label lacks it, because 0.2.0 would not update it.
    epoch: AtomicU64,
    listed: Notify,
}

impl Views {
    /// Returns whether this run has drawn the disk id. No file with that id can then be later.
    pub(super) fn has_drawn_disk_id(&self) -> bool {
        self.has_drawn_disk_id.load(Relaxed)
    }

    pub(super) fn epoch(&self) -> u64 {
        self.epoch.load(Relaxed)
    }

    pub(super) fn set_epoch(&self, epoch: u64) {
        self.epoch.store(epoch, Relaxed);
    }

    /// Returns whether the sender of `greeting` has this member's epoch, or `None` if either has none.
    pub(super) fn shares_epoch(&self, greeting: &Greeting) -> Option<bool> {
        let epoch = self.epoch();
        (epoch != 0 && greeting.epoch != 0).then_some(epoch == greeting.epoch)
    }

    /// Waits until this run has queued a record that lists the disk. Only one task may wait, once.
    pub(super) async fn listed(&self) {
        self.listed.notified().await;
    }
}

impl Inner {
    /// Notes that the program uses views, and gives a new file its disk id. The start of the run
    /// writes that id.
    pub(super) fn enable_views(&self) -> Result<StoredViews, BoxError> {
        let mut label = self.label();
        if self.file.writer().is_started() {
            return Err("the store has been served; open the views before Store::serve".into());
        }

        if label.is_new() {
            let disk_id =
                getrandom::u64().map_err(|error| format!("cannot draw a disk id: {error}"))?;
            label.disk_id = disk_id.max(1);
            label.awaits_witnesses = true;
            self.views.has_drawn_disk_id.store(true, Relaxed);
        }
        self.views.is_enabled.store(true, Relaxed);

        Ok(StoredViews {
            disk_id: label.disk_id,
            record: label.view_record.clone(),
        })
    }

    /// Starts to write `record`. Before the run starts, the write only waits in the queue.
    pub(super) fn save_view_record(&self, record: ViewRecord, completion: Completion) {
        let mut label = self.label();
        let writer = self.file.writer();
        // A sealed writer still writes labels, so the record must not enter the label.
        if writer.is_sealed() || !self.views.is_enabled.load(Relaxed) {
            return;
        }

        label.set_view_record(record);
        writer.commit_label(label.encode_to_vec(), completion);
        if label.has_been_listed {
            self.views.listed.notify_one();
        }
    }

    /// Fits the label to a program with or without views, or returns the reason against the start.
    pub(super) fn settle_views(&self) -> Result<(), &'static str> {
        let mut label = self.label();
        if self.views.is_enabled.load(Relaxed) {
            if self.founds_alone.load(Relaxed) || self.is_declared_new.load(Relaxed) {
                return Err(
                    "a program with views must not call Store::found_alone or Store::declare_new; a new file \
                     needs neither",
                );
            }
            return Ok(());
        }

        if label.has_view_record() {
            return Err(
                "it stores a view of gorums-members, but this program uses no views, so it would serve clients with \
                 an outdated list of members and lose writes; start a program that uses gorums-members",
            );
        }

        // Without its id, the file is new again, and waits for witnesses.
        label.disk_id = NO_DISK_ID;
        Ok(())
    }
}
