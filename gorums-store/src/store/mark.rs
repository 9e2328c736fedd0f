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
            "file_rejected_before: member {member} rejected {path} while it was new, before any commit had completed. \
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
                "rejection_not_recorded: the disk has failed or is slow, so {path} may not remember that it was \
                 rejected; keep this member stopped, because a restart could serve an empty state"
            );
        }
    }

    /// Lets commits complete, unless a concurrent check has marked the file. The file is then no
    /// longer new.
    pub(super) fn release_commits(&self) -> Result<(), StoreError> {
        let mut label = self.label();
        if let Some(witness) = label.mark() {
            return Err(self.lost(witness));
        }

        let writer = self.0.file.writer();
        if label.awaits_witnesses {
            label.awaits_witnesses = false;
            // The writer keeps the order, so no commit completes before this label is durable.
            drop(writer.set_label(label.encode_to_vec()));
        }

        self.0.is_new.store(false, Ordering::Relaxed);
        writer.release();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::sync::Arc;

    use gorums_runtime::NodeId;
    use redb::Database;
    use tracing_subscriber::filter::filter_fn;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;
    use crate::Owner;
    use crate::store::test_disk::TestDisk;
    use crate::store::{File, Label, Witness};

    #[tokio::test(start_paused = true)]
    async fn stalled_disk_causes_a_warning_and_is_marked_later() {
        let (log, log_path) = tempfile::NamedTempFile::new().unwrap().into_parts();
        let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(log));
        // Log queries rely on this name.
        let name = filter_fn(|event| event.name() == "rejection_not_recorded");
        let _logging = tracing::subscriber::set_default(subscriber.finish().with(name));

        let disk = TestDisk::default();
        let database = Database::builder().create_with_backend(disk.clone());
        drop(database.unwrap());
        let path = Path::new("1.redb");
        let (file, _) = File::verify(path, disk.clone()).unwrap();
        let owner = Owner {
            system: "map",
            member: 1,
            founders: Vec::new(),
            replacement: "replace it",
        };
        let store = Store::new(path.into(), owner.clone(), file, Label::new(&owner));
        store.start().unwrap();

        let stall = disk.stall().await;
        let witness = Witness(NodeId::new(2));
        store.mark_if_new(&store.lost(witness)).await;
        drop(stall);
        let logged = fs::read_to_string(&log_path).unwrap();
        assert!(logged.contains("keep this member stopped"), "{logged}");

        drop(store);
        let (_, encoded) = File::verify(path, disk).unwrap();
        let label = Label::parse(&encoded.unwrap(), path).unwrap();
        assert_eq!(label.mark(), Some(witness));
    }
}
