//! The queue of requests whose handlers have not started.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;

use crate::observe::metrics::WaitTimer;
use crate::rpc::Deadline;
use crate::server::limits::{Counted, StreamLimits};
use crate::wire::{Entries, Payload};

/// Factor by which the handler limit rises while a nested call is queued. The running handlers may depend on that call,
/// and would deadlock.
const NESTED: usize = 16;

/// Capacity that an empty backlog retains.
const KEPT: usize = 1024;

/// A request without its payload.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) number: u64,
    /// Index into the method table.
    pub(super) method: usize,
    pub(super) entries: Entries,
    pub(super) deadline: Deadline,
    /// Whether the call was made by a handler at the client.
    pub(super) is_nested: bool,
}

/// A request in the backlog.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) request: Request,
    pub(super) payload: Bytes,
    pub(super) timer: WaitTimer,
}

/// A bounded FIFO queue of one stream's requests, with lazy cancellation.
#[derive(Default)]
pub(super) struct Backlog {
    limits: StreamLimits,
    waiting: VecDeque<Waiting>,
    /// Charges the requests to the address's backlog budget.
    counted: Counted,
    /// The number of queued nested calls.
    nested: usize,
    /// The number of requests popped since the last purge.
    taken: usize,
    /// Maps a cancelled call number to the tail position at the time of cancellation. `pop` skips earlier requests with
    /// that number. An eager search would let a client burn CPU cheaply by cancelling unknown numbers.
    withdrawn: HashMap<u64, usize>,
}

impl Waiting {
    /// Copies the payload, so that it does not keep a larger receive buffer alive.
    pub(super) fn new(request: Request, payload: Payload<'_>, timer: WaitTimer) -> Self {
        Self {
            request,
            payload: Bytes::copy_from_slice(payload.bytes()),
            timer,
        }
    }

    /// Returns the request's memory use in bytes.
    fn size(&self) -> usize {
        size_of::<Self>() + self.payload.len() + self.request.entries.memory()
    }
}

impl Backlog {
    pub(super) fn new(limits: StreamLimits, counted: Counted) -> Self {
        Self {
            limits,
            counted,
            ..Self::default()
        }
    }

    /// Returns whether the queue is empty. Cancelled requests count until they are removed.
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns the queue length, including cancelled requests.
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Returns the current limit on concurrent handlers.
    #[inline]
    pub(super) fn most_handlers(&self) -> usize {
        match self.nested {
            0 => self.limits.handlers,
            _ => self.limits.handlers.saturating_mul(NESTED),
        }
    }

    /// Returns whether another request fits, after purging cancelled requests if necessary.
    pub(super) fn make_room(&mut self) -> bool {
        if self.has_room() {
            return true;
        }
        // A purge visits all requests, so it must be likely to drop many.
        if 2 * self.withdrawn.len() >= self.waiting.len() {
            self.purge();
        }
        self.has_room()
    }

    fn has_room(&self) -> bool {
        // An empty backlog always accepts a request, so the address's other streams cannot starve it. A blocked stream
        // needs no wake-up from the budget, because it checks again when it starts its next request.
        self.waiting.len() < self.limits.backlog
            && self.counted.bytes() < self.limits.backlog_bytes
            && (self.waiting.is_empty() || !self.counted.is_full())
    }

    pub(super) fn push(&mut self, waiting: Waiting) {
        self.count(&waiting);
        self.waiting.push_back(waiting);
    }

