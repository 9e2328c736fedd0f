//! Accounting of sent data that the node has not yet acknowledged.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Code;

use crate::wire::{CallId, Receipt, StreamMessage};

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
    checkpoint: Option<(CallId, Sent)>,
    /// The number of one-way messages that have left the queue.
    taken: u64,
    /// The latest totals of a node that sends receipts. Its replies confirm no one-way message.
    receipt: Option<Receipt>,
    /// The number of error replies to one-way messages, and of those that no receipt counts.
    failures: u64,
    refused: u64,
    /// When the node last settled a message, or got one after it had settled all.
    progress_at: Option<Instant>,
}

/// Running totals of one stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sent {
    /// h2's charge for small frames, in bytes.
    overhead: u64,
    /// The number of enqueued one-way messages.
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

    /// Records that this many one-way messages have left the queue.
    #[inline]
    pub(super) fn take_one_way(&mut self, messages: usize) {
        if messages > 0 && self.unsettled() == 0 {
            self.progress_at = Some(Instant::now());
        }
        self.taken += messages as u64;
        debug_assert!(self.taken <= self.sent.one_way, "{self:?}");
    }

    pub(super) fn expect_receipts(&mut self) {
        self.receipt.get_or_insert_default();
    }

    pub(super) fn has_receipts(&self) -> bool {
        self.receipt.is_some()
    }

    /// Records a receipt, and returns the number of newly lost messages. A node cannot take back a
    /// count, or count more messages than it was sent.
    pub(super) fn add_receipt(&mut self, new: Receipt) -> u64 {
        let old = self.receipt.unwrap_or_default();
        let settled = new.settled.min(self.taken - self.refused).max(old.settled);
        let lost = new.lost.min(settled).max(old.lost);
        if settled > old.settled {
            self.progress_at = Some(Instant::now());
        }
        self.receipt = Some(Receipt::new(settled, lost));
        lost - old.lost
    }

    /// Records an error reply to a one-way message, and returns the number of newly lost messages.
    /// Returns `None` if there are more errors than messages.
    pub(super) fn add_failure(&mut self, is_outside_receipts: bool) -> Option<u64> {
        if self.failures == self.taken {
            return None;
        }
        self.failures += 1;
        let is_uncounted = is_outside_receipts || !self.has_receipts();
        let lost = u64::from(is_uncounted && self.unsettled() > 0);
        self.refused += lost;
        Some(lost)
    }

    /// Returns how long a node with receipts has settled none of its messages, and their number.
    pub(super) fn stall(&self) -> Option<(Duration, u64)> {
        let since = self
            .progress_at
            .filter(|_| self.has_receipts() && self.unsettled() > 0)?;
        Some((since.elapsed(), self.unsettled()))
    }

    /// Returns the number of messages that have left the queue, and whose fate is unknown.
    fn unsettled(&self) -> u64 {
        let Receipt { settled, lost } = self.receipt.unwrap_or_default();
        // The node's numbers are clamped on arrival, so it cannot break these.
        debug_assert!(lost <= settled && settled + self.refused <= self.taken);
        debug_assert!(self.refused <= self.failures && self.failures <= self.taken);
        self.taken - self.refused - settled
    }

    /// Records that the node has answered a half-close with OK.
    pub(super) fn complete(&mut self) {
        self.read = self.sent;
    }

    /// Records an enqueued request, and makes it the checkpoint if one is needed.
    #[inline]
    pub(super) fn add_request(&mut self, call_id: CallId) {
        if self.checkpoint.is_none() && self.sent != self.read {
            self.checkpoint = Some((call_id, self.sent));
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

    /// Records the end of a request. If it is the checkpoint, its reply acknowledges earlier data.
    #[inline]
    pub(super) fn end_request(&mut self, call_id: CallId, end: RequestEnd) {
        if let Some((checkpoint, sent)) = self.checkpoint
            && checkpoint == call_id
        {
            self.checkpoint = None;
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
            if CallId::is_one_way(call_id.get()) {
                self.add_one_way();
            }
            // Its reply will not acknowledge anything on the draining stream.
            draining.end_request(call_id, RequestEnd::Forgotten);
        }
        draining.sent.one_way = draining.sent.one_way.saturating_sub(self.sent.one_way);
        draining
    }

    /// Returns the number of one-way messages that were sent, and are neither confirmed nor counted
    /// as lost. `queued` others are not sent yet.
    pub(super) fn one_way(&self, queued: usize) -> u64 {
        if self.has_receipts() {
            return self.unsettled();
        }
        // A faulty node can answer a request before it is sent.
        let unread = (self.sent.one_way).saturating_sub(self.read.one_way + queued as u64);
        unread.min(self.unsettled())
    }

    pub(super) fn has_sent_one_way(&self) -> bool {
        self.sent.one_way > 0
    }

    /// Returns whether the node has replied to a request after the last one-way message. Unlike a
    /// receipt, that shows that their handlers have returned or released the stream.
    pub(super) fn has_later_reply(&self) -> bool {
        self.read.one_way >= self.sent.one_way
    }

    /// Makes the next request the checkpoint, so that its reply confirms all messages before it.
    pub(super) fn reset_checkpoint(&mut self) {
        self.checkpoint = None;
    }
}
