//! Backpressure for replies, on both transports.
//!
//! While a client has no room for more unread replies, its handlers wait to start and its sinks
//! wait to send, and they take turns. A handler that has started cannot wait, so it reserves room
//! for the reply that its method is expected to make.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tonic::Status;

use crate::util::{ByteBudget, Reservation};

/// The size up to which the limits on the number of calls bound replies well enough.
pub(crate) const MAX_SMALL_REPLY_BYTES: usize = 16 * 1024;

/// The bounds on the time for which one sender can hold up the others. A handler may be waiting for
/// a later request, and a sink's future may no longer be polled.
const MIN_HOLD_UP: Duration = Duration::from_millis(100);
const MAX_HOLD_UP: Duration = Duration::from_secs(1);

/// The multiple of its peer's limit up to which a call without unread replies passes the others.
const MAX_SHARES: usize = 3;

/// The limits of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

/// The room for the unread replies of one node stream, or of one connection's plain gRPC calls.
#[derive(Debug)]
pub(crate) struct ReplyBudget {
    /// The account of these replies, and its parent: that of the client's IP address.
    own: Arc<ByteBudget>,
    address: Arc<ByteBudget>,
    /// Whether a node stream's reply queue is at its own limits.
    is_queue_full: AtomicBool,
    /// Held by the first of the waiting senders.
    turn: Mutex<()>,
}

impl ReplyBudget {
    pub(crate) fn new(address: &Arc<ByteBudget>) -> Arc<Self> {
        Arc::new(Self {
            own: Arc::new(ByteBudget::part_of(address, usize::MAX)),
            address: Arc::clone(address),
            is_queue_full: AtomicBool::new(false),
            turn: Mutex::new(()),
        })
    }

    /// Returns an account for one call, which is full at `limit`.
    pub(crate) fn for_call(&self, limit: usize) -> Arc<ByteBudget> {
        Arc::new(ByteBudget::part_of(&self.own, limit))
    }

    /// Like [`reserve`](Self::reserve), for the account of a `call` that is read separately. While
    /// memory lasts, a call without unread replies need not wait for the others.
    pub(crate) async fn reserve_for(&self, call: &Arc<ByteBudget>, bytes: usize) -> Reservation {
        call.wait_for_capacity().await;
        let may_pass = async {
            // Every reply that is read wakes the waiters of the address, so keep those few.
            call.wait_until(|| call.bytes() == 0).await;
            let has_memory = || self.address.is_within(MAX_SHARES) && self.address.may_overdraw();
            let may_pass = || call.bytes() == 0 && has_memory();
            self.address.wait_until(may_pass).await;
        };
        tokio::select! {
            biased;
            _ = self.reserve(0) => {}
            () = may_pass => {}
        }
        Reservation::new(call, bytes)
    }

    /// Charges `bytes` without waiting.
    pub(crate) fn charge(&self, bytes: usize) -> Reservation {
        Reservation::new(&self.own, bytes)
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

    /// Charges `bytes` if there is room, or else after the earlier waiters have had theirs.
    pub(crate) async fn reserve(&self, bytes: usize) -> Reservation {
        let mut in_turn = pin!(async {
            let _turn = self.turn.lock().await;
            self.address.wait_until(|| self.has_room()).await;
            self.charge(bytes)
        });
        while !self.has_room() {
            if let Ok(reservation) = timeout(MAX_HOLD_UP, &mut in_turn).await {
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
        let reserved = reserved.map_or(0, |it| it.bytes());
        let is_expected = bytes <= MAX_SMALL_REPLY_BYTES.max(2 * reserved);
        if is_expected || self.own.bytes() == 0 || self.address.may_overdraw() {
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
        Some(self.bytes.load(Relaxed)).filter(|it| *it > MAX_SMALL_REPLY_BYTES)
    }

    #[inline]
    pub(crate) fn record(&self, bytes: usize) {
        // Small replies need not write to the shared value.
        let expected = self.get().unwrap_or(0);
        if bytes.max(expected) > MAX_SMALL_REPLY_BYTES {
            self.bytes
                .store(bytes.max(expected - expected / 8), Relaxed);
        }
    }

    /// Runs a `handler`, and returns its reply with the size that `len` finds. If the handler takes
    /// unusually long, as a long poll does, it loses its `reservation` and counts as a small reply.
    pub(crate) async fn observe<F: Future>(
        &self,
        handler: F,
        len: impl FnOnce(&F::Output) -> usize,
        reservation: &mut Option<Reservation>,
    ) -> (F::Output, usize) {
        let (start, mut handler) = (Instant::now(), pin!(handler));
        let usual = Duration::from_millis(self.millis.load(Relaxed));
        let in_time = match reservation {
            Some(_) => timeout((2 * usual).clamp(MIN_HOLD_UP, MAX_HOLD_UP), &mut handler).await,
            None => Ok(handler.as_mut().await),
        };
        let reply = match in_time {
            Ok(reply) => reply,
            Err(_) => {
                self.record(0);
                *reservation = None;
                handler.await
            }
        };
        let bytes = len(&reply);
        self.record(bytes);
        if bytes > MAX_SMALL_REPLY_BYTES && start.elapsed() <= MAX_HOLD_UP {
            self.millis
                .store(start.elapsed().as_millis() as u64, Relaxed);
        }
        (reply, bytes)
    }
}
