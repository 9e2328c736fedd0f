//! Runs handlers and their interceptors, on both transports.

mod context;
mod interceptor;
mod per_identity;
mod reply;
mod run;
mod shared;
mod slow_poll;
mod time_limit;
#[cfg(feature = "metrics")]
mod timing;

pub use context::Context;
pub(crate) use interceptor::{
    Interceptors, UNKNOWN, intercepted, intercepted_decoded, intercepted_streaming,
};
pub use interceptor::{Next, ServerCall, ServerInterceptor};
pub use reply::ReplySink;
pub(crate) use reply::{
    ReplyEncoder, ReplyStream, ResponseSink, failure, reply, reply_budget_exceeded,
};
pub(crate) use run::{RunToCompletion, guarded, panicked};
pub(crate) use shared::ServerShared;
pub(crate) use slow_poll::{SlowPollDetector, timed_poll};
pub(crate) use time_limit::HandlerTimeout;
