//! Decides whether a sink on a node stream may buffer its next reply.
//!
//! A *waiting* reply is one that `ReplyStreams` has buffered, and not yet moved to the send queue.
//! While there are none, this policy is not used: sinks wait only for the `ReplyBudget`.
//!
//! A watch needs a deep buffer, because its writer must not wait. A download fills any buffer, and
//! must leave room to the other calls. The runtime cannot tell the two apart, so [`decide`] offers
//! every reply these places, in order:
//!
//! | Place | With default limits, it is full at | The sink waits for |
//! |---|---|---|
//! | the call's *own buffer* | 1 MiB of this call, and sooner as the free room shrinks | nothing |
//! | the *common buffer*, while memory is plentiful | 16 MiB of all calls | nothing, unless its call is alone on a fast link |
//! | the call's *allowance* | 256 KiB of this call, even if single replies hold all the room | the budget |
//! | the *overdraft* | one reply of this call | the stream's only permit, and then the budget |
//!
//! The sizes do not add up: each counts the replies in the other places too. The reply that fills
//! an own buffer or an allowance may exceed it. The first three places also limit the number of
//! replies. A reply that fits nowhere waits for the next round.

use tokio::time::Instant;

use super::budget::{Capacity, SINK_BUFFER_BYTES};
use super::send_buffer::Amount;

/// Sinks leave this fraction of a limit in bytes unused, so that handlers can start beside any
/// number of downloads.
const HANDLER_BYTES_DIVISOR: usize = 8;

/// Once only this fraction of the limit on messages is free, the rest is rationed. A watch with
/// tiny events would otherwise fill the queue long before its buffer.
const RATIONED_MESSAGES_DIVISOR: usize = 4;

/// One call takes at most this fraction of the remaining room, so that some is always left for the
/// next call.
const PER_CALL_DIVISOR: usize = 8;

/// The common buffer is this fraction of the stream's limit. Downloads keep that buffer full, so
/// most of the limit must remain for other calls.
const COMMON_BUFFER_DIVISOR: usize = 4;

/// Allowances take at most this fraction of the limit on messages, and leave the rest to the single
/// replies that they compete with.
const ALLOWANCE_MESSAGES_DIVISOR: usize = 2;

/// The size at which a call stops competing with handlers for the last room.
const MAX_ALLOWANCE_BYTES: usize = 256 * 1024;

/// The event for which a sink must wait before it buffers a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SinkWait {
    None,
    /// Room in the `ReplyBudget`, for which the sink competes with handlers.
    Budget,
    /// The stream's only permit to exceed an allowance. Without the overdraft, large replies would
    /// starve beside small ones.
    Overdraft,
    /// The next round, which shortens the call's buffer.
    Round,
    /// The next round or the given time, whichever comes first. The time may have passed.
    RoundOr(Instant),
}

/// A snapshot of a node stream that has waiting replies, as one of its sinks sees it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Occupancy {
    /// The waiting replies of the sink's own call.
    pub(super) own: Amount,
    /// The waiting replies of all calls, and the number of those calls.
    pub(super) waiting: Amount,
    pub(super) waiting_calls: usize,
    /// The waiting replies and the send queue together, and their limits.
    pub(super) unsent: Amount,
    pub(super) capacity: Capacity,
    /// The share of the client's IP address, as lowered by free memory, and its unused part.
    pub(super) address_max_bytes: usize,
    pub(super) address_free_bytes: usize,
    /// Whether less than a quarter of that share and of the server's memory is in use.
    pub(super) has_plenty: bool,
    /// The time from which the current round counts as slow.
    pub(super) slow_from: Instant,
}

