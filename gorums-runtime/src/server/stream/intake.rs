//! Decides whether a stream has room for further requests, and tells its client.

use std::sync::Arc;
use std::task::Context;

use super::backlog::Backlog;
use super::credit::Grantor;
use crate::observe::telemetry;
use crate::util::{ByteBudget, CapacityWait, Reservation};
use crate::wire::{Grant, REQUEST_COST_BYTES};

/// The backpressure of one stream. A client that uses credit gets no more of it while the stream
/// has no room. Any other client is not read.
#[derive(Default)]
pub(super) struct Intake {
    /// `None` if the client does not use credit.
    pub(super) credit: Option<Grantor>,
    /// Charges the backlog, the current handler's request and a partly received one to the server's
    /// memory budget. Released handlers charge their requests to the same account.
    memory: Reservation,
    memory_freed: CapacityWait,
    /// The size of the largest request.
    max_message_bytes: usize,
}

impl Intake {
    pub(super) fn new(
        account: &Arc<ByteBudget>,
        credit: Option<Grantor>,
        max_message_bytes: usize,
    ) -> Self {
        Self {
            credit,
            max_message_bytes,
            memory: Reservation::new(account, 0),
            memory_freed: CapacityWait::default(),
        }
    }

    pub(super) fn account(&self) -> &Arc<ByteBudget> {
        self.memory.budget()
    }

    /// Records that the session itself holds `bytes` of requests.
    #[inline]
    pub(super) fn charge(&mut self, bytes: usize) {
        self.memory.set_coarse(bytes);
    }

    /// Records a request of which the session keeps `bytes`.
    #[inline]
    pub(super) fn record_request(&mut self, bytes: usize) {
        if let Some(credit) = &mut self.credit {
            credit.record_request(bytes + REQUEST_COST_BYTES);
        }
    }

    /// Returns whether the client has sent only what its credit allows.
    #[inline]
    pub(super) fn is_within_credit(&self) -> bool {
        self.credit.as_ref().is_some_and(Grantor::is_honoured)
    }

    /// Returns whether a message of a handler at the client is waiting for credit.
    #[inline]
    pub(super) fn has_nested(&self) -> bool {
        self.credit.as_ref().is_some_and(Grantor::has_nested)
    }

    /// Returns whether there is room for a request without credit. If memory is short, the task is
    /// woken when that changes.
    #[inline]
    pub(super) fn has_room(&mut self, backlog: &mut Backlog, cx: &mut Context<'_>) -> bool {
        let fits = match &self.credit {
            // Until the response headers arrive, a client does not know that it must wait for
            // credit.
            Some(credit) => backlog.overflow() < credit.max_window(),
            None => backlog.ensure_capacity(),
        };
        fits && self.has_memory(backlog, cx)
    }

    #[inline]
    fn has_memory(&mut self, backlog: &mut Backlog, cx: &mut Context<'_>) -> bool {
        if !self.memory.is_full() {
            return true;
        }
        // The handler that fills the account may depend on a nested call, so allow one more
        // message.
        let account = self.memory.budget();
        if self.has_nested()
            && account.bytes().saturating_sub(self.max_message_bytes) < account.max_bytes()
        {
            return true;
        }
        let before = backlog.bytes();
        backlog.reclaim();
        let freed = before - backlog.bytes();
        self.memory.set(self.memory.bytes().saturating_sub(freed));
        let has_memory = self.memory_freed.poll(self.memory.budget(), cx).is_ready();
        if !has_memory {
            telemetry::memory_budget_reached(self.memory.budget());
        }
        has_memory
    }

    /// Returns a new limit for the client, if one is due. Call this before the task goes idle.
    ///
    /// `awaits_peer` tells whether the stream has long stalled on a handler that has made a call.
    /// If a message of a handler at the client is waiting too, each may be waiting for the other,
    /// so only memory limits the backlog.
    #[inline]
    pub(super) fn grant(
        &mut self,
        backlog: &mut Backlog,
        awaits_peer: bool,
        cx: &mut Context<'_>,
    ) -> Option<Grant> {
        let has_room = self.credit.as_ref()?.is_due() && self.has_memory(backlog, cx);
        let credit = self.credit.as_mut()?;
        let may_deadlock = awaits_peer && credit.has_nested();
        let raised = has_room
            .then(|| credit.grant(if may_deadlock { 0 } else { backlog.overflow() }))
            .flatten();
        credit.poll_idle(cx).or(raised)
    }
}
