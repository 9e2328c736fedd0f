//! Runs a handler to completion, even if its caller cancels the call.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Either, select};
use tokio::runtime::Handle;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::context::Context;
use super::slow_poll::watched;
use super::time_limit::TimeLimit;
use crate::observe::telemetry;
use crate::rpc::{AnyMessage, MethodDescriptor};
use crate::util::{self, Mutex, Panicked, guard};

/// A handler future with an optional timeout, which is spawned if it is dropped unfinished.
///
/// Dropping it cancels the context, but not the handler, which could otherwise leave an update half done.
pub(crate) struct Attended {
    context: Context,
    /// `None` once the handler has finished.
    handler: Option<Handler>,
    limit: Option<TimeLimit>,
    tracked: TaskTrackerToken,
}

type Handler = BoxFuture<'static, Result<AnyMessage, Status>>;

impl Attended {
    pub(crate) fn new(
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
pub(crate) async fn guarded<T>(
    method: &MethodDescriptor,
    handler: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    // Unwind safety is left to the replica's own locks.
    let outcome = util::guarded(handler).await;
    outcome.unwrap_or_else(|it| Err(panicked(method, &it)))
}

/// Logs a handler's panic, and returns the status of its call.
#[cold]
pub(crate) fn panicked(method: &MethodDescriptor, panicked: &Panicked) -> Status {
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
        // Unwind safety is left to the replica's own locks.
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
        // Without a runtime, the server is gone and the handler cannot continue.
        if let Ok(runtime) = Handle::try_current() {
            let handler = guarded(self.context.method(), handler);
            self.tracked.task_tracker().spawn_on(handler, &runtime);
        }
    }
}

/// How many there may be for one IP address. HTTP/2 limits the calls of a connection, but those that were cancelled do not count.
const MAX_ABANDONED_HANDLERS: usize = 16_384;

/// How many there are, by the address of the caller. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct AbandonedHandlers(Arc<Mutex<HashMap<IpAddr, usize>>>);

/// Counts one while it goes on.
struct Abandoned(AbandonedHandlers, IpAddr);

impl AbandonedHandlers {
    /// Checks that a client at `address` may make one more call. Those without an address are not limited.
    ///
    /// # Errors
    ///
    /// If too many handlers of its earlier calls go on.
    pub(crate) fn check(&self, address: Option<SocketAddr>) -> Result<(), Status> {
        let handlers = self.0.lock();
        match address.and_then(|address| handlers.get(&address.ip())) {
            Some(&(MAX_ABANDONED_HANDLERS..)) => Err(Status::resource_exhausted(format!(
                "{MAX_ABANDONED_HANDLERS} handlers are still running for cancelled calls from this address; \
                 let handlers end when their context is cancelled"
            ))),
            _ => Ok(()),
        }
    }

    /// Runs the handler of the call with this `context`, and counts it from when its caller gives up.
    pub(crate) fn counting<T: Send + 'static>(
        &self,
        context: &Context,
        handler: BoxFuture<'static, T>,
    ) -> BoxFuture<'static, T> {
        let Some(address) = context.peer_address() else {
            return handler;
        };
        let (handlers, context) = (self.clone(), context.clone());
        async move {
            match select(handler, pin!(context.cancelled())).await {
                Either::Left((outcome, _)) => outcome,
                Either::Right(((), handler)) => {
                    let _abandoned = handlers.enter(address.ip());
                    handler.await
                }
            }
        }
        .boxed()
    }

    fn enter(self, address: IpAddr) -> Abandoned {
        *self.0.lock().entry(address).or_default() += 1;
        Abandoned(self, address)
    }
}

impl Drop for Abandoned {
    fn drop(&mut self) {
        let Self(AbandonedHandlers(handlers), address) = self;
        let mut handlers = handlers.lock();
        if let Some(running) = handlers.get_mut(address) {
            *running -= 1;
            if *running == 0 {
                handlers.remove(address);
            }
        }
    }
}