/// Returns the wait before a sink may buffer a reply of `len` bytes.
pub(super) fn decide(stream: &Occupancy, len: usize) -> SinkWait {
    let fits_a_buffer = stream.fits_own_buffer(len) || stream.fits_common_buffer(len);
    if fits_a_buffer && stream.fits_another_message() {
        // On a fast link, the common buffer would only slow a lone download, because its replies
        // would drop out of the processor's cache.
        if stream.waiting_calls == 1 && stream.own.bytes >= SINK_BUFFER_BYTES {
            return SinkWait::RoundOr(stream.slow_from);
        }
        return SinkWait::None;
    }

    if stream.fits_allowance(len) {
        SinkWait::Budget
    } else if stream.own.messages == 0 {
        SinkWait::Overdraft
    } else {
        SinkWait::Round
    }
}

impl Occupancy {
    fn fits_own_buffer(&self, len: usize) -> bool {
        self.own.bytes < SINK_BUFFER_BYTES
            && self.own.bytes + len <= self.free_bytes() / PER_CALL_DIVISOR
    }

    fn fits_common_buffer(&self, len: usize) -> bool {
        let max_bytes = self.capacity.bytes / COMMON_BUFFER_DIVISOR;
        self.has_plenty && self.waiting.bytes + len <= max_bytes.min(self.free_bytes())
    }

    fn fits_another_message(&self) -> bool {
        if !are_messages_rationed(self.unsent.messages, self.capacity) {
            return true;
        }

        let free_messages = self.capacity.messages.saturating_sub(self.unsent.messages);
        self.own.messages < free_messages / PER_CALL_DIVISOR
    }

    /// Counts only this stream's waiting replies. Single replies and other streams may hold all the
    /// room, and must not starve a watch.
    fn fits_allowance(&self, len: usize) -> bool {
        let max_bytes = for_sinks(self.capacity.bytes.min(self.address_max_bytes));
        let unclaimed_bytes = max_bytes.saturating_sub(self.waiting.bytes);

        let max_messages = self.capacity.messages / ALLOWANCE_MESSAGES_DIVISOR;
        let unclaimed_messages = max_messages.saturating_sub(self.waiting.messages);

        self.own.bytes < MAX_ALLOWANCE_BYTES
            && self.own.bytes + len <= unclaimed_bytes / PER_CALL_DIVISOR
            && self.own.messages < unclaimed_messages / PER_CALL_DIVISOR
    }

    /// Returns the room that both the stream and its address have left for sinks.
    fn free_bytes(&self) -> usize {
        for_sinks(self.capacity.bytes)
            .saturating_sub(self.unsent.bytes)
            .min(self.address_free_bytes)
    }
}

/// Returns whether a stream is close to its limit on the number of messages.
pub(super) fn are_messages_rationed(unsent_messages: usize, capacity: Capacity) -> bool {
    unsent_messages >= capacity.messages - capacity.messages / RATIONED_MESSAGES_DIVISOR
}

