//! Polls that differ from a task's ordinary ones.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use tokio::runtime::Handle;
use tokio::task::unconstrained;

/// The waker of [`poll_eagerly`]. It is a static, so that `will_wake` recognizes it.
static EAGER_WAKER: &Waker = Waker::noop();

/// Polls a new `future` once in the context of `runtime`, so that it starts before later ones. If
/// it is pending, a task must poll it again.
pub(crate) fn poll_eagerly<F: Future + Unpin>(future: &mut F, runtime: &Handle) -> Poll<F::Output> {
    let _runtime = runtime.enter();
    Pin::new(future).poll(&mut Context::from_waker(EAGER_WAKER))
}

/// Returns whether `cx` is that of [`poll_eagerly`], and so wakes no task.
pub(crate) fn is_eager_poll(cx: &Context<'_>) -> bool {
    cx.waker().will_wake(EAGER_WAKER)
}

/// Runs `poll` outside tokio's cooperative budget, for code that draws a conclusion from `Pending`.
/// Once a task has spent its budget, tokio's timers, locks, channels and sockets return `Pending`
/// without doing anything.
///
/// `poll` must bound its own work, so it must not run a user's future.
#[inline]
pub(crate) fn poll_unconstrained<T>(
    cx: &mut Context<'_>,
    poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
) -> Poll<T> {
    pin!(unconstrained(poll_fn(poll))).poll(cx)
}
