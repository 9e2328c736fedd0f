//! Runs handlers and their interceptors, on both transports.

mod buffer_limit;
mod context;
mod erased;
mod future;
mod interceptor;
mod per_identity;
mod reply;
mod run;
mod semaphore;
mod shared;
mod slow_poll;
mod time_limit;
#[cfg(feature = "metrics")]
mod timing;

pub use context::Context;
pub(crate) use erased::{AnyHandler, run_streaming};
pub(crate) use future::{HandlerFuture, erase, failed};
pub(crate) use interceptor::{Interceptors, Rejection, UNKNOWN};
pub use interceptor::{Next, ServerCall, ServerInterceptor};
pub use reply::ReplySink;
pub(crate) use reply::{
    AnySink, ReplyEncoder, ReplyStream, ResponseSink, StreamEnd, StreamSink, failure,
};
pub(crate) use run::{RunToCompletion, guarded, panicked};
pub use semaphore::{Semaphore, SemaphorePermit};
pub(crate) use shared::ServerShared;
pub(crate) use slow_poll::{SlowPollDetector, timed_poll};
pub(crate) use time_limit::HandlerTimeout;
