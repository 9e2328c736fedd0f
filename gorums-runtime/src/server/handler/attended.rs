//! Handlers that run to their end.

use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::blocking::watched;
use super::context::Context;
use super::time_limit::TimeLimit;
use crate::call::{AnyMessage, MethodDescriptor};
use crate::support::{self, Panicked, guard};
use crate::telemetry;

/// A handler whose caller waits for its outcome, for at most `limit`.
///
/// If the caller gives up, this cancels the handler's context and lets the handler go on in the background. A handler
/// that is dropped midway could leave its replica with half an update.
pub(super) struct Attended {
    context: Context,
    /// `None` once it has ended.
    handler: Option<Handler>,
    limit: Option<TimeLimit>,
    tracked: TaskTrackerToken,
}

type Handler = BoxFuture<'static, Result<AnyMessage, Status>>;

impl Attended {
    pub(super) fn new(
        context: Context,
        limit: Option<Duration>,
        handler: Handler,
        tracked: TaskTrackerToken,
    ) -> Self {
        Self {
            tracked,
            limit: limit.map(TimeLimit::new),
            handler: Some(handler),
            context,
        }
    }
}

/// Runs `handler` and turns a panic into a status.
pub(super) async fn guarded<T>(
    method: &MethodDescriptor,
    handler: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    // The replica's own locks guard the state that a panic leaves behind.
    let outcome = support::guarded(handler).await;
    outcome.unwrap_or_else(|it| Err(panicked(method, &it)))
}

/// Logs a handler's panic, and returns the status of its call.
#[cold]
pub(super) fn panicked(method: &MethodDescriptor, panicked: &Panicked) -> Status {
    telemetry::handler_panicked(method, &panicked.0);
    let (method, message) = (method.full_name(), &panicked.0);
    Status::internal(format!("the handler of {method} panicked: {message}"))
}

impl Future for Attended {
    type Output = Result<AnyMessage, Status>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> Poll<Self::Output> {
        let method = self.context.method();
        let Some(handler) = &mut self.handler else {
            panic!("a handler was polled after it ended");
        };
        // The replica's own locks guard the state that a panic leaves behind.
        let polled = guard(|| watched(method, || handler.poll_unpin(cx)));
        let polled = polled.unwrap_or_else(|it| Poll::Ready(Err(panicked(method, &it))));
        if polled.is_ready() {
            self.handler = None;
            return polled;
        }
        match &mut self.limit {
            Some(limit) => limit.poll_over(cx).map(Err),
            None => Poll::Pending,
        }
    }
}

impl Drop for Attended {
    fn drop(&mut self) {
        let Some(handler) = self.handler.take() else {
            return;
        };
        self.context.abandon();
        // Outside a runtime the server has ended, and the handler cannot go on.
        if let Ok(runtime) = Handle::try_current() {
            let handler = guarded(self.context.method(), handler);
            self.tracked.task_tracker().spawn_on(handler, &runtime);
        }
    }
}