    /// Removes the oldest request that was not cancelled.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<Waiting> {
        while let Some(waiting) = self.waiting.pop_front() {
            let position = self.taken;
            self.taken += 1;
            self.uncount(&waiting);
            let withdrawn = self.is_withdrawn(&waiting, position);
            if self.waiting.is_empty() {
                self.withdrawn.clear();
                self.taken = 0;
                self.waiting.shrink_to(KEPT);
                self.withdrawn.shrink_to(KEPT);
            }
            if !withdrawn {
                return Some(waiting);
            }
        }
        None
    }

    /// Cancels all queued requests with this number.
    pub(super) fn withdraw(&mut self, number: u64) {
        if self.waiting.is_empty() {
            return;
        }
        let next = self.taken + self.waiting.len();
        self.withdrawn.insert(number, next);
        // Bounds the memory used by cancellations of unknown numbers.
        if self.withdrawn.len() > self.waiting.len() {
            self.purge();
        }
    }

    fn purge(&mut self) {
        let waiting = std::mem::take(&mut self.waiting);
        let mut kept = VecDeque::with_capacity(waiting.len());
        for (position, waiting) in (self.taken..).zip(waiting) {
            if self.is_withdrawn(&waiting, position) {
                self.uncount(&waiting);
            } else {
                kept.push_back(waiting);
            }
        }
        self.waiting = kept;
        self.taken = 0;
        self.withdrawn.clear();
    }

    fn count(&mut self, waiting: &Waiting) {
        self.counted.set(self.counted.bytes() + waiting.size());
        self.nested += usize::from(waiting.request.is_nested);
    }

    fn uncount(&mut self, waiting: &Waiting) {
        self.counted.set(self.counted.bytes() - waiting.size());
        self.nested -= usize::from(waiting.request.is_nested);
    }

    fn is_withdrawn(&self, waiting: &Waiting, position: usize) -> bool {
        if self.withdrawn.is_empty() {
            return false;
        }
        let number = &waiting.request.number;
        self.withdrawn
            .get(number)
            .is_some_and(|&next| position < next)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use super::*;
    use crate::wire::Account;

    fn request(number: u64) -> Waiting {
        let request = Request {
            number,
            method: 0,
            entries: Entries::default(),
            deadline: Deadline::none(),
            is_nested: false,
        };
        let payload = Bytes::from_static(b"payload");
        Waiting::new(request, Payload::whole(&payload), WaitTimer::default())
    }

    fn backlog(numbers: impl IntoIterator<Item = u64>) -> Backlog {
        let mut backlog = Backlog::default();
        for number in numbers {
            backlog.push(request(number));
        }
        backlog
    }

    /// Removes all requests and returns their numbers.
    fn numbers(backlog: &mut Backlog) -> Vec<u64> {
        let next = || backlog.pop().map(|waiting| waiting.request.number);
        let numbers = std::iter::from_fn(next).collect();
        assert_eq!((backlog.counted.bytes(), backlog.withdrawn.len()), (0, 0));
        numbers
    }

    #[test]
    fn cancel_drops_only_earlier_requests_with_that_number() {
        let mut backlog = backlog([1, 2, 1, 3, 2, 1]);
        assert_eq!(backlog.pop().map(|waiting| waiting.request.number), Some(1));
        backlog.withdraw(1);
        backlog.withdraw(4);
        for number in [4, 1] {
            backlog.push(request(number));
        }
        assert_eq!(numbers(&mut backlog), [2, 3, 2, 4, 1]);
    }

    #[test]
    fn cancelled_requests_free_capacity() {
        let mut backlog = backlog(0..10);
        backlog.limits = StreamLimits::new().backlog(10, usize::MAX);
        assert!(!backlog.make_room());
        for number in (0..10).step_by(2) {
            backlog.withdraw(number);
        }
        assert!(backlog.make_room());
        assert_eq!(numbers(&mut backlog), [1, 3, 5, 7, 9]);
    }

    #[test]
    fn address_budget_is_shared_but_allows_one_request_per_stream() {
        let size = request(0).size();
        let peer = Arc::new(Account::new(3 * size, 1));
        let backlog = || Backlog::new(StreamLimits::new(), Counted::new(&peer, 0));
        let [mut first, mut second] = [backlog(), backlog()];
        for number in 0..3 {
            assert!(first.make_room());
            first.push(request(number));
        }
        assert!(!first.make_room());
        assert!(second.make_room());
        second.push(request(0));
        assert!(!second.make_room());
        first.withdraw(1);
        assert_eq!(numbers(&mut first), [0, 2]);
        assert!(second.make_room());
        drop(second);
        assert!(peer.has_room(usize::MAX, false), "nothing waits");
    }

    #[test]
    fn unknown_cancellations_use_bounded_memory() {
        let mut backlog = backlog(0..10);
        for number in 100..1000 {
            backlog.withdraw(number);
            assert!(backlog.withdrawn.len() <= 10);
        }
        assert_eq!(numbers(&mut backlog), (0..10).collect::<Vec<_>>());
    }

    #[test]
    fn unknown_cancellations_do_not_scan_the_backlog() {
        let mut backlog = backlog(0..16_000);
        let begin = Instant::now();
        for number in 0..300_000 {
            backlog.withdraw(1 << 32 | number);
        }
        // Searching the backlog for each would take far longer.
        assert!(begin.elapsed() < Duration::from_secs(15));
        assert_eq!(numbers(&mut backlog).len(), 16_000);
    }

    #[test]
    fn drained_backlog_shrinks() {
        let mut backlog = backlog(0..10_000);
        for number in 20_000..30_000 {
            backlog.withdraw(number);
        }
        assert_eq!(numbers(&mut backlog).len(), 10_000);
        assert!(backlog.waiting.capacity() < 2 * KEPT);
        assert!(backlog.withdrawn.capacity() < 4 * KEPT);
    }

    #[test]
    fn queued_request_does_not_retain_receive_buffer() {
        let buffer = Bytes::from(vec![7; 64 * 1024]);
        let request = request(1).request;
        let payload = buffer.slice(100..130);
        let waiting = Waiting::new(request, Payload::whole(&payload), WaitTimer::default());
        drop(payload);
        assert!(buffer.is_unique());
        assert_eq!(waiting.payload, [7; 30][..]);
        assert_eq!(waiting.size(), size_of::<Waiting>() + 30);
    }
}
