//! Decides when a reply stream ends, and with which status, on both transports.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{self, Poll, ready};

use futures::future::{Either, select};
use tokio::task::coop::consume_budget;
use tonic::Status;

use crate::rpc::AnyMessage;
use crate::server::handler::context::Context;
use crate::server::handler::run::panicked;
use crate::util::{Flag, Panicked};

/// One of the two handles to the end of a reply stream: the sink's, or the call's. Dropping either
/// closes the stream to further replies.
pub(crate) struct StreamEnd(Arc<Shared>);

struct Shared {
    context: Context,
    closed: Flag,
    failure: OnceLock<Status>,
    has_panicked: AtomicBool,
}

impl StreamEnd {
    pub(crate) fn pair(context: Context) -> (Self, Self) {
        let shared = Arc::new(Shared {
            context,
            closed: Flag::default(),
            failure: OnceLock::new(),
            has_panicked: AtomicBool::new(false),
        });
        (Self(Arc::clone(&shared)), Self(shared))
    }

    #[inline]
    pub(super) fn context(&self) -> &Context {
        &self.0.context
    }

    #[inline]
    pub(super) fn accepts_replies(&self) -> bool {
        !self.0.closed.is_set() && !self.0.context.is_interrupted()
    }

    /// Closes the stream with `status`, unless it has already failed.
    pub(super) fn fail(&self, status: Status) {
        self.0.failure.get_or_init(|| status);
        self.0.closed.set();
    }

    /// Polls `handler` until the call's outcome is known. If the sink fails first, the caller must
    /// run the rest of the handler.
    pub(crate) async fn outcome(
        self,
        mut handler: Pin<&mut impl Future<Output = Result<AnyMessage, Status>>>,
    ) -> Result<AnyMessage, Status> {
        let context = self.context();
        let result = poll_fn(|cx| {
            // A panic of the handler also drops the sink, but only the handler has its message.
            let polled = handler.as_mut().poll(cx);
            if polled.is_pending() {
                ready!(self.poll_closed(cx))?;
            }
            polled
        })
        .await;
        self.check_failure()?;

        if result.is_ok() {
            self.wait_for_sink().await?;
        }
        context.fail_if_interrupted(result)
    }

    /// Waits until a sink that has outlived its handler is closed, or no longer matters.
    async fn wait_for_sink(&self) -> Result<(), Status> {
        let closed = poll_fn(|cx| self.poll_closed(cx));
        let interrupted = pin!(async {
            self.context().interrupted().await;
            // The client's next request must not overtake the task of an ordered handler.
            poll_fn(|cx| self.context().poll_released(cx)).await;
        });

        match select(closed, interrupted).await {
            Either::Left((result, _)) => result,
            Either::Right(_) => Ok(()),
        }
    }

    fn poll_closed(&self, cx: &task::Context<'_>) -> Poll<Result<(), Status>> {
        // A needless registration would make the drop of this handle wake its own task.
        if !self.0.closed.is_set() {
            ready!(self.0.closed.poll_set(cx));
        }
        self.check_failure()?;

        if self.0.has_panicked.load(Ordering::Relaxed) {
            let panic = Panicked("its reply sink was dropped by a panicking task".to_owned());
            return Poll::Ready(Err(panicked(self.context().method(), &panic)));
        }
        Poll::Ready(Ok(()))
    }

    fn check_failure(&self) -> Result<(), Status> {
        match self.0.failure.get() {
            Some(status) => Err(status.clone()),
            None => Ok(()),
        }
    }
}

impl Drop for StreamEnd {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.has_panicked.store(true, Ordering::Relaxed);
        }
        self.0.closed.set();
    }
}

/// Returns the error of a sink whose call is over. Yields now and then, so that a loop which
/// ignores the error cannot keep its thread.
pub(super) async fn refuse_reply() -> Result<(), Status> {
    consume_budget().await;
    Err(Status::cancelled("the call was cancelled or has ended"))
}
