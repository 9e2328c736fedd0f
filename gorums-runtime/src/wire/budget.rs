//! Backpressure for replies, on both transports.
//!
//! While a client has no room for more unread replies, its handlers wait to start and its sinks
//! wait to send, in one line. A handler that has started cannot wait, so it reserves room for the
//! reply that its method is expected to make: at its start with plain gRPC, and at its release on a
//! node stream.
//!
//! | Method of [`ReplyBudget`] | Used by | Without room |
//! |---|---|---|
//! | `wait_for_room`, `wait_for_call_room` | a handler that is about to start | waits in line |
//! | `reserve`, `reserve_for` | a sink, or any sender that knows its size | waits in line, then charges |
//! | `charge`, `charge_expected` | a queue, or a handler that has started | charges anyway |
//! | `admit` | a handler that has returned | fails an unexpectedly large reply if memory is short |
//!
//! A *share* is the configured limit on the replies to one IP address. The server's free memory can
//! lower that limit; see `util/budget.rs`. `sink_policy.rs` divides a node stream's room among its
//! sinks.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tonic::Status;

use crate::util::{ByteBudget, MemoryBudget, Purpose, Reservation, emit};

/// The size up to which the limits on the number of calls bound replies well enough.
pub(crate) const MAX_SMALL_REPLY_BYTES: usize = 16 * 1024;

/// The bytes that a sink may buffer without plenty of memory.
pub(crate) const SINK_BUFFER_BYTES: usize = 1024 * 1024;

/// The bounds on the time for which one sender can hold up the others. A handler may be waiting for
/// a later request, and a sink's future may no longer be polled.
const MIN_HOLD_UP: Duration = Duration::from_millis(100);
const MAX_HOLD_UP: Duration = Duration::from_secs(1);

/// A plain gRPC call without unread replies skips the line until its address holds this many
/// shares. Without that bound, a client could open many calls and read none of them.
const MAX_SHARES: usize = 3;

/// A plain gRPC call buffers up to this fraction of its address's limit without waiting in line.
/// The fraction is small, because a paused download keeps its buffer.
const SPARE_DIVISOR: usize = 32;

/// Replies vary, so they count as expected up to this multiple of their method's recent size and
/// time.
const TOLERANCE_FACTOR: u32 = 2;

/// Each smaller reply lowers the expected size by this fraction, so that a method with mixed sizes
/// keeps reserving room for its large replies.
const DECAY_DIVISOR: usize = 8;

/// The limits of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

/// The accounts for the replies to one IP address. The default has no limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct AddressReplies {
    unread: Arc<ByteBudget>,
    /// The expected replies of slow handlers. They take memory, but hold up no other call.
    set_aside: Arc<ByteBudget>,
}

impl AddressReplies {
    pub(crate) fn new(limit: usize, memory: &Arc<MemoryBudget>) -> Self {
        let unread = ByteBudget::new(limit).within(memory, Purpose::Replies);
        let set_aside = ByteBudget::new(limit).within(memory, Purpose::Replies);
        Self {
            unread: Arc::new(unread),
            set_aside: Arc::new(set_aside),
        }
    }

    #[cfg(feature = "metrics")]
    pub(crate) fn bytes(&self) -> usize {
        self.unread.bytes() + self.set_aside.bytes()
    }
}

/// The room for the unread replies of one node stream, or of one connection's plain gRPC calls.
#[derive(Debug)]
pub(crate) struct ReplyBudget {
    /// The account of these replies, and its parent: that of the client's IP address.
    own: Arc<ByteBudget>,
    address: Arc<ByteBudget>,
    set_aside: Arc<ByteBudget>,
    /// Whether a node stream's reply queue is at its own limits.
    is_queue_full: AtomicBool,
    /// Held by the first of the waiting senders.
    first_in_line: Mutex<()>,
}

impl ReplyBudget {
    pub(crate) fn new(address: &AddressReplies) -> Arc<Self> {
        Arc::new(Self {
            own: Arc::new(ByteBudget::part_of(&address.unread, usize::MAX)),
            address: Arc::clone(&address.unread),
            set_aside: Arc::clone(&address.set_aside),
            is_queue_full: AtomicBool::new(false),
            first_in_line: Mutex::new(()),
        })
    }

