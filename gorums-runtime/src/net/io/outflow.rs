//! Tells whether the requests of one lane still leave the client.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use tokio::sync::SetOnce;
use tokio::time::Instant;

use crate::rpc::{STUCK_AFTER, StuckClock};
use crate::util::{Mutex, guarded};

/// The size from which a write carries requests. Smaller ones may be keepalives, or the headers of
/// requests whose data must wait.
const MIN_DATA_WRITE_BYTES: usize = 4096;

/// The progress of one lane's connections, and the plain gRPC requests that wait for them.
#[derive(Debug, Default)]
pub(crate) struct Outflow(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The number of tickets whose requests are not written.
    unwritten: usize,
    clock: StuckClock,
    /// The last time that the node took data, or reported on a message stream.
    advanced_at: Option<Instant>,
}

impl Outflow {
    /// Counts a plain gRPC request until it is written, or its ticket is dropped.
    pub(crate) fn enqueue(self: &Arc<Self>) -> Arc<Ticket> {
        let mut state = self.0.lock();
        state.unwritten += 1;
        state.clock.start();

        Arc::new(Ticket {
            outflow: Arc::clone(self),
            written_at: SetOnce::new(),
        })
    }

    fn dequeue(&self) {
        let mut state = self.0.lock();
        state.unwritten -= 1;
        if state.unwritten == 0 {
            state.clock.stop();
        }
    }

    /// Records that a connection has accepted a part of `bytes` bytes. On a slow link, that can be
    /// the only progress for minutes.
    #[inline]
    pub(crate) fn record_write(&self, bytes: usize) {
        if bytes >= MIN_DATA_WRITE_BYTES {
            self.record_advance();
        }
    }

    /// Records progress that concerns every queue of the lane.
    pub(crate) fn record_advance(&self) {
        self.0.lock().advanced_at = Some(Instant::now());
    }

    /// Returns the time from which the node is stuck for plain gRPC requests, if any is waiting.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        let stuck_at = self.0.lock().clock.stuck_at()?;
        Some(self.postpone(stuck_at))
    }

    /// Postpones the time from which a queue is stuck, if the lane has advanced since.
    pub(crate) fn postpone(&self, stuck_at: Instant) -> Instant {
        match self.0.lock().advanced_at {
            Some(advanced_at) => stuck_at.max(advanced_at + STUCK_AFTER),
            None => stuck_at,
        }
    }
}

/// The place of one plain gRPC request in an [`Outflow`].
#[derive(Debug)]
pub(crate) struct Ticket {
    outflow: Arc<Outflow>,
    written_at: SetOnce<Instant>,
}

impl Ticket {
    /// Counts the request as written once HTTP/2 drops the returned `frame`.
    pub(crate) fn track(self: &Arc<Self>, frame: Bytes) -> Bytes {
        guarded(frame, WrittenOnDrop(Arc::downgrade(self)))
    }

    /// Waits until the request is written, and returns that time.
    pub(crate) async fn written(&self) -> Instant {
        *self.written_at.wait().await
    }

    /// Records that the node has responded to the request.
    pub(crate) fn record_response(&self) {
        self.outflow.0.lock().clock.record_progress(Instant::now);
    }

    /// Returns the time from which the node is stuck, unless the request is written.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        if self.written_at.initialized() {
            return None;
        }
        self.outflow.stuck_at()
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if !self.written_at.initialized() {
            self.outflow.dequeue();
        }
    }
}

struct WrittenOnDrop(Weak<Ticket>);

impl Drop for WrittenOnDrop {
    fn drop(&mut self) {
        let Some(ticket) = self.0.upgrade() else {
            return;
        };

        let is_first = ticket.written_at.set(Instant::now()).is_ok();
        if is_first {
            ticket.outflow.dequeue();
        }
    }
}
