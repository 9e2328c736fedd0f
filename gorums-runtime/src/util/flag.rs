//! A signal for a single waiter.

use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures::task::AtomicWaker;

/// A flag that wakes one task when it is set. Unlike a `CancellationToken`, it needs no allocation
/// or lock.
#[derive(Debug, Default)]
pub(crate) struct Flag {
    is_set: AtomicBool,
    waiter: AtomicWaker,
}

impl Flag {
    pub(crate) fn set(&self) {
        self.is_set.store(true, Ordering::Release);
        self.waiter.wake();
    }

    pub(crate) fn clear(&self) {
        self.is_set.store(false, Ordering::Release);
    }

    /// Clears the flag, and returns whether it was set.
    pub(crate) fn take(&self) -> bool {
        self.is_set.swap(false, Ordering::AcqRel)
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
    }

    /// Polls until the flag is set. Only the task that polled last is woken.
    pub(crate) fn poll_set(&self, cx: &Context<'_>) -> Poll<()> {
        self.waiter.register(cx.waker());
        if self.is_set() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}
