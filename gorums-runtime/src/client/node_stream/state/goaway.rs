//! Switches from a stream to the next after a GOAWAY.

use super::{DrainMode, DrainingStream, NeedsOpen, Request, StreamState};
use crate::wire::{CallId, Control, GrpcFrame, StreamNumber};

impl StreamState {
    /// Starts to drain `stream` in [`DrainMode::Marker`]. Unsent messages move to the stream
    /// `next`, which the caller must open.
    pub(in crate::client::node_stream) fn start_drain(
        &mut self,
        stream: StreamNumber,
        next: StreamNumber,
    ) -> NeedsOpen {
        let Some(mut draining) = self.split_off(stream, next, DrainMode::Marker) else {
            return NeedsOpen(false);
        };

        draining.queue.push_control(&Control::LastRequest.encode());
        self.draining.push(draining);
        NeedsOpen(true)
    }

    /// Starts to drain `stream` in [`DrainMode::Barrier`]. The caller must open the stream `next`
    /// once `barrier` has ended.
    pub(in crate::client::node_stream) fn start_drain_with_barrier(
        &mut self,
        stream: StreamNumber,
        next: StreamNumber,
        call_id: CallId,
        frame: &GrpcFrame,
        mut barrier: Request,
    ) -> NeedsOpen {
        let Some(mut draining) = self.split_off(stream, next, DrainMode::Barrier) else {
            return NeedsOpen(false);
        };

        barrier.stream = Some(stream);
        self.requests.insert(call_id, barrier);
        draining.send_barrier(call_id, frame);
        self.draining.push(draining);

        let stragglers: Vec<CallId> = self.stragglers.times().map(|(id, _)| id).collect();
        for straggler in stragglers {
            self.forget_if_endless(straggler);
        }
        NeedsOpen(true)
    }

    /// Forgets a straggler that would keep its draining stream open, because the server does not
    /// mark the end of its replies.
    #[cold]
    pub(super) fn forget_if_endless(&mut self, straggler: CallId) {
        if let Some(request) = self.requests.get(straggler)
            && request.streams_replies()
            && let Some(stream) = request.stream
            && self.drain_mode(stream) == Some(DrainMode::Barrier)
        {
            self.forget(straggler);
        }
    }

    /// Returns the mode of `stream` if it is draining.
    pub(super) fn drain_mode(&mut self, stream: StreamNumber) -> Option<DrainMode> {
        self.draining(stream).map(|draining| draining.mode)
    }

    /// Makes `next` the current stream, and returns the rest of `stream`. Returns `None` if
    /// `stream` takes no new requests anyway.
    fn split_off(
        &mut self,
        stream: StreamNumber,
        next: StreamNumber,
        mode: DrainMode,
    ) -> Option<DrainingStream> {
        if self.queue.stream() != stream || self.queue.is_closed() {
            return None;
        }

        for call_id in self.queue.call_ids() {
            if let Some(request) = self.requests.get_mut(call_id) {
                request.stream = Some(next);
            }
        }
        let in_flight = self
            .requests
            .iter()
            .filter(|(_, request)| request.stream == Some(stream))
            .count();

        let unacked = self.unacked.start_drain(self.queue.call_ids());
        let queue = self.queue.hand_over(next);
        self.reset_negotiation();
        Some(DrainingStream::new(mode, queue, unacked, in_flight))
    }
}