/// Returns the part of a limit that sinks may fill.
fn for_sinks(max_bytes: usize) -> usize {
    max_bytes - max_bytes / HANDLER_BYTES_DIVISOR
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::SinkWait::{Budget, None, Overdraft, Round, RoundOr};
    use super::*;

    const KIB: usize = 1 << 10;
    const MIB: usize = 1 << 20;
    const UNTIL_SLOW: Duration = Duration::from_millis(1);

    /// Returns a stream for 64 MiB and 1,024 messages, without plenty of memory. It holds replies
    /// of the sink's `own` call, of one `other` call, and in its `queue`.
    fn stream(own: Amount, other: Amount, queue: Amount) -> Occupancy {
        Occupancy {
            own,
            waiting: sum(own, other),
            waiting_calls: [own, other].iter().filter(|call| call.messages > 0).count(),
            unsent: sum(sum(own, other), queue),
            capacity: Capacity {
                messages: 1024,
                bytes: 64 * MIB,
            },
            address_max_bytes: usize::MAX,
            address_free_bytes: usize::MAX,
            has_plenty: false,
            slow_from: Instant::now() + UNTIL_SLOW,
        }
    }

    fn sum(left: Amount, right: Amount) -> Amount {
        Amount {
            messages: left.messages + right.messages,
            bytes: left.bytes + right.bytes,
        }
    }

    /// Returns one reply of this size, or none for 0.
    fn one_reply(bytes: usize) -> Amount {
        Amount {
            messages: bytes.min(1),
            bytes,
        }
    }

    fn tiny_replies(messages: usize) -> Amount {
        Amount {
            messages,
            bytes: messages,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reply_takes_the_first_place_that_fits_its_size() {
        // The bytes of the own call, of another call and of the queue; plenty; the reply's size.
        let table = [
            // The own buffer is full at 1 MiB.
            (MIB - 1, MIB, 0, false, KIB, None),
            (MIB, MIB, 0, false, KIB, Round),
            // It takes an eighth of the free room. Sinks may fill 56 MiB, so 8 MiB are free here.
            (0, 8 * MIB, 40 * MIB, false, MIB, None),
            (0, 8 * MIB, 40 * MIB, false, MIB + 1, Budget),
            (MIB / 2, MIB / 2, 47 * MIB, false, MIB / 2 + 1, Round),
            // The common buffer has 16 MiB, or the size of the free room.
            (8 * MIB, 7 * MIB, 0, true, MIB, None),
            (8 * MIB, 7 * MIB, 0, true, MIB + 1, Round),
            (MIB, MIB, 51 * MIB, true, MIB, None),
            (MIB, MIB, 51 * MIB, true, MIB + 1, Round),
            // A lone call gets the common buffer only once a round is slow.
            (MIB - 1, 0, 0, true, KIB, None),
            (MIB, 0, 0, true, KIB, RoundOr(Instant::now() + UNTIL_SLOW)),
            // Beside a full queue, the allowance is 256 KiB.
            (256 * KIB - 1, 0, 64 * MIB, false, KIB, Budget),
            (256 * KIB, 0, 64 * MIB, false, KIB, Round),
            // It takes an eighth of the room that other calls leave.
            (0, 48 * MIB, 16 * MIB, false, MIB, Budget),
            (0, 48 * MIB, 16 * MIB, false, MIB + 1, Overdraft),
            (KIB, 48 * MIB - KIB, 16 * MIB, false, MIB, Round),
            // A call with a waiting reply gets no overdraft.
            (1, 48 * MIB, 16 * MIB, false, MIB + 1, Round),
        ];

        for (own, other, queue, has_plenty, len, expected) in table {
            let stream = Occupancy {
                has_plenty,
                ..stream(one_reply(own), one_reply(other), one_reply(queue))
            };
            assert_eq!(decide(&stream, len), expected, "{len} bytes, {stream:?}");
        }
    }

    #[test]
    fn last_messages_are_rationed() {
        // The messages of the own call, of another call and of the queue.
        let table = [
            // One call may fill three quarters of the limit.
            (767, 0, 0, None),
            (768, 0, 0, Round),
            // Beyond that, a call gets an eighth of the free messages: here, 16 of 128.
            (15, 500, 381, None),
            (16, 0, 880, Budget),
            // Allowances end before the calls hold half of the limit.
            (0, 504, 520, Budget),
            (0, 505, 519, Overdraft),
            (1, 503, 520, Round),
        ];

        for (own, other, queue, expected) in table {
            let stream = stream(tiny_replies(own), tiny_replies(other), tiny_replies(queue));
            assert_eq!(decide(&stream, 1), expected, "{stream:?}");
        }
    }

    #[test]
    fn limit_of_the_address_applies_too() {
        // The address's limit and free bytes, for a reply of 1 MiB beside 6 MiB of another call.
        let table = [
            (16 * MIB, 8 * MIB, None),
            (16 * MIB, 8 * MIB - 1, Budget),
            (16 * MIB - KIB, 0, Overdraft),
        ];

        for (address_max_bytes, address_free_bytes, expected) in table {
            let stream = Occupancy {
                address_max_bytes,
                address_free_bytes,
                ..stream(Amount::default(), one_reply(6 * MIB), Amount::default())
            };
            assert_eq!(decide(&stream, MIB), expected, "{stream:?}");
        }
    }
}
