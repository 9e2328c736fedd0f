//! Receipts: running totals by which a server tells the fate of a stream's one-way messages.
//!
//! A message is *settled* once its handler has started, or never will. A receipt travels with the
//! stream's next replies or before its end, and alone only after [`RECEIPT_DELAY`].

use std::sync::{Arc, Weak};
use std::task::Context;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;

use super::control::{Control, Receipt};
use super::send_queue::Queue;
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::Mutex;

/// The time for which a receipt waits for other traffic. It keeps one-way messages from causing a
/// write each.
pub(crate) const RECEIPT_DELAY: Duration = Duration::from_millis(20);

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
        let receipt = Control::Receipt(state.totals);
        receipt.encode_for(self.receipts.direction).share()
    }
}
