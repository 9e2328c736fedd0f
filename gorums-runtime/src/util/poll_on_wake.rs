//! A future adapter that skips polls until the inner future is woken.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use pin_project_lite::pin_project;

pin_project! {
    /// A future that polls its inner future once, and then only after a wake-up. This makes a
    /// rarely ready future, such as a shutdown signal, cheap to check in a busy task.
    #[derive(Debug)]
    pub(crate) struct PollOnWake<F> {
        #[pin]
        future: F,
        woken: Option<Arc<WakeFlag>>,
    }
}

/// A waker that records the wake-up and forwards it to the task.
#[derive(Debug)]
struct WakeFlag {
    is_set: AtomicBool,
    task: Waker,
}

impl<F> PollOnWake<F> {
    pub(crate) fn new(future: F) -> Self {
        Self {
            future,
            woken: None,
        }
    }
}

impl<F: Future> Future for PollOnWake<F> {
    type Output = F::Output;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();

        // If the task's waker has changed, the inner future needs a poll to register the new one.
        if let Some(woken) = this.woken
            && woken.task.will_wake(cx.waker())
            && !woken.is_set.load(Ordering::Acquire)
        {
            return Poll::Pending;
        }

        let woken = Arc::new(WakeFlag {
            is_set: AtomicBool::new(false),
            task: cx.waker().clone(),
        });
        let waker = Waker::from(Arc::clone(&woken));
        *this.woken = Some(woken);
        this.future.poll(&mut Context::from_waker(&waker))
    }
}

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_set.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::poll_fn;
    use std::pin::pin;

    use tokio::sync::Notify;

    use super::*;

    #[tokio::test]
    async fn inner_future_is_polled_once_per_wake() {
        let ready = Notify::new();
        let polled = Cell::new(0);
        let mut notified = pin!(ready.notified());
        let mut future = pin!(PollOnWake::new(poll_fn(|cx| {
            polled.set(polled.get() + 1);
            notified.as_mut().poll(cx)
        })));

        for _ in 0..3 {
            assert!(futures::poll!(&mut future).is_pending());
        }

        ready.notify_waiters();
        future.await;
        assert_eq!(polled.get(), 2);
    }
}
