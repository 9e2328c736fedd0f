//! Tells whether the requests of one lane still leave the client.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::SetOnce;
use tokio::time::Instant;

use crate::rpc::{STUCK_AFTER, StuckClock};
use crate::util::{Mutex, guarded};

/// The size from which a write carries requests. Smaller ones may be keepalives, or the headers of
/// requests whose data must wait.
const MIN_DATA_WRITE_BYTES: usize = 4096;

/// The time within which a new request continues the wait of one that has given up. Only a request
/// can show that the node takes requests again.
const MAX_GAP: Duration = Duration::from_secs(1);

/// The writes of one lane's connections, and the plain gRPC requests that wait for them.
#[derive(Debug, Default)]
pub(crate) struct Outflow(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The number of requests that wait to be written.
    waiting: usize,
    clock: StuckClock,
    /// When the latest request left, if it was not written.
    abandoned_at: Option<Instant>,
    /// When a connection last took data.
    wrote_at: Option<Instant>,
}

impl Outflow {
    /// Counts a plain gRPC request until it is written or abandoned.
    pub(crate) fn enqueue(self: &Arc<Self>) -> Arc<Ticket> {
        let mut state = self.0.lock();
        let continues_wait = state.abandoned_at.is_some_and(|at| at.elapsed() <= MAX_GAP);
        if state.waiting == 0 && !continues_wait {
            state.clock.stop();
        }
        state.waiting += 1;
        state.clock.start();

        Arc::new(Ticket {
            outflow: Arc::clone(self),
            left_at: SetOnce::new(),
        })
    }

    /// Records that a connection has accepted a part of `bytes` bytes. On a slow link, that can be
    /// the only progress for minutes.
    #[inline]
    pub(crate) fn record_write(&self, bytes: usize) {
        if bytes >= MIN_DATA_WRITE_BYTES {
            self.0.lock().wrote_at = Some(Instant::now());
        }
    }

    /// Records that the node has responded to a plain gRPC request.
    pub(crate) fn record_response(&self) {
        let mut state = self.0.lock();
        if state.waiting > 0 {
            state.clock.record_progress(Instant::now);
        } else {
            state.clock.stop();
        }
    }

    /// Returns the time from which the node is stuck for plain gRPC requests, if any is waiting.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        let state = self.0.lock();
        let stuck_at = state.clock.stuck_at().filter(|_| state.waiting > 0)?;
        drop(state);
        Some(self.postpone(stuck_at))
    }

    /// Postpones the time from which a queue is stuck, if a connection has taken data since.
    pub(crate) fn postpone(&self, stuck_at: Instant) -> Instant {
        match self.0.lock().wrote_at {
            Some(wrote_at) => stuck_at.max(wrote_at + STUCK_AFTER),
            None => stuck_at,
        }
    }
}

/// The place of one plain gRPC request in an [`Outflow`]. Dropping it abandons the request.
#[derive(Debug)]
pub(crate) struct Ticket {
    outflow: Arc<Outflow>,
    left_at: SetOnce<Instant>,
}

/// The way in which a request stops waiting.
#[derive(PartialEq, Eq)]
enum Exit {
    Written,
    Abandoned,
}

impl Ticket {
    /// Counts the request as written once HTTP/2 drops the returned `frame`. A cancellation drops it
    /// too, so the ticket must be dropped first.
    pub(crate) fn track(self: &Arc<Self>, frame: Bytes) -> Bytes {
        guarded(frame, WrittenOnDrop(Arc::downgrade(self)))
    }

    /// Waits until the request is written, and returns that time.
    pub(crate) async fn written(&self) -> Instant {
        *self.left_at.wait().await
    }

    /// Returns the time from which the node is stuck, unless the request is written.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        if self.left_at.initialized() {
            return None;
        }
        self.outflow.stuck_at()
    }

    /// Ends the request's wait, unless that has ended.
    fn leave(&self, exit: Exit) {
        if self.left_at.initialized() {
            return;
        }
        let now = Instant::now();
        let Ok(()) = self.left_at.set(now) else {
            return;
        };

        let mut state = self.outflow.0.lock();
        state.waiting -= 1;
        state.abandoned_at = (exit == Exit::Abandoned).then_some(now);
        if exit == Exit::Written {
            state.clock.record_progress(|| now);
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.leave(Exit::Abandoned);
    }
}

struct WrittenOnDrop(Weak<Ticket>);

impl Drop for WrittenOnDrop {
    fn drop(&mut self) {
        if let Some(ticket) = self.0.upgrade() {
            ticket.leave(Exit::Written);
        }
    }
}
