//! Streams that finish their calls after a GOAWAY.

use std::task::{Context, Poll, Waker};

use super::unacked::Unacked;
use crate::wire::{CallId, GrpcFrame, QueueState};

/// The way in which requests keep their order from a draining stream to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DrainMode {
    /// The client marks the stream's last request, and the server orders the two streams.
    Marker,
    /// The stream's last request is a barrier, and the next stream waits for its reply.
    ///
    /// This is for Go servers. They lack our control messages, do not order our streams, and may
    /// drop their backlog at a half-close.
    Barrier,
}

/// A stream that takes no new requests. It stays open until its calls have ended, so that they can
/// be cancelled.
#[derive(Debug)]
pub(super) struct DrainingStream {
    pub(super) mode: DrainMode,
    /// Holds only control messages and the barrier.
    pub(super) queue: QueueState,
    pub(super) unacked: Unacked,
    /// The number of unanswered requests.
    in_flight: usize,
    /// The task that closes the stream once it is idle.
    closer: Option<Waker>,
}

impl DrainingStream {
    pub(super) fn new(
        mode: DrainMode,
        queue: QueueState,
        unacked: Unacked,
        in_flight: usize,
    ) -> Self {
        Self {
            mode,
            queue,
            unacked,
            in_flight,
            closer: None,
        }
    }

    /// Enqueues the stream's last request. Its reply confirms all one-way messages.
    pub(super) fn send_barrier(&mut self, call_id: CallId, frame: &GrpcFrame) {
        self.unacked.reset_checkpoint();
        self.unacked.add_request(call_id);
        self.in_flight += 1;
        self.queue.push_control(frame);
    }

    /// Records that a request on this stream was answered or cancelled.
    pub(super) fn end_request(&mut self) {
        self.in_flight -= 1;
        if self.in_flight > 0 {
            return;
        }

        if let Some(closer) = self.closer.take() {
            closer.wake();
        }
    }

    /// Ends the stream's request body. Returns how many one-way messages may be lost.
    pub(super) fn end(mut self) -> u64 {
        self.queue.close();
        self.unacked.one_way.unconfirmed(0)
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
