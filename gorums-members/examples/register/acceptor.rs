//! The acceptor of all keys. It knows nothing of views.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Mutex, MutexGuard, PoisonError};

use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink};
use gorums_store::{Batch, Disk, DiskFailed};

use crate::proto::acceptors_gorums::AcceptorsReplica;
use crate::proto::{Ballot, Key, KeysRequest, Slot};

pub(crate) struct Acceptor {
    slots: Mutex<BTreeMap<String, Slot>>,
    disk: Disk,
}

/// Returns a sort key that is greater for higher ballots.
pub(crate) fn order(ballot: Option<Ballot>) -> (u64, u64) {
    let ballot = ballot.unwrap_or_default();
    (ballot.round, ballot.proposer)
}

impl Acceptor {
    pub(crate) fn open(disk: Disk) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let mut slots = BTreeMap::new();
        for (_, encoded) in disk.load()? {
            let slot = Slot::decode(encoded.as_slice())?;
            slots.insert(slot.key.clone(), slot);
        }

        let slots = Mutex::new(slots);
        Ok(Self { slots, disk })
    }

    /// Applies `change` to the slot of `key`, and returns the slot once it is durable.
    async fn update(&self, key: &str, change: impl FnOnce(&mut Slot)) -> Result<Slot, Status> {
        let (slot, durable) = {
            let mut slots = self.slots();
            let before = slots.get(key).cloned().unwrap_or_else(|| Slot {
                key: key.to_owned(),
                ..Slot::default()
            });
            let mut slot = before.clone();
            change(&mut slot);

            if slot == before {
                (slot, self.disk.ready())
            } else {
                slots.insert(key.to_owned(), slot.clone());
                let batch = Batch::new().put(key, slot.encode_to_vec());
                (slot, self.disk.commit(batch))
            }
        };

        durable.await.map_err(unavailable)?;
        Ok(slot)
    }

    fn slots(&self) -> MutexGuard<'_, BTreeMap<String, Slot>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AcceptorsReplica for Acceptor {
    async fn prepare(&self, _: &Context, request: Slot) -> Result<Slot, Status> {
        let promise = |slot: &mut Slot| {
            if order(request.promised) > order(slot.promised) {
                slot.promised = request.promised;
            }
        };
        self.update(&request.key, promise).await
    }

    async fn accept(&self, _: &Context, request: Slot) -> Result<Slot, Status> {
        let accept = |slot: &mut Slot| {
            if order(request.accepted) >= order(slot.promised) {
                slot.promised = request.accepted;
                slot.accepted = request.accepted;
                slot.value = request.value;
            }
        };
        self.update(&request.key, accept).await
    }

    async fn keys(&self, _: &Context, _: KeysRequest, keys: &ReplySink<Key>) -> Result<(), Status> {
        let names: Vec<String> = self.slots().keys().cloned().collect();
        for name in names {
            keys.send(Key { name }).await?;
        }
        Ok(())
    }
}

fn unavailable(error: DiskFailed) -> Status {
    Status::unavailable(error.to_string())
}