    /// Returns an account for one call, which is full at `limit`.
    pub(crate) fn for_call(&self, limit: usize) -> Arc<ByteBudget> {
        Arc::new(ByteBudget::part_of(&self.own, limit))
    }

    /// Like [`reserve`](Self::reserve), for the account of a plain gRPC `call`.
    pub(crate) async fn reserve_for(&self, call: &Arc<ByteBudget>, bytes: usize) -> Reservation {
        self.wait_for_call_room(call).await;
        Reservation::new(call, bytes)
    }

    /// Like [`wait_for_room`](Self::wait_for_room), for the account of a `call` that is read
    /// separately. While memory lasts, a call without unread replies need not wait for the others.
    pub(crate) async fn wait_for_call_room(&self, call: &ByteBudget) {
        call.wait_for_capacity().await;

        let skip_line = async {
            // Every reply that is read wakes the waiters of the address, so keep those few.
            call.wait_until(|| call.bytes() == 0).await;
            self.address.wait_until(|| self.may_skip_line(call)).await;
        };
        tokio::select! {
            biased;
            () = self.wait_for_room() => {}
            () = skip_line => {}
        }
    }

    fn may_skip_line(&self, call: &ByteBudget) -> bool {
        call.bytes() == 0
            && self.address.is_within(MAX_SHARES)
            && self.address.is_below_drop_threshold(self.address.bytes())
    }

    /// Charges `bytes` without waiting.
    pub(crate) fn charge(&self, bytes: usize) -> Reservation {
        Reservation::new(&self.own, bytes)
    }

    /// Charges the expected reply of a handler that starts, unless its method's replies are small.
    ///
    /// A slow handler keeps its reservation for long, and may be a long poll that waits for a later
    /// request. Its reply is therefore set aside, in a second share of the address. With more, slow
    /// reads would take the memory of other clients.
    pub(crate) fn charge_expected(&self, size: &ReplySize) -> Option<Reservation> {
        let bytes = size.get()?;

        let is_slow = size.usual_time() > MIN_HOLD_UP;
        if is_slow && !self.set_aside.is_full() {
            return Some(Reservation::new(&self.set_aside, bytes));
        }
        Some(self.charge(bytes))
    }

    /// Returns the current limit of the address.
    pub(super) fn max_bytes(&self) -> usize {
        self.address.max_bytes()
    }

    pub(super) fn free_bytes(&self) -> usize {
        self.max_bytes().saturating_sub(self.address.bytes())
    }

    /// Returns whether sinks may buffer more than [`SINK_BUFFER_BYTES`]. Downloads fill any buffer,
    /// so this must leave most of the room to other calls.
    pub(super) fn has_plenty(&self) -> bool {
        self.address.has_plenty()
    }

    /// Returns the size up to which a plain gRPC call may buffer without waiting in line.
    pub(crate) fn spare_bytes(&self) -> usize {
        if self.has_plenty() {
            self.max_bytes() / SPARE_DIVISOR
        } else {
            0
        }
    }

    /// Returns whether another reply may be made. A client without unread replies has room for one,
    /// so that others cannot lock it out.
    #[inline]
    pub(crate) fn has_room(&self) -> bool {
        !self.is_queue_full.load(SeqCst) && (self.own.bytes() == 0 || !self.address.is_full())
    }

    #[inline]
    pub(super) fn set_queue_full(&self, is_full: bool) {
        if self.is_queue_full.load(Relaxed) != is_full {
            self.is_queue_full.store(is_full, SeqCst);
            self.address.wake_waiters();
        }
    }

    /// Waits like [`reserve`](Self::reserve), before the size of the reply is known.
    pub(crate) async fn wait_for_room(&self) {
        self.reserve(0).await;
    }

