//! Counts the one-way messages of a stream as confirmed, lost or still unknown.
//!
//! A node with receipts reports how many messages it has settled, and how many of those it lost.
//! Any other node confirms messages only by answering a later request or a half-close.

use std::time::Duration;

use tokio::time::Instant;

use crate::wire::Receipt;

/// Running totals of the one-way messages of one stream.
#[derive(Debug, Default)]
pub(super) struct OneWayLedger {
    /// The number of messages that have entered the queue.
    enqueued: u64,
    /// The number of messages that have left the queue.
    taken: u64,
    /// The part of `enqueued` that precedes an answered request or half-close.
    dispatched: u64,
    /// The latest totals of a node that sends receipts. Its replies confirm no one-way message.
    receipt: Option<Receipt>,
    /// The number of error replies to one-way messages.
    failures: u64,
    /// The number of those errors that count as losses here, because no receipt counts them.
    refused: u64,
    /// When the node last settled a message, or got one after it had settled all.
    progress_at: Option<Instant>,
}

impl OneWayLedger {
    /// Records that a message has entered the queue.
    #[inline]
    pub(super) fn add_message(&mut self) {
        self.enqueued += 1;
    }

    /// Records that this many messages have left the queue.
    #[inline]
    pub(super) fn take_messages(&mut self, messages: usize) {
        if messages > 0 && self.unsettled() == 0 {
            self.progress_at = Some(Instant::now());
        }

        self.taken += messages as u64;
        debug_assert!(self.taken <= self.enqueued, "{self:?}");
    }

    /// Forgets queued messages that have moved to the next stream.
    pub(super) fn remove_unsent(&mut self, messages: u64) {
        self.enqueued = self.enqueued.saturating_sub(messages);
    }

    #[inline]
    pub(super) fn enqueued(&self) -> u64 {
        self.enqueued
    }

    pub(super) fn has_messages(&self) -> bool {
        self.enqueued > 0
    }

    /// Records that the node has dispatched all messages up to an earlier value of
    /// [`enqueued`](Self::enqueued).
    #[inline]
    pub(super) fn mark_dispatched(&mut self, enqueued: u64) {
        self.dispatched = enqueued;
    }

    #[inline]
    pub(super) fn has_undispatched(&self) -> bool {
        self.enqueued != self.dispatched
    }

    /// Returns whether the node has replied to a request after the last one-way message. Unlike a
    /// receipt, that shows that their handlers have returned or released the stream.
    pub(super) fn has_later_reply(&self) -> bool {
        self.dispatched >= self.enqueued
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

        let is_counted_by_receipt = self.has_receipts() && !is_outside_receipts;
        if is_counted_by_receipt || self.unsettled() == 0 {
            return Some(0);
        }

        self.refused += 1;
        Some(1)
    }

    /// Returns how long a node with receipts has settled none of its messages, and their number.
    pub(super) fn stall(&self) -> Option<(Duration, u64)> {
        let since = self.progress_at?;
        if !self.has_receipts() || self.unsettled() == 0 {
            return None;
        }
        Some((since.elapsed(), self.unsettled()))
    }

    /// Returns the number of one-way messages that were sent, and are neither confirmed nor counted
    /// as lost. `queued` others are not sent yet.
    pub(super) fn unconfirmed(&self, queued: usize) -> u64 {
        if self.has_receipts() {
            return self.unsettled();
        }

        // A faulty node can answer a request before it is sent.
        let unread = self
            .enqueued
            .saturating_sub(self.dispatched + queued as u64);
        unread.min(self.unsettled())
    }

    /// Returns the number of messages that have left the queue, and whose fate is unknown.
    fn unsettled(&self) -> u64 {
        let Receipt { settled, lost } = self.receipt.unwrap_or_default();
        // The node's numbers are clamped on arrival, so it cannot break these.
        debug_assert!(lost <= settled && settled + self.refused <= self.taken);
        debug_assert!(self.refused <= self.failures && self.failures <= self.taken);
        self.taken - self.refused - settled
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn send(ledger: &mut OneWayLedger, messages: usize) {
        (0..messages).for_each(|_| ledger.add_message());
        ledger.take_messages(messages);
    }

    #[test]
    fn each_message_is_counted_once_whatever_the_node_claims() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut ledger = OneWayLedger::default();
            ledger.expect_receipts();

            let mut lost = 0;
            for _ in 0..100 {
                match rng.u8(..3) {
                    0 => send(&mut ledger, rng.usize(..4)),
                    1 => lost += ledger.add_receipt(Receipt::new(rng.u64(..60), rng.u64(..60))),
                    _ => lost += ledger.add_failure(rng.bool()).unwrap_or(0),
                }

                let receipt = ledger.receipt.expect("it is expected");
                let handled = receipt.settled - receipt.lost;
                assert_eq!(
                    handled + lost + ledger.unconfirmed(0),
                    ledger.enqueued,
                    "seed {seed}"
                );
            }
        }
    }

    #[test]
    fn error_counts_as_a_loss_unless_a_receipt_will() {
        let mut ledger = OneWayLedger::default();
        send(&mut ledger, 3);
        assert_eq!(ledger.add_failure(false), Some(1));

        ledger.expect_receipts();
        assert_eq!(ledger.add_failure(false), Some(0));
        assert_eq!(ledger.add_failure(true), Some(1));
        assert_eq!(ledger.add_failure(true), None);
    }

    #[tokio::test(start_paused = true)]
    async fn stall_lasts_from_the_first_unsettled_message_or_the_last_progress() {
        let mut ledger = OneWayLedger::default();
        send(&mut ledger, 2);
        assert_eq!(ledger.stall(), None);

        ledger.expect_receipts();
        sleep(SECOND).await;
        send(&mut ledger, 1);
        for (settled, stall) in [
            (0, Some((SECOND, 3))),
            (1, Some((Duration::ZERO, 2))),
            (3, None),
        ] {
            ledger.add_receipt(Receipt::new(settled, 0));
            assert_eq!(ledger.stall(), stall);
        }
    }
}
