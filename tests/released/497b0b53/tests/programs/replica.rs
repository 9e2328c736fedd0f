//! The replica that the programs call.

use std::sync::{Arc, Mutex};

use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink};

use crate::journal::Entry;
use crate::journal::journal_gorums::JournalReplica;

#[derive(Clone, Default)]
pub struct Journal(Arc<Mutex<Vec<u32>>>);

impl Journal {
    pub fn appended(&self) -> Vec<u32> {
        self.0.lock().unwrap().clone()
    }
}

impl JournalReplica for Journal {
    async fn get(&self, _: &Context, entry: Entry) -> Result<Entry, Status> {
        Ok(entry)
    }

    async fn append(&self, _: &Context, entry: Entry) {
        self.0.lock().unwrap().push(entry.number);
    }

    /// Sends one entry from another task, and then fails there.
    async fn export(&self, _: &Context, entry: Entry, entries: ReplySink<Entry>) -> Result<(), Status> {
        tokio::spawn(async move {
            entries.send(entry).await.unwrap();
            entries.fail(Status::data_loss("a bad block"));
        });
        Ok(())
    }

    /// Sends one entry, and returns `Ok` at the cancellation.
    async fn follow(&self, ctx: &Context, entry: Entry, entries: ReplySink<Entry>) -> Result<(), Status> {
        entries.send(entry).await?;
        ctx.cancelled().await;
        Ok(())
    }
}
