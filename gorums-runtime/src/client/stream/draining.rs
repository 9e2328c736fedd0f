//! Streams that finish their calls after a GOAWAY.

use std::task::{Context, Poll, Waker};

use super::unacked::Unacked;
use crate::wire::{Control, QueueState};

/// A stream that takes no new requests. It stays open until its calls have ended, so that they can
/// be cancelled.
#[derive(Debug)]
pub(super) struct DrainingStream {
    /// Holds control messages only.
    pub(super) queue: QueueState,
    pub(super) unacked: Unacked,
    /// The number of unanswered requests.
    in_flight: usize,
    /// The task that closes the stream once it is idle.
    closer: Option<Waker>,
}

impl DrainingStream {
    /// Starts to drain the stream of `queue`, and tells the server that no more requests follow on
    /// it.
    pub(super) fn new(mut queue: QueueState, unacked: Unacked, in_flight: usize) -> Self {
        queue.push_control(&Control::LastRequest.encode());
        Self {
            queue,
            unacked,
            in_flight,
            closer: None,
        }
    }

    /// Records that a request on this stream was answered or cancelled.
    pub(super) fn end_request(&mut self) {
        self.in_flight -= 1;
        if let Some(closer) = self.closer.take_if(|_| self.in_flight == 0) {
            closer.wake();
        }
    }

    /// Ends the stream's request body. Returns how many one-way messages may be lost.
    pub(super) fn end(mut self) -> u64 {
        self.queue.close();
        self.unacked.one_way(0)
    }

    /// Returns `Ready` when no request is in flight.
    pub(super) fn poll_idle(&mut self, cx: &Context<'_>) -> Poll<()> {
        if self.in_flight == 0 {
            return Poll::Ready(());
        }
        self.closer = Some(cx.waker().clone());
        Poll::Pending
    }
}
