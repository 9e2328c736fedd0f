//! Accounting of sent data that the node has not yet acknowledged with a reply.

use tonic::Code;

use crate::wire::{CallId, StreamMessage};

/// h2 0.4 charges `256 - len` bytes for each buffered DATA frame shorter than 256 bytes, and closes
/// the connection when the total is too high.
pub(super) const SMALL_FRAME_BYTES: usize = 256;

/// The limit on that charge for unacknowledged frames. Beyond it, frames are padded, so that flow
/// control stops the client first. With the smallest server window, h2 closes the connection at 512
/// KiB.
const MAX_OVERHEAD_BYTES: u64 = 128 * 1024;

/// The data that the node may not have read yet. The node reads in order, so a reply acknowledges
/// everything before its request.
#[derive(Debug, Default)]
pub(super) struct Unacked {
    sent: Sent,
    read: Sent,
    /// An unanswered request, and the totals that its reply will acknowledge.
    probe: Option<(CallId, Sent)>,
}

/// Running totals of one stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sent {
    /// h2's charge for small frames, in bytes.
    overhead: u64,
    /// The number of one-way messages.
    one_way: u64,
}

/// How a request ended, which tells how far the node got with earlier messages.
#[derive(Clone, Copy, Debug)]
pub(super) enum RequestEnd {
    /// The node has started the handlers of all earlier messages.
    Dispatched,
    /// The node has read all earlier messages. They may still be in its backlog, since a rejection
    /// can overtake them.
    Rejected,
    /// The request ended without a reply, so it acknowledges nothing.
    Forgotten,
}

impl RequestEnd {
    #[inline]
    pub(super) fn of(reply: &StreamMessage<'_>) -> Self {
        match reply.failure().map(|status| status.code()) {
            Some(Code::OutOfRange | Code::ResourceExhausted | Code::Unavailable) => Self::Rejected,
            _ => Self::Dispatched,
        }
    }
}

impl Unacked {
    pub(super) fn add_one_way(&mut self) {
        self.sent.one_way += 1;
    }

    /// Records an enqueued request, and makes it the probe if one is needed.
    #[inline]
    pub(super) fn add_request(&mut self, call_id: CallId) {
        if self.probe.is_none() && self.sent != self.read {
            self.probe = Some((call_id, self.sent));
        }
    }

    /// Records a DATA frame of `bytes` bytes. Returns `true` if it must be padded.
    #[inline]
    pub(super) fn add_frame(&mut self, bytes: usize) -> bool {
        if !(1..SMALL_FRAME_BYTES).contains(&bytes) {
            return false;
        }
        if self.sent.overhead - self.read.overhead >= MAX_OVERHEAD_BYTES {
            return true;
        }
        self.sent.overhead += (SMALL_FRAME_BYTES - bytes) as u64;
        false
    }

    /// Records the end of a request. If it is the probe, its reply acknowledges earlier data.
    #[inline]
    pub(super) fn end_request(&mut self, call_id: CallId, end: RequestEnd) {
        if let Some((probe, sent)) = self.probe
            && probe == call_id
        {
            self.probe = None;
            match end {
                RequestEnd::Dispatched => self.read = sent,
                RequestEnd::Rejected => self.read.overhead = sent.overhead,
                RequestEnd::Forgotten => {}
            }
        }
    }

    /// Splits the accounting at a GOAWAY. `self` keeps the `unsent` messages for the next stream,
    /// and the result covers the draining stream.
    pub(super) fn start_drain(&mut self, unsent: impl Iterator<Item = CallId>) -> Self {
        let mut draining = std::mem::take(self);
        for call_id in unsent {
            if call_id.one_way_index().is_some() {
                self.add_one_way();
            }
            // Its reply will not acknowledge anything on the draining stream.
            draining.end_request(call_id, RequestEnd::Forgotten);
        }
        draining.sent.one_way = draining.sent.one_way.saturating_sub(self.sent.one_way);
        draining
    }

    /// Returns the number of one-way messages that the node has not confirmed.
    pub(super) fn one_way(&self) -> u64 {
        // A faulty node can answer a request before it is sent.
        self.sent.one_way.saturating_sub(self.read.one_way)
    }

    pub(super) fn has_sent_one_way(&self) -> bool {
        self.sent.one_way > 0
    }

    /// Makes the next request the probe, so that its reply confirms all messages before it.
    pub(super) fn reset_probe(&mut self) {
        self.probe = None;
    }

    /// Resets the accounting at the end of a stream. Returns how many one-way messages may be lost.
    pub(super) fn end_stream(&mut self) -> u64 {
        let lost = self.one_way();
        *self = Self::default();
        lost
    }
}
