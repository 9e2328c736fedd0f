//! Decides whether a stream has room for further requests, and tells its client.

use std::sync::Arc;
use std::task::Context;

use super::backlog::Backlog;
use super::credit::Grantor;
use super::signals::UnreadLimit;
use crate::observe::telemetry;
use crate::util::{ByteBudget, CapacityWait, Reservation};
use crate::wire::{Grant, REQUEST_COST_BYTES};

/// The backpressure of one stream. A client that uses credit gets no more of it while the stream
/// has no room. Any other client is not read.
#[derive(Default)]
pub(super) struct Intake {
    /// `None` if the client does not use credit.
    pub(super) credit: Option<Grantor>,
    /// Set for a direct stream.
    pub(super) unread_limit: Option<UnreadLimit>,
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
            unread_limit: None,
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
        if !fits {
            return false;
        }

        self.poll_memory(backlog, cx)
    }

    /// Returns whether the stream's account has room, after purging cancelled requests if
    /// necessary. If it has none, the task is woken when that changes.
    #[inline]
    fn poll_memory(&mut self, backlog: &mut Backlog, cx: &mut Context<'_>) -> bool {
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
        let may_raise = if self.credit.as_ref()?.is_due() {
            self.poll_memory(backlog, cx)
        } else {
            false
        };

        let credit = self.credit.as_mut()?;
        let raised = if may_raise {
            let may_deadlock = awaits_peer && credit.has_nested();
            let overflow = if may_deadlock { 0 } else { backlog.overflow() };
            credit.grant(overflow)
        } else {
            None
        };

        let lowered = credit.poll_idle(cx);
        lowered.or(raised)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use bytes::Bytes;

    use super::*;
    use crate::net::flow::LinkInfo;
    use crate::observe::metrics::WaitTimer;
    use crate::rpc::Deadline;
    use crate::server::limits::StreamLimits;
    use crate::server::node_stream::backlog::{QueuedRequest, Request};
    use crate::wire::{INITIAL_CREDIT_BYTES, Payload, RawMetadata, Usage, Waiting};

    const MIB: usize = 1 << 20;

    /// The limit of the stream's account.
    const LIMIT: usize = 16 * MIB;

    /// A stream whose backlog is full with one request. Its window and largest request have 1 MiB.
    struct Stream {
        intake: Intake,
        backlog: Backlog,
    }

    impl Stream {
        fn new(uses_credit: bool) -> Self {
            let link = LinkInfo {
                window: MIB,
                round_trip: None,
            };
            let credit = uses_credit.then(|| Grantor::new(&Arc::default(), link, MIB));
            let limits = StreamLimits {
                backlog: 1,
                ..StreamLimits::default()
            };
            Self {
                intake: Intake::new(&Arc::new(ByteBudget::new(LIMIT)), credit, MIB),
                backlog: Backlog::new(limits, Reservation::default()),
            }
        }

        fn receive(&mut self, call_id: u64, bytes: usize) {
            let request = Request {
                call_id,
                method: 0,
                entries: RawMetadata::default(),
                deadline: Deadline::none(),
                is_nested: false,
            };
            let payload = Bytes::from(vec![0; bytes]);
            let payload = Payload::whole(&payload);
            let queued = QueuedRequest::new(request, payload, WaitTimer::default());
            self.backlog.push(queued);
            self.intake.charge(self.backlog.bytes());
        }

        /// Reports that the client has used up its first credit.
        fn report(&mut self, waiting: Waiting) {
            let used = INITIAL_CREDIT_BYTES;
            let credit = self.intake.credit.as_mut().expect("it uses credit");
            credit.record_usage(Usage { used, waiting });
        }

        fn has_room(&mut self) -> bool {
            let mut cx = Context::from_waker(Waker::noop());
            self.intake.has_room(&mut self.backlog, &mut cx)
        }

        fn grants(&mut self, awaits_peer: bool) -> bool {
            let mut cx = Context::from_waker(Waker::noop());
            let grant = self.intake.grant(&mut self.backlog, awaits_peer, &mut cx);
            grant.is_some()
        }
    }

    #[test]
    fn only_a_client_with_credit_may_exceed_the_backlog_by_a_window() {
        for uses_credit in [false, true] {
            let mut stream = Stream::new(uses_credit);
            assert_eq!(stream.intake.is_within_credit(), uses_credit);
            assert!(stream.has_room());

            for call_id in 1..=2 {
                stream.receive(call_id, MIB / 2);
                assert_eq!(stream.has_room(), uses_credit);
            }

            stream.receive(3, MIB / 2);
            assert!(!stream.has_room());
        }
    }

    #[test]
    fn empty_requests_use_up_credit_too() {
        let mut stream = Stream::new(true);
        (0..100_000).for_each(|_| stream.intake.record_request(0));
        assert!(!stream.intake.is_within_credit());
    }

    #[test]
    fn only_a_few_small_requests_may_follow_a_large_first_one() {
        for (count, bytes, is_read) in [(10, 1024, true), (100, 1024, false), (1, MIB, false)] {
            let mut stream = Stream::new(true);
            stream.intake.record_request(4 * MIB);
            (0..count).for_each(|_| stream.intake.record_request(bytes));
            assert_eq!(stream.intake.is_within_credit(), is_read, "{count}");
        }
    }

    #[test]
    fn full_account_admits_one_more_message_only_if_a_nested_one_waits() {
        for (waiting, held, has_room) in [
            (Waiting::Requests, LIMIT - 1, true),
            (Waiting::Requests, LIMIT, false),
            (Waiting::Nested, LIMIT + MIB - 1, true),
            (Waiting::Nested, LIMIT + MIB, false),
        ] {
            let mut stream = Stream::new(true);
            stream.report(waiting);
            let _handlers = Reservation::new(stream.intake.account(), held);
            assert_eq!(stream.has_room(), has_room, "{waiting:?}, {held}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn full_account_withholds_credit_until_its_requests_are_cancelled() {
        let mut stream = Stream::new(true);
        stream.receive(1, LIMIT);
        stream.report(Waiting::Requests);
        assert!(!stream.grants(false));

        let _handlers = Reservation::new(stream.intake.account(), MIB);
        stream.backlog.cancel(1);
        assert!(stream.grants(false));
        assert_eq!(stream.intake.account().bytes(), MIB);
    }

    #[tokio::test(start_paused = true)]
    async fn overflowing_backlog_withholds_credit_unless_both_ends_wait_for_each_other() {
        for (waiting, awaits_peer, grants) in [
            (Waiting::Requests, true, false),
            (Waiting::Nested, false, false),
            (Waiting::Nested, true, true),
        ] {
            let mut stream = Stream::new(true);
            stream.receive(1, MIB);
            stream.receive(2, MIB);
            stream.report(waiting);
            assert_eq!(stream.grants(awaits_peer), grants, "{waiting:?}");
        }
    }
}
