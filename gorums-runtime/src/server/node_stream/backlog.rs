//! The queue of requests whose handlers have not started.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;

use crate::observe::metrics::WaitTimer;
use crate::rpc::Deadline;
use crate::server::limits::StreamLimits;
use crate::util::Reservation;
use crate::wire::{Payload, RawMetadata};

/// The size of a request on the wire apart from its payload and metadata, if its method has a short
/// name.
const HEADER_BYTES: usize = 32;

/// Capacity that an empty backlog retains.
const MAX_RETAINED_REQUESTS: usize = 1024;

/// A purge visits all requests, so it waits until this fraction (1/n) of them may be cancelled.
const PURGE_DIVISOR: usize = 2;

/// A request without its payload.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) call_id: u64,
    /// Index into the method table.
    pub(super) method: usize,
    pub(super) entries: RawMetadata,
    pub(super) deadline: Deadline,
    /// Whether the call was made by a handler at the client.
    pub(super) is_nested: bool,
}

/// A request in the backlog.
#[derive(Debug)]
pub(super) struct QueuedRequest {
    pub(super) request: Request,
    pub(super) payload: Bytes,
    pub(super) timer: WaitTimer,
}

/// A bounded FIFO queue of one stream's requests, with lazy cancellation.
#[derive(Default)]
pub(super) struct Backlog {
    limits: StreamLimits,
    queued: VecDeque<QueuedRequest>,
    /// Charges the requests to the address's backlog budget.
    reservation: Reservation,
    /// The size of the requests on the wire.
    wire_bytes: usize,
    /// That size when the backlog was found full, unless it has had room since.
    full_at: Option<usize>,
    /// The number of queued nested calls.
    nested: usize,
    /// The number of requests popped since the last purge.
    taken: usize,
    /// Maps a cancelled call id to the tail position at the time of cancellation. `pop` skips
    /// earlier requests with that id. An eager search would let a client burn CPU cheaply by
    /// cancelling unknown ids.
    cancelled: HashMap<u64, usize>,
}

impl QueuedRequest {
    /// Copies the payload, so that it does not keep a larger receive buffer alive.
    pub(super) fn new(request: Request, payload: Payload<'_>, timer: WaitTimer) -> Self {
        Self {
            request,
            payload: Bytes::copy_from_slice(payload.bytes()),
            timer,
        }
    }

    /// Returns the request's approximate size on the wire.
    fn wire_size(&self) -> usize {
        HEADER_BYTES + self.payload.len() + self.request.entries.len()
    }

    /// Returns the request's memory use in bytes.
    fn size(&self) -> usize {
        size_of::<Self>() + self.payload.len() + self.request.entries.memory()
    }
}

impl Backlog {
    pub(super) fn new(limits: StreamLimits, reservation: Reservation) -> Self {
        Self {
            limits,
            reservation,
            ..Self::default()
        }
    }

    /// Returns whether the queue is empty. Cancelled requests count until they are removed.
    pub(super) fn is_empty(&self) -> bool {
        self.queued.is_empty()
    }

    /// Returns the queue length, including cancelled requests.
    pub(super) fn len(&self) -> usize {
        self.queued.len()
    }

    /// Returns the memory that the requests use.
    #[inline]
    pub(super) fn bytes(&self) -> usize {
        self.reservation.bytes()
    }

    /// Returns whether a call of a handler at the client is queued.
    #[inline]
    pub(super) fn has_nested(&self) -> bool {
        self.nested > 0
    }

    /// Returns whether another request fits, after purging cancelled requests if necessary.
    pub(super) fn ensure_capacity(&mut self) -> bool {
        if !self.has_room() {
            self.reclaim();
        }
        self.has_room()
    }

    /// Returns how far the backlog has grown beyond its limits, in bytes on the wire.
    pub(super) fn overflow(&mut self) -> usize {
        if self.ensure_capacity() {
            self.full_at = None;
            return 0;
        }

        let bytes = self.wire_bytes;
        let full_at = self.full_at.map_or(bytes, |full_at| full_at.min(bytes));
        self.full_at = Some(full_at);
        bytes - full_at
    }

