//! Byte budgets and backpressure for queued messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures::task::AtomicWaker;
use tokio::sync::Notify;
use tokio_util::sync::ReusableBoxFuture;

use crate::util::Mutex;

/// A limit on the bytes queued for one peer across all its streams and calls: either unread replies or waiting
/// requests.
#[derive(Debug)]
pub(crate) struct ByteBudget {
    limit: usize,
    /// The bytes that an empty stream may queue even if the budget is exhausted.
    share: usize,
    bytes: AtomicUsize,
    /// Notified when usage falls below the limit.
    capacity_freed: Notify,
}

impl ByteBudget {
    /// Creates a budget of `limit` bytes, shared by up to `streams` streams.
    pub(crate) fn new(limit: usize, streams: usize) -> Self {
        Self {
            limit,
            share: limit / streams.max(1),
            bytes: AtomicUsize::new(0),
            capacity_freed: Notify::new(),
        }
    }

    /// Returns the bytes in use.
    #[cfg(feature = "metrics")]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes.load(Ordering::Acquire) >= self.limit
    }

    /// Returns whether `bytes` more may be queued. `alone` means that their stream has nothing else queued.
    pub(crate) fn has_capacity(&self, bytes: usize, alone: bool) -> bool {
        let waiting = self.bytes.load(Ordering::Acquire);
        let fits = waiting.saturating_add(bytes) <= self.limit;
        fits || waiting == 0 || (alone && bytes <= self.share)
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.bytes.fetch_add(bytes, Ordering::AcqRel);
    }

    /// Releases bytes that were added.
    pub(crate) fn subtract(&self, bytes: usize) {
        let before = self.bytes.fetch_sub(bytes, Ordering::AcqRel);
        if before >= self.limit && before - bytes < self.limit {
            self.capacity_freed.notify_waiters();
        }
    }

    /// Waits until usage is below the limit. Cancelling the future deregisters its waker.
    pub(crate) async fn wait_for_capacity(&self) {
        loop {
            // Register before the check, so that no notification is missed.
            let capacity_freed = self.capacity_freed.notified();
            if !self.is_full() {
                return;
            }
            capacity_freed.await;
        }
    }
}

/// The change in a queue's size that triggers an update of the shared budget.
const REPORT_STEP_BYTES: usize = 64 * 1024;

/// The backpressure signal for a stream's replies. It combines the stream's own queue with its peer's byte budget.
#[derive(Debug)]
pub(super) struct Backpressure {
    capacity: Capacity,
    budget: Arc<ByteBudget>,
    /// Whether the queue is full.
    is_full: AtomicBool,
    /// Whether a task is waiting for capacity.
    is_awaited: AtomicBool,
    waiting: AtomicWaker,
    /// The pending wait for capacity in the budget.
    capacity_freed: Mutex<Option<ReusableBoxFuture<'static, ()>>>,
}

/// The queue's handle for reporting its size to a [`Backpressure`].
#[derive(Debug)]
pub(super) struct UsageReporter {
    backpressure: Arc<Backpressure>,
    /// The bytes currently charged to the peer's budget.
    reported: usize,
}

impl Backpressure {
    pub(super) fn new(capacity: Capacity, budget: Arc<ByteBudget>) -> Self {
        Self {
            capacity,
            budget,
            is_full: AtomicBool::new(false),
            is_awaited: AtomicBool::new(false),
            waiting: AtomicWaker::new(),
            capacity_freed: Mutex::default(),
        }
    }

    /// Returns whether both the queue and the budget have capacity.
    pub(super) fn is_open(&self) -> bool {
        !self.is_full.load(Ordering::Acquire) && !self.budget.is_full()
    }

    /// Returns the budget for the peer's unread replies on all its streams.
    pub(super) fn budget(&self) -> &ByteBudget {
        &self.budget
    }

    /// Polls for capacity in the budget.
    pub(super) fn poll_budget(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.budget.is_full() {
            let mut capacity_freed = self.capacity_freed.lock();
            let until_room = capacity_freed.get_or_insert_with(|| {
                let budget = Arc::clone(&self.budget);
                ReusableBoxFuture::new(async move { budget.wait_for_capacity().await })
            });
            ready!(until_room.poll(cx));
            *capacity_freed = None;
        }
        Poll::Ready(())
    }

    /// Registers the task to be woken when the queue changes.
    pub(super) fn wait(&self, cx: &Context<'_>) {
        self.waiting.register(cx.waker());
        self.is_awaited.store(true, Ordering::Release);
    }
}

impl UsageReporter {
    pub(super) fn new(backpressure: Arc<Backpressure>) -> Self {
        Self {
            backpressure,
            reported: 0,
        }
    }

    /// Returns whether the peer's budget is exhausted.
    pub(super) fn is_peer_full(&self) -> bool {
        self.backpressure.budget.is_full()
    }

    /// Reports the queue's current size.
    #[inline]
    pub(super) fn report_usage(&mut self, messages: usize, bytes: usize) {
        let Self {
            backpressure,
            reported,
        } = self;
        let full =
            messages >= backpressure.capacity.messages || bytes >= backpressure.capacity.bytes;
        if full != backpressure.is_full.load(Ordering::Relaxed) {
            backpressure.is_full.store(full, Ordering::Release);
        }
        if bytes >= *reported + REPORT_STEP_BYTES {
            backpressure.budget.add(bytes - *reported);
            *reported = bytes;
        } else if bytes + REPORT_STEP_BYTES <= *reported || (bytes == 0 && *reported > 0) {
            backpressure.budget.subtract(*reported - bytes);
            *reported = bytes;
        }
        if backpressure.is_awaited.load(Ordering::Acquire)
            && backpressure.is_awaited.swap(false, Ordering::AcqRel)
        {
            backpressure.waiting.wake();
        }
    }
}

impl Drop for UsageReporter {
    fn drop(&mut self) {
        self.backpressure.budget.subtract(self.reported);
    }
}

/// The limits of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

#[cfg(test)]
mod tests {
    use std::task::{Wake, Waker};

    use super::*;

    #[test]
    fn empty_stream_always_gets_its_share() {
        let budget = ByteBudget::new(100, 10);
        assert!(budget.has_capacity(1000, false), "nothing waits anywhere");
        budget.add(95);
        assert!(budget.has_capacity(5, false) && !budget.has_capacity(6, false));
        assert!(budget.has_capacity(10, true) && !budget.has_capacity(11, true));
    }

    #[tokio::test]
    async fn waiter_wakes_when_usage_falls_below_limit() {
        let budget = Arc::new(ByteBudget::new(100, 10));
        budget.add(110);
        let waiting = tokio::spawn({
            let budget = Arc::clone(&budget);
            async move { budget.wait_for_capacity().await }
        });
        tokio::task::yield_now().await;
        budget.subtract(5);
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        budget.subtract(6);
        waiting.await.expect("no panic");
    }

    struct Task;

    impl Wake for Task {
        fn wake(self: Arc<Self>) {}
    }

    #[test]
    fn cancelled_waiter_is_deregistered() {
        let (budget, task) = (ByteBudget::new(100, 10), Arc::new(Task));
        budget.add(100);
        let waker = Waker::from(Arc::clone(&task));
        let mut capacity_freed = Box::pin(budget.wait_for_capacity());
        let polled = capacity_freed
            .as_mut()
            .poll(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());
        drop((capacity_freed, waker));
        assert_eq!(Arc::strong_count(&task), 1);
    }
}
