//! The mark by which a new file remembers that another member has rejected it.
//!
//! Without it, a member whose volume is missing would serve an empty state as soon as a restart
//! reaches no witness. No other file is marked, because a witness on a leftover directory rejects
//! healthy members too, and they must serve again once it has gone.

use std::sync::atomic::Ordering;

use gorums_runtime::prost::Message;
use tokio::time::timeout;

use super::event::emit;
use super::members::GREETING_TIMEOUT;
use super::{Store, StoreError};

impl Store {
    /// Fails with the error that the file is marked with, if any.
    pub(super) fn check_mark(&self) -> Result<(), StoreError> {
        let Some(witness) = self.label().mark() else {
            return Ok(());
        };

        let member = witness.0;
        let path = self.0.path.display();
        // The message has the event's name too, because most subscribers do not print that.
        emit!(
            warn,
            name: "file_rejected_before",
            "file_rejected_before: member {member} rejected {path} in its first run, before any commit had completed. \
             Check this member's directory and volume. Only if both are right, and this member has never served in this \
             cluster, delete the file"
        );
        Err(self.lost(witness))
    }

    /// Marks the file if it is new and `error` reports lost state.
    pub(super) async fn mark_if_new(&self, error: &StoreError) {
        let StoreError::Lost { witness, .. } = error else {
            return;
        };

        let durable = {
            let mut label = self.label();
            let is_new = self.0.is_new.swap(false, Ordering::Relaxed);
            if !is_new {
                return;
            }
            label.rejected_by = witness.0.get();
            self.0.file.writer().set_label(label.encode_to_vec())
        };

        // The program must learn of the lost state even if its disk has stalled.
        let written = timeout(GREETING_TIMEOUT, durable).await;
        if written != Ok(Ok(())) {
            let path = self.0.path.display();
            emit!(
                warn,
                name: "rejection_not_recorded",
                "the disk has failed or is slow, so {path} may not remember that it was rejected; keep this member \
                 stopped, because a restart could serve an empty state"
            );
        }
    }

    /// Lets commits complete, unless a concurrent check has marked the file.
    pub(super) fn release_commits(&self) -> Result<(), StoreError> {
        let label = self.label();
        if let Some(witness) = label.mark() {
            return Err(self.lost(witness));
        }

        self.0.is_new.store(false, Ordering::Relaxed);
        self.0.file.writer().release();
        Ok(())
    }
}
