//! Decides when a reply stream ends, and with which status, on both transports.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::task::{Poll, ready};

use futures::future::select;
use tokio::task::coop::consume_budget;
use tonic::{Code, Status};

use crate::observe::telemetry;
use crate::rpc::AnyMessage;
use crate::server::handler::context::Context;
use crate::server::handler::run::panicked;
use crate::server::peer::{FencedStream, WeakStream};
use crate::util::{Flag, Panicked};

const UNFINISHED: &str =
    "the reply stream is incomplete: the replica dropped its detached sink without calling finish";

/// One of the two handles to the end of a reply stream: the sinks', or the call's. Dropping either
/// closes the stream to further replies.
pub(crate) struct ReplyStreamEnd(Arc<Shared>);

struct Shared {
    context: Context,
    cause: OnceLock<Cause>,
    /// Set after `cause`.
    closed: Flag,
}

/// The first reason for which a stream was closed.
pub(super) enum Cause {
    /// The handler has returned and its detached sinks have finished, while the call was open.
    Complete,
    /// The last sink was dropped after the call was interrupted.
    Interrupted,
    /// A sink was dropped by a panic.
    Panicked,
    /// A reply could not be encoded, or a detached sink was dropped without `finish`. The handler
    /// can still return an error of its own.
    Incomplete(Status),
    /// The call fails at once, whatever the handler does.
    Failed(Status),
}

impl Shared {
    fn close(&self, cause: Cause) {
        let is_broken = !matches!(cause, Cause::Complete | Cause::Interrupted);
        if self.cause.set(cause).is_err() {
            return;
        }

        self.closed.set();
        if is_broken {
            self.context.report_broken_sink();
        }
        if let Some(Cause::Incomplete(status) | Cause::Failed(status)) = self.cause.get() {
            telemetry::handler_failed(self.context.method(), status);
        }
    }
}

impl FencedStream for Shared {
    fn fail(&self, status: Status) {
        self.close(Cause::Failed(status));
    }
}

impl ReplyStreamEnd {
    pub(crate) fn pair(context: Context) -> (Self, Self) {
        let shared = Arc::new(Shared {
            context,
            closed: Flag::default(),
            cause: OnceLock::new(),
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

    /// Closes the stream to further replies, unless it is already closed.
    pub(super) fn close(&self, cause: Cause) {
        self.0.close(cause);
    }

    pub(super) fn downgrade(&self) -> WeakStream {
        Arc::<Shared>::downgrade(&self.0)
    }

    /// Closes the stream for a detached sink that is dropped without `finish`.
    pub(super) fn close_unfinished(&self) {
        let context = self.context();
        if std::thread::panicking() {
            return self.close(Cause::Panicked);
        }
        // The call fails anyway, and an ordered one still waits for its other sinks.
        if context.is_interrupted() {
            return;
        }

        let status = if context.has_aborted_requests() {
            context.interruption()
        } else {
            Status::internal(UNFINISHED)
        };
        self.close(Cause::Incomplete(status));
    }

    /// Polls `handler` until the call's outcome is known. After [`Cause::Failed`], the caller must
    /// run the rest of the handler.
    pub(crate) async fn outcome(
        self,
        mut handler: Pin<&mut impl Future<Output = Result<AnyMessage, Status>>>,
    ) -> Result<AnyMessage, Status> {
        let context = self.context();
        let result = poll_fn(|cx| {
            let polled = handler.as_mut().poll(cx);
            if polled.is_pending() {
                ready!(self.0.closed.poll_set(cx));
                if let Some(Cause::Failed(status)) = self.0.cause.get() {
                    return Poll::Ready(Err(status.clone()));
                }
            }
            polled
        })
        .await;

        if result.is_ok() && !self.0.closed.is_set() {
            self.wait_for_sink().await;
        }

        match (self.0.cause.get(), result) {
            // The producer has merely passed on the error of `send`.
            (Some(Cause::Failed(status)), _)
                if status.code() == Code::Cancelled && context.is_interrupted() =>
            {
                Err(context.interruption())
            }
            (Some(Cause::Failed(status)), _) => Err(status.clone()),
            (_, Err(status)) if status.code() != Code::Cancelled => Err(status),
            (Some(Cause::Incomplete(status)), _) => Err(status.clone()),
            (Some(Cause::Panicked), _) => {
                let panic = Panicked("its reply sink was dropped by a panicking task".to_owned());
                Err(panicked(context.method(), &panic))
            }
            (Some(Cause::Interrupted) | None, Ok(_)) => Err(context.interruption()),
            (_, result) => context.check_result(result),
        }
    }

    /// Waits until the detached sinks close the stream, or the call is interrupted.
    async fn wait_for_sink(&self) {
        let closed = poll_fn(|cx| self.0.closed.poll_set(cx));
        let interrupted = pin!(async {
            self.context().interrupted().await;
            // The client's next request must not overtake the task of an ordered handler.
            poll_fn(|cx| self.context().poll_released(cx)).await;
        });
        select(closed, interrupted).await;
    }
}

impl Drop for ReplyStreamEnd {
    fn drop(&mut self) {
        if self.0.closed.is_set() {
            return;
        }

        self.close(if std::thread::panicking() {
            Cause::Panicked
        } else if self.context().is_interrupted() {
            Cause::Interrupted
        } else {
            Cause::Complete
        });
    }
}

/// Returns the error of a sink whose call is over. Yields now and then, so that a loop which
/// ignores the error cannot keep its thread.
pub(super) async fn refuse_reply() -> Result<(), Status> {
    consume_budget().await;
    Err(Status::cancelled("the call was cancelled or has ended"))
}
