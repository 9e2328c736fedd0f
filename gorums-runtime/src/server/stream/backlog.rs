//! The requests of a stream that wait for their turn.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;

use crate::observe::metrics::WaitTimer;
use crate::rpc::Deadline;
use crate::server::limits::{Counted, StreamLimits};
use crate::wire::{Entries, Payload};

/// How many times as many handlers may run at once while handlers of the client wait for requests: those that run may be
/// waiting for them in turn.
const NESTED: usize = 16;

/// How much capacity, in requests, an empty backlog keeps.
const KEPT: usize = 1024;

/// A request without its payload.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) number: u64,
    /// The index of the method that it calls.
    pub(super) method: usize,
    pub(super) entries: Entries,
    /// When its caller gives up.
    pub(super) deadline: Deadline,
    /// Whether a handler of the client waits for the answer.
    pub(super) is_nested: bool,
}

/// A request that waits for its turn.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) request: Request,
    pub(super) payload: Bytes,
    pub(super) timer: WaitTimer,
}

/// Requests that wait for their turn.
#[derive(Default)]
pub(super) struct Backlog {
    limits: StreamLimits,
    waiting: VecDeque<Waiting>,
    /// Their bytes, which count among those of all streams of the peer.
    counted: Counted,
    /// How many of the requests handlers of the client wait for.
    nested: usize,
    /// How many requests have left at the front since the last purge.
    taken: usize,
    /// The withdrawn numbers, each with the position that the next request had at the time. Earlier requests with that
    /// number are dropped when their turn comes. Searching for them at once would cost the server more than a
    /// withdrawal costs its client, which may withdraw numbers that no request has.
    withdrawn: HashMap<u64, usize>,
}

impl Waiting {
    /// Creates a request to keep. Copies its payload, which lies in a large buffer that would otherwise stay alive.
    pub(super) fn new(request: Request, payload: Payload<'_>, timer: WaitTimer) -> Self {
        Self {
            request,
            payload: Bytes::copy_from_slice(payload.bytes()),
            timer,
        }
    }

    /// How many bytes of memory the request takes.
    fn size(&self) -> usize {
        size_of::<Self>() + self.payload.len() + self.request.entries.memory()
    }
}

impl Backlog {
    /// Creates the backlog of a stream, whose requests are `counted` among those of its peer.
    pub(super) fn new(limits: StreamLimits, counted: Counted) -> Self {
        Self {
            limits,
            counted,
            ..Self::default()
        }
    }

    /// Whether the backlog holds no request, including withdrawn ones.
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// How many requests wait, including withdrawn ones.
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// How many handlers may run at once with these requests waiting.
    #[inline]
    pub(super) fn most_handlers(&self) -> usize {
        match self.nested {
            0 => self.limits.handlers,
            _ => self.limits.handlers.saturating_mul(NESTED),
        }
    }

    /// Whether one more request may wait. Drops withdrawn requests if that is needed.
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
        // A stream on which nothing waits goes on, whatever waits on the peer's other streams. The others need not be
        // told when there is room: they look again when a handler of theirs has ended.
        self.waiting.len() < self.limits.backlog
            && self.counted.bytes() < self.limits.backlog_bytes
            && (self.waiting.is_empty() || !self.counted.is_full())
    }

    pub(super) fn push(&mut self, waiting: Waiting) {
        self.count(&waiting);
        self.waiting.push_back(waiting);
    }

    /// Removes the next request that was not withdrawn.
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

    /// Withdraws all waiting requests with this number.
    pub(super) fn withdraw(&mut self, number: u64) {
        if self.waiting.is_empty() {
            return;
        }
        let next = self.taken + self.waiting.len();
        self.withdrawn.insert(number, next);
        // Bounds the memory of numbers that no request has.
        if self.withdrawn.len() > self.waiting.len() {
            self.purge();
        }
    }

    fn purge(&mut self) {
        let waiting = std::mem::take(&mut self.waiting);
        let mut kept = VecDeque::with_capacity(waiting.len());
        for (position, waiting) in (self.taken..).zip(waiting) {
            match self.is_withdrawn(&waiting, position) {
                true => self.uncount(&waiting),
                false => kept.push_back(waiting),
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
    fn a_withdrawal_drops_all_earlier_requests_of_its_number_and_no_later_one() {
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
    fn requests_that_were_withdrawn_make_room() {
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
    fn what_waits_on_all_streams_of_a_peer_is_bounded_and_each_stream_may_have_one_request() {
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
    fn withdrawals_of_unknown_numbers_leave_no_more_than_there_are_requests() {
        let mut backlog = backlog(0..10);
        for number in 100..1000 {
            backlog.withdraw(number);
            assert!(backlog.withdrawn.len() <= 10);
        }
        assert_eq!(numbers(&mut backlog), (0..10).collect::<Vec<_>>());
    }

    #[test]
    fn many_withdrawals_of_unknown_numbers_beside_a_full_backlog_are_soon_read() {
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
    fn memory_for_many_requests_is_not_kept_once_they_are_handled() {
        let mut backlog = backlog(0..10_000);
        for number in 20_000..30_000 {
            backlog.withdraw(number);
        }
        assert_eq!(numbers(&mut backlog).len(), 10_000);
        assert!(backlog.waiting.capacity() < 2 * KEPT);
        assert!(backlog.withdrawn.capacity() < 4 * KEPT);
    }

    #[test]
    fn a_request_that_waits_does_not_keep_the_buffer_that_it_came_in() {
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