    /// Charges `bytes` if there is room, or else after the earlier waiters have had theirs.
    pub(crate) async fn reserve(&self, bytes: usize) -> Reservation {
        let mut in_line = pin!(async {
            let _first = self.first_in_line.lock().await;
            self.address.wait_until(|| self.has_room()).await;
            self.charge(bytes)
        });

        // The first waiter may no longer be polled, so check for room after each timeout.
        while !self.has_room() {
            emit!(trace, unread = self.own.bytes(), "waiting for reply room");
            if let Ok(reservation) = timeout(MAX_HOLD_UP, &mut in_line).await {
                return reservation;
            }
        }

        self.charge(bytes)
    }

    /// Checks the reply of a handler that ran beside others, and had `reserved` bytes for it.
    ///
    /// # Errors
    ///
    /// If the reply is unexpectedly large, and the server's memory is nearly used up.
    pub(crate) fn admit(&self, bytes: usize, reserved: Option<Reservation>) -> Result<(), Status> {
        // The reply replaces its reservation, which must not count as unread below.
        let reserved_bytes = reserved.as_ref().map_or(0, Reservation::bytes);
        drop(reserved);

        let max_expected_bytes = TOLERANCE_FACTOR as usize * reserved_bytes;
        let is_expected = bytes <= max_expected_bytes.max(MAX_SMALL_REPLY_BYTES);
        if is_expected || self.own.bytes() == 0 {
            return Ok(());
        }

        // Within the share of their address, clients do not fail for each other's replies.
        let unread_bytes = if self.address.is_within(1) {
            self.own.bytes()
        } else {
            self.address.bytes()
        };
        if self.address.is_below_drop_threshold(unread_bytes) {
            return Ok(());
        }

        Err(Status::resource_exhausted(
            "the client has too many unread replies; read them sooner, make fewer calls at once, \
             or raise Server::memory_budget",
        ))
    }
}

/// The expected size of a method's next reply.
#[derive(Debug, Default)]
pub(crate) struct ReplySize {
    /// A maximum of the recent replies that decays.
    bytes: AtomicUsize,
    /// The time that the last large reply took, unless that was too long to wait for.
    millis: AtomicU64,
}

impl ReplySize {
    /// Returns `None` if the replies have been small.
    #[inline]
    pub(crate) fn get(&self) -> Option<usize> {
        let bytes = self.bytes.load(Relaxed);
        (bytes > MAX_SMALL_REPLY_BYTES).then_some(bytes)
    }

    #[inline]
    pub(crate) fn record(&self, bytes: usize) {
        // Small replies need not write to the shared value.
        let expected = self.get().unwrap_or(0);
        if bytes.max(expected) > MAX_SMALL_REPLY_BYTES {
            let decayed = expected - expected / DECAY_DIVISOR;
            self.bytes.store(bytes.max(decayed), Relaxed);
        }
    }

    fn usual_time(&self) -> Duration {
        Duration::from_millis(self.millis.load(Relaxed))
    }

    /// Runs a `handler`, and returns its reply with the size that `len` finds. If the handler takes
    /// unusually long, as a long poll does, it loses its `reservation` and counts as a small reply.
    pub(crate) async fn observe<F: Future>(
        &self,
        handler: F,
        len: impl FnOnce(&F::Output) -> usize,
        reservation: &mut Option<Reservation>,
    ) -> (F::Output, usize) {
        let start = Instant::now();
        let handler = pin!(handler);

        let reply = match reservation {
            // Boxed, so that the timer does not enlarge the task of every handler.
            Some(_) => Box::pin(self.run_reserved(handler, reservation)).await,
            None => handler.await,
        };

        let bytes = len(&reply);
        self.record(bytes);
        if bytes > MAX_SMALL_REPLY_BYTES && start.elapsed() <= MAX_HOLD_UP {
            let millis = start.elapsed().as_millis() as u64;
            self.millis.store(millis, Relaxed);
        }

        (reply, bytes)
    }

    /// Runs a `handler`, and drops its `reservation` if it takes unusually long.
    async fn run_reserved<F: Future + Unpin>(
        &self,
        mut handler: F,
        reservation: &mut Option<Reservation>,
    ) -> F::Output {
        let hold_up = (TOLERANCE_FACTOR * self.usual_time()).clamp(MIN_HOLD_UP, MAX_HOLD_UP);
        if let Ok(reply) = timeout(hold_up, &mut handler).await {
            return reply;
        }

        self.record(0);
        *reservation = None;
        handler.await
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, poll};
    use tokio::sync::mpsc;
    use tokio::time::sleep;

