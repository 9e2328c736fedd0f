//! Backpressure for replies, on both transports.
//!
//! While a client has no room for more unread replies, its handlers wait to start and its sinks
//! wait to send, and they take turns. A handler that has started cannot wait, so it reserves room
//! for the reply that its method is expected to make.
//!
//! | Method of [`ReplyBudget`] | Used by | Without room |
//! |---|---|---|
//! | `wait_for_room`, `wait_for_call_room` | a handler that is about to start | waits in line |
//! | `reserve`, `reserve_for` | a sink, or any sender that knows its size | waits in line, then charges |
//! | `charge`, `charge_expected` | a queue, or a handler that has started | charges anyway |
//! | `admit` | a handler that has returned | fails an unexpectedly large reply if memory is short |

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tonic::Status;

use crate::util::{ByteBudget, MemoryBudget, Purpose, Reservation};

/// The size up to which the limits on the number of calls bound replies well enough.
pub(crate) const MAX_SMALL_REPLY_BYTES: usize = 16 * 1024;

/// The bytes that a sink may buffer without plenty of memory.
pub(crate) const SINK_BUFFER_BYTES: usize = 1024 * 1024;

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

/// The accounts for the replies to one IP address. The default has no limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct AddressReplies {
    unread: Arc<ByteBudget>,
    /// The expected replies of slow handlers. They take memory, but hold up no other call.
    set_aside: Arc<ByteBudget>,
}

impl AddressReplies {
    pub(crate) fn new(limit: usize, memory: &Arc<MemoryBudget>) -> Self {
        let account = || Arc::new(ByteBudget::new(limit).within(memory, Purpose::Replies));
        Self {
            unread: account(),
            set_aside: account(),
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
        let may_pass = async {
            // Every reply that is read wakes the waiters of the address, so keep those few.
            call.wait_until(|| call.bytes() == 0).await;
            let has_memory = || {
                self.address.is_within(MAX_SHARES)
                    && self.address.may_overdraw(self.address.bytes())
            };
            let may_pass = || call.bytes() == 0 && has_memory();
            self.address.wait_until(may_pass).await;
        };
        tokio::select! {
                    biased;
                    () = self.wait_for_room() => {}
                    () = may_pass => {}
        }
    }

    /// Charges `bytes` without waiting.
    pub(crate) fn charge(&self, bytes: usize) -> Reservation {
        Reservation::new(&self.own, bytes)
    }

    /// Charges the expected reply of a handler that starts, unless its method's replies are small.
    ///
    /// A slow handler keeps its reservation for long, and may be a long poll that waits for a later
    /// request. Its reply is therefore set aside, up to a second limit of the address. With more,
    /// slow reads would take the memory of other clients.
    pub(crate) fn charge_expected(&self, size: &ReplySize) -> Option<Reservation> {
        let bytes = size.get()?;
        let is_slow = size.usual_time() > MIN_HOLD_UP;
        Some(if is_slow && !self.set_aside.is_full() {
            Reservation::new(&self.set_aside, bytes)
        } else {
            self.charge(bytes)
        })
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

    /// Returns the size up to which a plain gRPC call may buffer without waiting in line. It is a small part
    /// of the address's limit, because a paused download keeps it.
    pub(crate) fn spare_bytes(&self) -> usize {
        if self.has_plenty() {
            self.max_bytes() / 32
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
        while !self.has_room() {
            tracing::trace!(unread = self.own.bytes(), "waiting for reply room");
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
        let reserved = reserved.map_or(0, |reserved| reserved.bytes());
        let is_expected = bytes <= MAX_SMALL_REPLY_BYTES.max(2 * reserved);
        // Within the limit of their address, clients do not fail for each other's replies.
        let holder = if self.address.is_within(1) {
            &self.own
        } else {
            &self.address
        };
        if is_expected || self.own.bytes() == 0 || self.address.may_overdraw(holder.bytes()) {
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
        Some(self.bytes.load(Relaxed)).filter(|bytes| *bytes > MAX_SMALL_REPLY_BYTES)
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
        let mut handler = pin!(handler);
        let hold_up = (2 * self.usual_time()).clamp(MIN_HOLD_UP, MAX_HOLD_UP);
        let in_time = match reservation {
            Some(_) => timeout(hold_up, &mut handler).await,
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
