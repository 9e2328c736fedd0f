//! Runs a handler to completion, even if its caller cancels the call.

use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use tokio::runtime::Handle;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::context::Context;
use super::future::HandlerFuture;
use super::shared::ServerShared;
use super::slow_poll::timed_poll;
use super::time_limit::HandlerTimeout;
use crate::observe::telemetry;
use crate::rpc::{AnyMessage, MethodDescriptor};
use crate::util::{self, Panicked, catch_panic, delayable};

/// A handler future with an optional timeout, which is spawned if it is dropped unfinished.
///
/// Dropping it disconnects the context, but does not stop the handler, which could otherwise leave
/// an update half done.
pub(crate) struct RunToCompletion {
    context: Context,
    /// `None` once the handler has finished.
    handler: Option<HandlerFuture>,
    limit: Option<HandlerTimeout>,
    shared: Arc<ServerShared>,
    _tracked: TaskTrackerToken,
}

impl RunToCompletion {
    pub(crate) fn new(
        context: Context,
        limit: Option<Duration>,
        handler: HandlerFuture,
        shared: &Arc<ServerShared>,
    ) -> Self {
        Self {
            shared: Arc::clone(shared),
            _tracked: shared.handlers.token(),
            limit: limit.map(HandlerTimeout::new),
            handler: Some(handler),
            context,
        }
    }
}

/// Runs `handler` and turns a panic into a status.
pub(crate) async fn guarded<T>(
    method: &MethodDescriptor,
    handler: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    // Unwind safety is left to the replica's own locks.
    let outcome = util::catch_panic_async(handler).await;
    outcome.unwrap_or_else(|panic| Err(panicked(method, &panic)))
}

/// Logs a handler's panic, and returns the status of its call.
#[cold]
pub(crate) fn panicked(method: &MethodDescriptor, panicked: &Panicked) -> Status {
    let Panicked(message) = panicked;
    telemetry::handler_panicked(method.full_name(), message);

    let method = method.full_name();
    Status::internal(format!("the handler of {method} panicked"))
}

impl Future for RunToCompletion {
    type Output = Result<AnyMessage, Status>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> Poll<Self::Output> {
        let method = self.context.method();
        let Self {
            handler: Some(handler),
            shared,
            ..
        } = &mut *self
        else {
            panic!("a handler was polled after it ended");
        };

        let warnings = &shared.slow_poll_warnings;
        // Unwind safety is left to the replica's own locks.
        let polled = catch_panic(|| timed_poll(warnings, method, || handler.poll_unpin(cx)));
        let polled = polled.unwrap_or_else(|panic| Poll::Ready(Err(panicked(method, &panic))));
        if polled.is_ready() {
            self.handler = None;
            return polled;
        }

        match &mut self.limit {
            Some(limit) => limit.poll_expired(cx).map(Err),
            None => Poll::Pending,
        }
    }
}

impl Drop for RunToCompletion {
    fn drop(&mut self) {
        let Some(handler) = self.handler.take() else {
            return;
        };

        let has_departed = false;
        self.context.disconnect(&self.shared.orphans, has_departed);

        // Without a runtime, the server is gone and the handler cannot continue.
        if let Ok(runtime) = Handle::try_current() {
            let handler = delayable(guarded(self.context.method(), handler));
            self.shared.handlers.spawn_on(handler, &runtime);
        }
    }
}
