//! The acceptor of all keys.

use gorums_members::{OpenError, PaxosSlot, Table, Tables};
use gorums_runtime::Context;
use gorums_runtime::tonic::Status;

use crate::error::{Cause, check_size};
use crate::proto::acceptors_gorums::AcceptorsReplica;
use crate::proto::{
    AcceptRequest, Ballot, GetRequest, KeysPage, KeysRequest, PrepareRequest, Slot,
};

/// The part of the table that one page of keys covers.
const PAGE_BYTES: usize = 1 << 20;

/// A ballot as a sort key: its round, and its proposer.
pub(crate) type Order = (u64, u64);

pub(crate) fn order(ballot: Option<Ballot>) -> Order {
    let ballot = ballot.unwrap_or_default();
    (ballot.round, ballot.proposer)
}

impl PaxosSlot for Slot {
    type Ballot = Order;

    fn promised_ballot(&self) -> Order {
        order(self.promised)
    }

    fn accepted_ballot(&self) -> Order {
        order(self.accepted)
    }

    fn set_promised_ballot(&mut self, (round, proposer): Order) {
        self.promised = Some(Ballot { round, proposer });
    }
}

pub(crate) struct Acceptor {
    slots: Table<Slot>,
}

impl Acceptor {
    pub(crate) fn open(tables: &mut Tables) -> Result<Self, OpenError> {
        let slots = tables.open("slots/")?;
        Ok(Self { slots })
    }
}

impl AcceptorsReplica for Acceptor {
    async fn get(&self, ctx: &Context, request: GetRequest) -> Result<Slot, Status> {
        self.slots.get(ctx, request.key).await
    }

    async fn prepare(&self, ctx: &Context, request: PrepareRequest) -> Result<Slot, Status> {
        check_size(&request.key, None).map_err(invalid)?;

        let prepare = |slot: &mut Slot| {
            slot.prepare(order(request.ballot));
            slot.clone()
        };
        self.slots.update(ctx, &request.key, prepare).await
    }

    async fn accept(&self, ctx: &Context, request: AcceptRequest) -> Result<Slot, Status> {
        let proposal = request.proposal.unwrap_or_default();
        let value = proposal
            .entry
            .as_ref()
            .and_then(|entry| entry.value.as_deref());
        check_size(&request.key, value).map_err(invalid)?;

        let accept = |slot: &mut Slot| {
            slot.accept(proposal);
            Slot {
                entry: None,
                ..*slot
            }
        };
        self.slots.update(ctx, request.key, accept).await
    }

    async fn keys(&self, ctx: &Context, range: KeysRequest) -> Result<KeysPage, Status> {
        let end = range.end.as_deref();
        let page = self.slots.range(ctx, &range.start, end, PAGE_BYTES).await?;

        // A deletion at this acceptor may never be chosen, so its key is listed too.
        let accepted = page
            .pairs
            .into_iter()
            .filter(|(_, slot)| slot.entry.is_some());
        Ok(KeysPage {
            keys: accepted.map(|(key, _)| key).collect(),
            next: page.next,
        })
    }
}

fn invalid(cause: Cause) -> Status {
    Status::invalid_argument(cause.to_string())
}
