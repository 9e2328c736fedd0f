//! A future that a rare signal cuts short.

use std::pin::Pin;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;

use super::poll_on_wake::PollOnWake;

/// Runs `task` until `signal` completes, and then returns `None`. The signal is polled first, but
/// only when it has been woken, so a busy task pays little for it.
pub(crate) fn until<S: Future, T: Future>(signal: S, task: T) -> Until<S, T> {
    Until {
        signal: PollOnWake::new(signal),
        task,
    }
}

pin_project! {
    /// The future of [`until`]. An `async fn` would hold two copies of the task.
    pub(crate) struct Until<S, T> {
        #[pin]
        signal: PollOnWake<S>,
        #[pin]
        task: T,
    }
}

impl<S: Future, T: Future> Future for Until<S, T> {
    type Output = Option<T::Output>;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        match this.signal.poll(cx) {
            Poll::Ready(_) => Poll::Ready(None),
            Poll::Pending => this.task.poll(cx).map(Some),
        }
    }
}