    use super::*;

    const MIB: usize = 1 << 20;
    const MS: Duration = Duration::from_millis(1);

    /// The limit of the address.
    const LIMIT: usize = 8 * MIB;

    /// Returns a server's memory, and the budgets of two clients at one address.
    fn clients() -> (Arc<MemoryBudget>, [Arc<ReplyBudget>; 2]) {
        let memory = Arc::new(MemoryBudget::new(128 * MIB));
        let address = AddressReplies::new(LIMIT, &memory);
        (memory, [(); 2].map(|()| ReplyBudget::new(&address)))
    }

    fn exhaust(memory: &Arc<MemoryBudget>) -> Reservation {
        Reservation::new(&memory.account(Purpose::Requests), memory.limit())
    }

    /// Runs a handler that makes a reply of `bytes` after `time`.
    async fn handle(
        size: &ReplySize,
        time: Duration,
        bytes: usize,
        reserved: &mut Option<Reservation>,
    ) {
        let observed = size.observe(sleep(time), |()| bytes, reserved).await;
        assert_eq!(observed, ((), bytes));
    }

    #[tokio::test(start_paused = true)]
    async fn waiters_get_room_in_order_and_as_soon_as_it_is_free() {
        for seed in 0..100 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let (_, [budget, _]) = clients();
            let mut unread = vec![budget.charge(LIMIT)];
            let (sender, mut admitted) = mpsc::unbounded_channel();

            let mut waiters = Vec::new();
            for number in 0..30 {
                let budget = Arc::clone(&budget);
                let sender = sender.clone();
                let bytes = rng.usize(1..=4 * MIB);
                let task = async move { sender.send((number, budget.reserve(bytes).await)) };
                waiters.push((number, tokio::spawn(task)));
                sleep(MS).await;
            }

            while !waiters.is_empty() {
                assert!(!budget.has_room(), "seed {seed}: room is unused");
                if rng.u8(..4) == 0 {
                    waiters.remove(rng.usize(..waiters.len())).1.abort();
                }
                unread.remove(rng.usize(..unread.len()));
                sleep(MS).await;
                while let Ok((number, reservation)) = admitted.try_recv() {
                    assert_eq!(number, waiters.remove(0).0, "seed {seed}");
                    assert!(
                        unread.iter().map(Reservation::bytes).sum::<usize>() < LIMIT,
                        "seed {seed}"
                    );
                    unread.push(reservation);
                }
            }

            drop(unread);
            assert_eq!(budget.free_bytes(), LIMIT, "seed {seed}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waiter_that_is_not_polled_holds_up_the_next_only_for_a_while() {
        let (_, [budget, _]) = clients();
        let unread = budget.charge(LIMIT);
        let mut first = pin!(budget.wait_for_room());
        let mut second = pin!(budget.wait_for_room());
        assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
        drop(unread);
        let start = Instant::now();
        timeout(2 * MAX_HOLD_UP, second).await.expect("room");
        assert_eq!(start.elapsed(), MAX_HOLD_UP);
    }

    #[tokio::test(start_paused = true)]
    async fn full_queue_holds_up_replies_until_it_shrinks() {
        let (_, [budget, _]) = clients();
        budget.set_queue_full(true);
        let mut wait = pin!(budget.wait_for_room());
        assert!(poll!(&mut wait).is_pending());
        budget.set_queue_full(false);
        assert!(poll!(&mut wait).is_ready());
    }

    #[test]
    fn client_at_a_full_address_has_room_for_one_reply() {
        let (_, [greedy, other]) = clients();
        let _unread = greedy.charge(LIMIT);
        assert!(other.has_room());
        let _reply = other.charge(1);
        assert!(!other.has_room());
    }

    #[tokio::test(start_paused = true)]
    async fn call_without_unread_replies_passes_the_others_while_memory_lasts() {
        let (memory, [budget, _]) = clients();
        let call = budget.for_call(MIB);
        let reserve = |bytes| budget.reserve_for(&call, bytes).now_or_never();
        let whole = reserve(MIB).expect("room");
        assert!(reserve(1).is_none(), "the call is full");
        drop(whole);

        let mut others = budget.charge(LIMIT);
        let reply = reserve(1).expect("it passes");
        assert!(reserve(1).is_none(), "it has an unread reply");
        drop(reply);
        others.set(MAX_SHARES * LIMIT);
        assert!(reserve(1).is_none(), "the address holds too much");
        others.set(LIMIT);
        let _requests = exhaust(&memory);
        assert!(reserve(1).is_none(), "memory is short");
    }

    #[test]
    fn reply_fails_only_if_it_is_unexpected_and_memory_is_short() {
        let (memory, [greedy, other]) = clients();
        let mut unread = greedy.charge(6 * MIB);
        assert!(greedy.admit(MIB, None).is_ok());
        let _requests = exhaust(&memory);
        assert!(greedy.admit(MIB, None).is_err());
        assert!(greedy.admit(MAX_SMALL_REPLY_BYTES, None).is_ok());
        assert!(greedy.admit(2 * MIB, Some(greedy.charge(MIB))).is_ok());
        assert!(greedy.admit(3 * MIB, Some(greedy.charge(MIB))).is_err());

        let reply = other.charge(1);
        assert!(
            other.admit(MIB, None).is_ok(),
            "the address is within its limit"
        );
        unread.set(LIMIT);
        assert!(other.admit(MIB, None).is_err());
        drop(reply);
        assert!(other.admit(MIB, None).is_ok(), "it has read everything");
    }

    #[test]
    fn sinks_get_larger_buffers_only_while_there_is_plenty() {
        let (memory, [budget, _]) = clients();
        assert!((1..LIMIT / 4).contains(&budget.spare_bytes()));
        let unread = budget.charge(LIMIT / 4);
        assert_eq!(budget.spare_bytes(), 0);
        drop(unread);
        let _requests = Reservation::new(&memory.account(Purpose::Requests), memory.limit() / 4);
        assert_eq!(budget.spare_bytes(), 0);
    }

    #[test]
    fn expected_size_rises_at_once_and_decays_slowly() {
        let size = ReplySize::default();
        size.record(MAX_SMALL_REPLY_BYTES);
        assert_eq!(size.get(), None);
        size.record(8 * MIB);
        size.record(0);
        assert_eq!(size.get(), Some(7 * MIB));
        (0..100).for_each(|_| size.record(0));
        assert_eq!(size.get(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn replies_of_slow_handlers_are_set_aside_up_to_a_limit() {
        let (_, [budget, _]) = clients();
        let size = ReplySize::default();
        assert!(budget.charge_expected(&size).is_none());
        handle(&size, MIN_HOLD_UP, LIMIT, &mut None).await;
        let quick = budget.charge_expected(&size);
        assert!(!budget.has_room());
        drop(quick);

        handle(&size, 2 * MIN_HOLD_UP, LIMIT, &mut None).await;
        let _first = budget.charge_expected(&size);
        assert!(budget.has_room());
        let _second = budget.charge_expected(&size);
        assert!(!budget.has_room());
    }

    #[tokio::test(start_paused = true)]
    async fn long_poll_loses_its_reservation_and_sets_no_usual_time() {
        let (_, [budget, _]) = clients();
        let size = ReplySize::default();
        handle(&size, 200 * MS, MIB, &mut None).await;
        let mut reserved = budget.charge_expected(&size);
        handle(&size, 300 * MS, MAX_SMALL_REPLY_BYTES, &mut reserved).await;
        assert!(reserved.is_some());
        handle(&size, 2 * MAX_HOLD_UP, MIB, &mut reserved).await;
        assert!(reserved.is_none());
        assert_eq!(size.usual_time(), 200 * MS);
    }

    #[cfg(feature = "metrics")]
    #[test]
    fn metrics_count_unread_and_expected_replies() {
        let memory = Arc::default();
        let address = AddressReplies::new(LIMIT, &memory);
        let _unread = Reservation::new(&address.unread, 5);
        let _expected = Reservation::new(&address.set_aside, 2);
        assert_eq!((address.bytes(), memory.used()), (7, 7));
    }
}
