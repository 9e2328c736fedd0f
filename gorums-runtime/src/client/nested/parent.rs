//! Propagates the deadline and cancellation of a handler's call to the calls that it makes.

use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use pin_project_lite::pin_project;
use tonic::Status;
use tracing::Span;
use tracing::span::Entered;

#[cfg(feature = "metrics")]
use crate::observe::metrics::HandlerTimer;
use crate::rpc::Deadline;
use crate::util::{ThreadScope, debug_fields};

thread_local! {
    /// The call whose handler is being polled on this thread.
    static CURRENT: RefCell<Option<Arc<dyn ParentCall>>> = const { RefCell::new(None) };
}

/// An incoming call, as seen by the nested calls that its handler makes.
pub(crate) trait ParentCall: Send + Sync {
    fn deadline(&self) -> Deadline;

    /// Returns the timeout for nested calls that have none.
    fn default_timeout(&self) -> Option<Duration> {
        None
    }

    /// Records that the handler makes a call of its own.
    fn record_call(&self) {}

    /// Returns whether the caller has cancelled the call.
    fn is_abandoned(&self) -> bool;

    /// Waits until the caller cancels the call.
    fn abandoned(self: Arc<Self>) -> BoxFuture<'static, ()>;

    /// Returns the timer of the handler, if metrics are enabled.
    #[cfg(feature = "metrics")]
    fn timer(&self) -> Option<&HandlerTimer> {
        None
    }
}

/// Returns the call whose handler is being polled, if any.
#[inline]
pub(crate) fn current() -> Option<Arc<dyn ParentCall>> {
    // The thread-local may already be destroyed during thread exit.
    CURRENT
        .try_with(|current| current.borrow().clone())
        .unwrap_or(None)
}

/// Returns whether a handler is being polled on this thread.
#[inline]
pub(crate) fn is_nested() -> bool {
    CURRENT
        .try_with(|current| current.borrow().is_some())
        .unwrap_or(false)
}

/// Records a call by the handler that is being polled on this thread. Returns `false` if there is
/// none.
#[inline]
pub(crate) fn record_call() -> bool {
    CURRENT
        .try_with(|current| match &*current.borrow() {
            Some(parent) => {
                parent.record_call();
                true
            }
            None => false,
        })
        .unwrap_or(false)
}

pin_project! {
    /// A future that runs on behalf of an incoming call, which becomes the parent of any call that
    /// the future makes.
    pub(crate) struct Scoped<F> {
        parent: Option<Arc<dyn ParentCall>>,
        span: Span,
        #[pin]
        future: F,
    }
}

impl<F> Scoped<F> {
    /// Wraps `future` so that it is polled in `span`, with `parent` as the parent call.
    #[inline]
    pub(crate) fn new(parent: Arc<dyn ParentCall>, span: Span, future: F) -> Self {
        Self {
            parent: Some(parent),
            span,
            future,
        }
    }
}

#[cfg(feature = "metrics")]
impl<F> Scoped<F> {
    pub(crate) fn parent(&self) -> Option<&dyn ParentCall> {
        self.parent.as_deref()
    }
}

impl<F: Future> Future for Scoped<F> {
    type Output = F::Output;

    #[inline(always)]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        let _scope = ThreadScope::enter(&CURRENT, this.parent);
        let _span = enter(this.span);
        this.future.poll(cx)
    }
}

#[inline]
fn enter(span: &Span) -> Option<(Entered<'_>, PanicGuard<'_>)> {
    if span.is_disabled() {
        return None;
    }
    Some((span.enter(), PanicGuard(span)))
}

/// A guard that marks a span as failed if its handler panics.
struct PanicGuard<'a>(&'a Span);

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.record("otel.status_code", "ERROR");
            self.0.record("error.type", "INTERNAL");
        }
    }
}

/// A future that completes when the parent call is cancelled, and stays ready afterwards.
pub(crate) struct ParentCancelled(Option<MaybeDone<BoxFuture<'static, ()>>>);

impl ParentCancelled {
    /// Watches `parent`. Without a parent, the future never completes.
    pub(crate) fn new(parent: Option<Arc<dyn ParentCall>>) -> Self {
        Self(parent.map(|parent| maybe_done(parent.abandoned())))
    }

    /// Returns the status for a nested call whose parent was cancelled.
    pub(crate) fn status() -> Status {
        Status::cancelled("parent call was cancelled")
    }
}

impl Future for ParentCancelled {
    type Output = ();

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.0 {
            Some(abandoned) => abandoned.poll_unpin(cx),
            None => Poll::Pending,
        }
    }
}

debug_fields!(ParentCancelled, |cancelled| (cancelled.0.is_some()));

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    struct Call(u32);

    impl ParentCall for Call {
        fn deadline(&self) -> Deadline {
            Deadline::none()
        }

        fn is_abandoned(&self) -> bool {
            self.0 == 0
        }

        fn abandoned(self: Arc<Self>) -> BoxFuture<'static, ()> {
            if self.0 == 0 {
                ready(()).boxed()
            } else {
                pending().boxed()
            }
        }
    }

    fn serving<F>(call: u32, future: F) -> Scoped<F> {
        Scoped::new(Arc::new(Call(call)), Span::none(), future)
    }

    fn is_abandoned() -> Option<bool> {
        current().map(|parent| parent.is_abandoned())
    }

    #[test]
    fn parent_is_restored_after_nesting_and_panics() {
        assert_eq!(is_abandoned(), None);

        let inner = serving(0, async { is_abandoned() });
        let outer = serving(1, async {
            let before = is_abandoned();
            (before, inner.await, is_abandoned())
        });
        let seen = outer.now_or_never().expect("ready");
        assert_eq!(seen, (Some(false), Some(true), Some(false)));
        assert_eq!(is_abandoned(), None);

        let panicking = serving(1, async { panic!("asked to panic") });
        let panicked = std::panic::AssertUnwindSafe(panicking).catch_unwind();
        assert!(panicked.now_or_never().expect("no wait").is_err());
        assert_eq!(is_abandoned(), None);
    }

    #[test]
    fn cancellation_follows_the_parent() {
        assert!(ParentCancelled::new(None).now_or_never().is_none());
        let of = |call| ParentCancelled::new(Some(Arc::new(Call(call))));
        assert!(of(1).now_or_never().is_none());
        assert!(of(0).now_or_never().is_some());
    }
}
