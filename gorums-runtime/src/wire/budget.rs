//! Limits and backpressure for queued messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures::task::AtomicWaker;

use crate::util::{ByteBudget, CapacityWait, Mutex, Reservation};

/// The backpressure signal for a stream's replies. It combines the stream's own queue with its
/// peer's byte budget.
#[derive(Debug)]
pub(super) struct Backpressure {
    capacity: Capacity,
    budget: Arc<ByteBudget>,
    /// Whether the queue is full.
    is_full: AtomicBool,
    /// Whether a task is waiting for capacity.
    is_awaited: AtomicBool,
    waiting: AtomicWaker,
    capacity_freed: Mutex<CapacityWait>,
}

/// The queue's handle for reporting its size to a [`Backpressure`].
#[derive(Debug)]
pub(super) struct UsageReporter {
    backpressure: Arc<Backpressure>,
    /// Charges the queue to the peer's budget.
    reservation: Reservation,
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
    #[inline]
    pub(super) fn is_open(&self) -> bool {
        !self.is_full.load(Ordering::Acquire) && !self.budget.is_full()
    }

    /// Returns the budget for the peer's unread replies on all its streams.
    pub(super) fn budget(&self) -> &ByteBudget {
        &self.budget
    }

    /// Polls for capacity in the budget.
    pub(super) fn poll_budget(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.capacity_freed.lock().poll(&self.budget, cx)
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
            reservation: Reservation::new(&backpressure.budget, 0),
            backpressure,
        }
    }

    /// Returns whether the peer's budget is exhausted.
    pub(super) fn is_peer_full(&self) -> bool {
        self.backpressure.budget.is_full()
    }

    /// Reports the queue's current size.
    #[inline]
    pub(super) fn report_usage(&mut self, messages: usize, bytes: usize) {
        let backpressure = &self.backpressure;
        let full =
            messages >= backpressure.capacity.messages || bytes >= backpressure.capacity.bytes;
        if full != backpressure.is_full.load(Ordering::Relaxed) {
            backpressure.is_full.store(full, Ordering::Release);
        }
        self.reservation.set_coarse(bytes);
        if backpressure.is_awaited.load(Ordering::Acquire)
            && backpressure.is_awaited.swap(false, Ordering::AcqRel)
        {
            backpressure.waiting.wake();
        }
    }
}

/// The limits of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}
