//! An acceptor with its own storage, and the copy of ABD that its operator needs.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures::future::try_join_all;
use gorums_members::{CallError, PaxosSlot};
use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink};
use gorums_store::{Batch, Disk, DiskFailed};

use crate::abd;
use crate::proposer::Acceptors;
use crate::proto::acceptors_gorums::AcceptorsReplica;
use crate::proto::{Key, KeysRequest, Slot};

pub(crate) struct Acceptor {
    slots: Mutex<BTreeMap<String, Slot>>,
    disk: Disk,
}

pub(crate) async fn copy(acceptors: Acceptors) -> Result<(), CallError> {
    let lists = acceptors.call(|all| all.keys(KeysRequest {}).whole_streams().majority());
    let lists = lists.await?;
    let keys: BTreeSet<&str> = lists.messages().map(|key| key.name.as_str()).collect();

    try_join_all(keys.into_iter().map(|key| abd::read(&acceptors, key))).await?;
    Ok(())
}

impl Acceptor {
    pub(crate) fn open(disk: Disk) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let mut slots = BTreeMap::new();
        for (key, encoded) in disk.load()? {
            slots.insert(String::from_utf8(key)?, Slot::decode(encoded.as_slice())?);
        }

        let slots = Mutex::new(slots);
        Ok(Self { slots, disk })
    }

    /// Applies `change` to the slot of `key`, and returns the slot once it is durable.
    async fn update(&self, key: &str, change: impl FnOnce(&mut Slot)) -> Result<Slot, Status> {
        let (slot, durable) = {
            let mut slots = self.slots();
            let before = slots.get(key).cloned().unwrap_or_default();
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
        let promise = |slot: &mut Slot| slot.prepare(request.promised_ballot());
        self.update(&request.key, promise).await
    }

    async fn accept(&self, _: &Context, request: Slot) -> Result<Slot, Status> {
        let accept = |slot: &mut Slot| slot.accept(request.clone());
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
