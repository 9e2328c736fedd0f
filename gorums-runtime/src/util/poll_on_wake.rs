//! Futures that are polled often and seldom ready.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use pin_project_lite::pin_project;

pin_project! {
    /// A future that a busy task polls whenever it runs, such as that of its end. It is polled itself only at first, and after it has
    /// woken the task.
    #[derive(Debug)]
    pub(crate) struct Seldom<F> {
        #[pin]
        future: F,
        called: Option<Arc<Called>>,
    }
}

/// Whether the future has woken its task.
#[derive(Debug)]
struct Called {
    is_set: AtomicBool,
    task: Waker,
}

impl<F> Seldom<F> {
    pub(crate) fn new(future: F) -> Self {
        Self {
            future,
            called: None,
        }
    }
}

impl<F: Future> Future for Seldom<F> {
    type Output = F::Output;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        let called = this.called.as_ref();
        let called = called.filter(|called| called.task.will_wake(cx.waker()));
        if called.is_some_and(|called| !called.is_set.load(Ordering::Acquire)) {
            return Poll::Pending;
        }
        let called = Arc::new(Called {
            is_set: AtomicBool::new(false),
            task: cx.waker().clone(),
        });
        let waker = Waker::from(Arc::clone(&called));
        *this.called = Some(called);
        this.future.poll(&mut Context::from_waker(&waker))
    }
}

impl Wake for Called {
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
    async fn a_future_is_polled_at_first_and_once_it_has_woken_its_task() {
        let (ready, polled) = (Notify::new(), Cell::new(0));
        let mut notified = pin!(ready.notified());
        let mut seldom = pin!(Seldom::new(poll_fn(|cx| {
            polled.set(polled.get() + 1);
            notified.as_mut().poll(cx)
        })));
        for _ in 0..3 {
            assert!(futures::poll!(&mut seldom).is_pending());
        }
        ready.notify_waiters();
        seldom.await;
        assert_eq!(polled.get(), 2);
    }
}