    /// Purges the cancelled requests if they are likely to be many.
    pub(super) fn reclaim(&mut self) {
        if !self.cancelled.is_empty() && PURGE_DIVISOR * self.cancelled.len() >= self.queued.len() {
            self.purge();
        }
    }

    fn has_room(&self) -> bool {
        // An empty backlog always accepts a request, so the address's other streams cannot starve
        // it. A blocked stream needs no wake-up from the budget, because it checks again when it
        // starts its next request.
        self.queued.len() < self.limits.backlog
            && self.reservation.bytes() < self.limits.backlog_bytes
            && (self.queued.is_empty() || !self.reservation.is_full())
    }

    pub(super) fn push(&mut self, queued: QueuedRequest) {
        if self.full_at.is_none() && !self.has_room() {
            self.full_at = Some(self.wire_bytes);
        }

        self.count(&queued);
        self.queued.push_back(queued);
    }

    /// Removes the oldest request that was not cancelled.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<QueuedRequest> {
        self.pop_past(|_| {})
    }

    /// Like [`pop`](Self::pop), and passes each cancelled request before that one to `abandon`.
    #[inline]
    pub(super) fn pop_past(&mut self, mut abandon: impl FnMut(&Request)) -> Option<QueuedRequest> {
        while let Some(queued) = self.queued.pop_front() {
            let position = self.taken;
            self.taken += 1;
            self.uncount(&queued);
            let is_cancelled = self.is_cancelled(&queued, position);
            debug_assert!(self.nested <= self.queued.len());

            if self.queued.is_empty() {
                debug_assert_eq!((self.bytes(), self.wire_bytes), (0, 0));
                self.cancelled.clear();
                self.taken = 0;
                self.full_at = None;
                self.queued.shrink_to(MAX_RETAINED_REQUESTS);
                self.cancelled.shrink_to(MAX_RETAINED_REQUESTS);
            }

            if !is_cancelled {
                return Some(queued);
            }
            abandon(&queued.request);
        }
        None
    }

    /// Cancels all queued requests with this id.
    pub(super) fn cancel(&mut self, call_id: u64) {
        if self.queued.is_empty() {
            return;
        }

        let tail = self.taken + self.queued.len();
        self.cancelled.insert(call_id, tail);

        // Bounds the memory used by cancellations of unknown ids.
        if self.cancelled.len() > self.queued.len() {
            self.purge();
        }
    }

    fn purge(&mut self) {
        let all = std::mem::take(&mut self.queued);
        let mut kept = VecDeque::with_capacity(all.len());
        for (position, queued) in (self.taken..).zip(all) {
            if self.is_cancelled(&queued, position) {
                self.uncount(&queued);
            } else {
                kept.push_back(queued);
            }
        }

        self.queued = kept;
        self.taken = 0;
        self.cancelled.clear();
    }

    fn count(&mut self, queued: &QueuedRequest) {
        self.reservation
            .set(self.reservation.bytes() + queued.size());
        self.wire_bytes += queued.wire_size();
        self.nested += usize::from(queued.request.is_nested);
    }

    fn uncount(&mut self, queued: &QueuedRequest) {
        self.reservation
            .set(self.reservation.bytes() - queued.size());
        self.wire_bytes -= queued.wire_size();
        self.nested -= usize::from(queued.request.is_nested);
    }

    fn is_cancelled(&self, queued: &QueuedRequest, position: usize) -> bool {
        if self.cancelled.is_empty() {
            return false;
        }

        let call_id = &queued.request.call_id;
        self.cancelled
            .get(call_id)
            .is_some_and(|&tail| position < tail)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::util::ByteBudget;

    fn request(call_id: u64) -> QueuedRequest {
        let request = Request {
            call_id,
            method: 0,
            entries: RawMetadata::default(),
            deadline: Deadline::none(),
            is_nested: false,
        };
        let payload = Bytes::from_static(b"payload");
        QueuedRequest::new(request, Payload::whole(&payload), WaitTimer::default())
    }

    fn backlog(call_ids: impl IntoIterator<Item = u64>) -> Backlog {
        let mut backlog = Backlog::default();
        for call_id in call_ids {
            backlog.push(request(call_id));
        }
        backlog
    }

    /// Removes all requests and returns their call ids.
    fn call_ids(backlog: &mut Backlog) -> Vec<u64> {
        let next = || backlog.pop().map(|queued| queued.request.call_id);
        let call_ids = std::iter::from_fn(next).collect();
        assert_eq!(
            (backlog.reservation.bytes(), backlog.cancelled.len()),
            (0, 0)
        );
        call_ids
    }

    #[test]
    fn cancel_drops_only_earlier_requests_with_that_call_id() {
        let mut backlog = backlog([1, 2, 1, 3, 2, 1]);
        assert_eq!(backlog.pop().map(|queued| queued.request.call_id), Some(1));

        backlog.cancel(1);
        backlog.cancel(4);
        for call_id in [4, 1] {
            backlog.push(request(call_id));
        }
        assert_eq!(call_ids(&mut backlog), [2, 3, 2, 4, 1]);
    }

    #[test]
    fn cancelled_requests_free_capacity() {
        let mut backlog = backlog(0..10);
        backlog.limits = StreamLimits::new().backlog(10, usize::MAX);
        assert!(!backlog.ensure_capacity());

        for call_id in (0..10).step_by(2) {
            backlog.cancel(call_id);
        }
        assert!(backlog.ensure_capacity());
        assert_eq!(call_ids(&mut backlog), [1, 3, 5, 7, 9]);
    }

    #[test]
    fn address_budget_is_shared_but_allows_one_request_per_stream() {
        let size = request(0).size();
        let peer = Arc::new(ByteBudget::new(3 * size));
        let backlog = || Backlog::new(StreamLimits::new(), Reservation::new(&peer, 0));
        let mut first = backlog();
        let mut second = backlog();

        for call_id in 0..3 {
            assert!(first.ensure_capacity());
            first.push(request(call_id));
        }
        assert!(!first.ensure_capacity());

        assert!(second.ensure_capacity());
        second.push(request(0));
        assert!(!second.ensure_capacity());

        first.cancel(1);
        assert_eq!(call_ids(&mut first), [0, 2]);
        assert!(second.ensure_capacity());

        drop(second);
        assert_eq!(peer.bytes(), 0);
    }

    #[test]
    fn unknown_cancellations_use_bounded_memory() {
        let mut backlog = backlog(0..10);
        for call_id in 100..1000 {
            backlog.cancel(call_id);
            assert!(backlog.cancelled.len() <= 10);
        }
        assert_eq!(call_ids(&mut backlog), (0..10).collect::<Vec<_>>());
    }

    #[test]
    fn unknown_cancellations_do_not_scan_the_backlog() {
        let mut backlog = backlog(0..16_000);
        let mut scans = 0;
        for call_id in 0..48_000 {
            backlog.cancel(1 << 32 | call_id);
            scans += usize::from(backlog.cancelled.is_empty());
        }
        assert_eq!(scans, 2);
        assert_eq!(call_ids(&mut backlog).len(), 16_000);
    }

    #[test]
    fn drained_backlog_shrinks() {
        let mut backlog = backlog(0..10_000);
        for call_id in 20_000..30_000 {
            backlog.cancel(call_id);
        }
        assert_eq!(call_ids(&mut backlog).len(), 10_000);
        assert!(backlog.queued.capacity() < 2 * MAX_RETAINED_REQUESTS);
        assert!(backlog.cancelled.capacity() < 4 * MAX_RETAINED_REQUESTS);
    }

    #[test]
    fn queued_request_does_not_retain_receive_buffer() {
        let buffer = Bytes::from(vec![7; 64 * 1024]);
        let request = request(1).request;
        let payload = buffer.slice(100..130);
        let queued = QueuedRequest::new(request, Payload::whole(&payload), WaitTimer::default());
        drop(payload);

        assert!(buffer.is_unique());
        assert_eq!(queued.payload, [7; 30][..]);
        assert_eq!(queued.size(), size_of::<QueuedRequest>() + 30);
    }
}
