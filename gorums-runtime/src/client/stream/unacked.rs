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

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn send(unacked: &mut Unacked, messages: usize) {
        (0..messages).for_each(|_| unacked.add_one_way());
        unacked.take_one_way(messages);
    }

    fn call(unacked: &mut Unacked, end: RequestEnd) {
        unacked.add_request(CallId::call(9));
        unacked.end_request(CallId::call(9), end);
    }

    #[test]
    fn each_message_is_counted_once_whatever_the_node_claims() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut unacked = Unacked::default();
            unacked.expect_receipts();
            let mut lost = 0;
            for _ in 0..100 {
                match rng.u8(..3) {
                    0 => send(&mut unacked, rng.usize(..4)),
                    1 => lost += unacked.add_receipt(Receipt::new(rng.u64(..60), rng.u64(..60))),
                    _ => lost += unacked.add_failure(rng.bool()).unwrap_or(0),
                }
                let receipt = unacked.receipt.expect("it is expected");
                let handled = receipt.settled - receipt.lost;
                assert_eq!(
                    handled + lost + unacked.one_way(0),
                    unacked.sent.one_way,
                    "seed {seed}"
                );
            }
        }
    }

    #[test]
    fn error_counts_as_a_loss_unless_a_receipt_will() {
        let mut unacked = Unacked::default();
        send(&mut unacked, 3);
        assert_eq!(unacked.add_failure(false), Some(1));
        unacked.expect_receipts();
        assert_eq!(unacked.add_failure(false), Some(0));
        assert_eq!(unacked.add_failure(true), Some(1));
        assert_eq!(unacked.add_failure(true), None);
    }

    #[test]
    fn without_receipts_a_reply_confirms_the_messages_before_its_request() {
        let mut unacked = Unacked::default();
        assert!(!unacked.has_sent_one_way());
        unacked.add_request(CallId::call(1));
        send(&mut unacked, 3);
        call(&mut unacked, RequestEnd::Rejected);
        call(&mut unacked, RequestEnd::Forgotten);
        assert_eq!(unacked.one_way(0), 3);

        unacked.add_request(CallId::call(2));
        send(&mut unacked, 2);
        unacked.add_request(CallId::call(4));
        unacked.end_request(CallId::call(2), RequestEnd::Dispatched);
        unacked.add_one_way();
        assert_eq!(unacked.one_way(1), 2);
        assert!(unacked.has_sent_one_way() && !unacked.has_later_reply());

        // A barrier does not wait for the reply to an earlier request.
        unacked.add_request(CallId::call(3));
        unacked.reset_checkpoint();
        call(&mut unacked, RequestEnd::Dispatched);
        assert!(unacked.has_later_reply());
    }

    #[test]
    fn unsent_messages_move_to_the_next_stream() {
        let mut unacked = Unacked::default();
        send(&mut unacked, 2);
        unacked.add_one_way();
        let mut draining = unacked.start_drain([CallId::one_way(3)].into_iter());
        unacked.take_one_way(1);
        assert_eq!((draining.one_way(0), unacked.one_way(0)), (2, 1));
        draining.complete();
        assert_eq!(draining.one_way(0), 0);
    }

    #[test]
    fn small_frames_are_padded_until_the_node_has_read_them() {
        let mut unacked = Unacked::default();
        for end in [
            RequestEnd::Rejected,
            RequestEnd::Dispatched,
            RequestEnd::Rejected,
        ] {
            let unpadded = (0..2000).filter(|_| !unacked.add_frame(128)).count();
            assert_eq!(unpadded, 1024);
            assert!(!unacked.add_frame(0) && !unacked.add_frame(SMALL_FRAME_BYTES));
            call(&mut unacked, end);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn stall_lasts_from_the_first_unsettled_message_or_the_last_progress() {
        let mut unacked = Unacked::default();
        send(&mut unacked, 2);
        assert_eq!(unacked.stall(), None);
        unacked.expect_receipts();
        sleep(SECOND).await;
        send(&mut unacked, 1);
        for (settled, stall) in [
            (0, Some((SECOND, 3))),
            (1, Some((Duration::ZERO, 2))),
            (3, None),
        ] {
            unacked.add_receipt(Receipt::new(settled, 0));
            assert_eq!(unacked.stall(), stall);
        }
    }

    #[test]
    fn errors_that_can_overtake_the_backlog_count_as_rejections() {
        for (code, is_rejection) in [
            (Code::Unavailable, true),
            (Code::OutOfRange, true),
            (Code::ResourceExhausted, true),
            (Code::NotFound, false),
        ] {
            // A message whose only field is a status with this code.
            let bytes = bytes::Bytes::from(vec![0x1a, 2, 0x08, code as u8]);
            let reply = StreamMessage::decode(&bytes, &bytes).expect("it is well-formed");
            assert_eq!(
                matches!(RequestEnd::of(&reply), RequestEnd::Rejected),
                is_rejection
            );
        }
    }
}
