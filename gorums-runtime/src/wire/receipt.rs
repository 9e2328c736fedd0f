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

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::{Instant, sleep, timeout};

    use super::*;
    use crate::wire::{Batch, BatchSource, Capacity, FROM_SERVER};

    #[tokio::test(start_paused = true)]
    async fn one_receipt_has_the_totals_and_later_messages_do_not_postpone_it() {
        let queue = Arc::new(Queue::new(Capacity {
            messages: 1,
            bytes: 1,
        }));
        let receipts = Receipts::new(FROM_SERVER, &queue);
        for round in 1..=2 {
            let start = Instant::now();
            for fate in [
                Receipt::STARTED,
                Receipt::STARTED,
                Receipt::FAILED,
                Receipt::REFUSED,
            ] {
                receipts.add(fate);
                sleep(RECEIPT_DELAY / 10).await;
            }

            let mut batch = Batch::default();
            let taken = poll_fn(|cx| queue.poll_take(queue.stream(), &mut batch, cx));
            timeout(2 * RECEIPT_DELAY, taken).await.expect("a receipt");
            assert_eq!(start.elapsed(), RECEIPT_DELAY);
            let totals = Control::Receipt(Receipt::new(3 * round, 2 * round));
            assert_eq!(batch.send(), totals.encode_for(FROM_SERVER).as_slice());
        }
    }
}
