//! Receipts: running totals by which a server tells the fate of a stream's one-way messages.
//!
//! A message is *settled* once its handler has started, or never will. A receipt travels with the
//! stream's next replies or before its end, and alone only after [`RECEIPT_DELAY`].

use std::sync::{Arc, Weak};
use std::task::Context;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;

use super::decode::StreamMessage;
use super::encode::MessageHeader;
use super::headers::RECEIPTS;
use super::send_queue::Queue;
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::{Mutex, parse_decimal};

/// The time for which a receipt waits for other traffic. It keeps one-way messages from causing a
/// write each.
pub(crate) const RECEIPT_DELAY: Duration = Duration::from_millis(20);

/// Counts of one-way messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Receipt {
    pub(crate) settled: u64,
    /// The settled messages that were refused, or whose handlers panicked.
    pub(crate) lost: u64,
}

impl Receipt {
    pub(crate) const STARTED: Self = Self::new(1, 0);
    pub(crate) const REFUSED: Self = Self::new(1, 1);
    /// The panic of a handler that is already counted as started.
    pub(crate) const PANICKED: Self = Self::new(0, 1);

    pub(crate) const fn new(settled: u64, lost: u64) -> Self {
        Self { settled, lost }
    }

    fn encode(self, direction: u64) -> Bytes {
        let value = format!("{} {}", self.settled, self.lost);
        let header = MessageHeader {
            call_id: direction,
            entry: Some((RECEIPTS, value.as_bytes())),
            ..MessageHeader::default()
        };
        // Encoding fails only for oversized messages.
        Bytes::copy_from_slice(header.encode_empty().unwrap_or_default().as_slice())
    }

    pub(crate) fn decode(message: &StreamMessage<'_>) -> Option<Self> {
        let (settled, lost) = message.entries().value_of(RECEIPTS)?.split_once(' ')?;
        Some(Self::new(parse_decimal(settled)?, parse_decimal(lost)?))
    }
}

/// The totals of one stream, at the end that handles its messages.
#[derive(Debug)]
pub(crate) struct Receipts {
    /// The call id bit of the stream's calls.
    direction: u64,
    /// Weak, because a handler's context can outlive its stream.
    replies: Weak<Queue>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    totals: Receipt,
    is_scheduled: bool,
}

impl Receipts {
    pub(crate) fn new(direction: u64, replies: &Arc<Queue>) -> Arc<Self> {
        Arc::new(Self {
            direction,
            replies: Arc::downgrade(replies),
            state: Mutex::default(),
        })
    }

    /// Adds to the totals, and schedules a receipt unless one is pending.
    pub(crate) fn add(self: &Arc<Self>, Receipt { settled, lost }: Receipt) {
        let mut state = self.state.lock();
        state.totals.settled += settled;
        state.totals.lost += lost;
        let was_scheduled = std::mem::replace(&mut state.is_scheduled, true);
        drop(state);
        if !was_scheduled && let Some(replies) = self.replies.upgrade() {
            replies.schedule_receipt(Box::new(PendingReceipt {
                receipts: Arc::clone(self),
                timer: Deadline::after(Some(RECEIPT_DELAY)).timer(),
            }));
        }
    }
}

/// A receipt that waits in a reply queue.
#[derive(Debug)]
pub(super) struct PendingReceipt {
    receipts: Arc<Receipts>,
    timer: DeadlineTimer,
}

impl PendingReceipt {
    /// Returns whether the receipt must be sent even without other traffic. If not, the task is
    /// woken then.
    pub(super) fn is_due(&mut self, cx: &mut Context<'_>) -> bool {
        self.timer.poll_unpin(cx).is_ready()
    }

    /// Encodes the latest totals.
    #[cold]
    pub(super) fn encode(&self) -> Bytes {
        let mut state = self.receipts.state.lock();
        state.is_scheduled = false;
        state.totals.encode(self.receipts.direction)
    }
}
