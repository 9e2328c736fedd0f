//! The acceptor of all keys. It knows nothing of views.

use gorums_members::{OpenError, PaxosSlot, Table, Tables};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink};

use crate::proto::acceptors_gorums::AcceptorsReplica;
use crate::proto::{Ballot, Key, KeysRequest, Slot};

/// The size of the pages in which `keys` reads the table.
const PAGE_BYTES: usize = 64 << 10;

pub(crate) struct Acceptor {
    slots: Table<Slot>,
}

/// Returns a sort key that is greater for higher ballots.
fn order(ballot: Option<Ballot>) -> (u64, u64) {
    let ballot = ballot.unwrap_or_default();
    (ballot.round, ballot.proposer)
}

impl PaxosSlot for Slot {
    type Ballot = (u64, u64);

    fn promised_ballot(&self) -> Self::Ballot {
        order(self.promised)
    }

    fn accepted_ballot(&self) -> Self::Ballot {
        order(self.accepted)
    }

    fn set_promised_ballot(&mut self, (round, proposer): Self::Ballot) {
        self.promised = Some(Ballot { round, proposer });
    }
}

impl Acceptor {
    pub(crate) fn open(tables: &mut Tables) -> Result<Self, OpenError> {
        let slots = tables.open("slots/")?;
        Ok(Self { slots })
    }
}

impl AcceptorsReplica for Acceptor {
    async fn prepare(&self, ctx: &Context, request: Slot) -> Result<Slot, Status> {
        let prepare = |slot: &mut Slot| {
            slot.prepare(request.promised_ballot());
            slot.clone()
        };
        self.slots.update(ctx, &request.key, prepare).await
    }

    async fn accept(&self, ctx: &Context, proposal: Slot) -> Result<Slot, Status> {
        let key = proposal.key.clone();
        let accept = |slot: &mut Slot| {
            slot.accept(proposal);
            slot.clone()
        };
        self.slots.update(ctx, key, accept).await
    }

    async fn keys(
        &self,
        ctx: &Context,
        _: KeysRequest,
        keys: &ReplySink<Key>,
    ) -> Result<(), Status> {
        let mut next = Some(Vec::new());
        while let Some(start) = next {
            let page = self.slots.range(ctx, &start, None, PAGE_BYTES).await?;
            for (key, _) in page.pairs {
                let name = String::from_utf8_lossy_owned(key);
                keys.send(Key { name }).await?;
            }
            next = page.next;
        }
        Ok(())
    }
}
