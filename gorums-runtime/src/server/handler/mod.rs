//! Runs handlers and their interceptors, on both transports.

mod context;
mod interceptor;
mod reply;
mod run;
mod shared;
mod slow_poll;
mod time_limit;
#[cfg(feature = "metrics")]
mod timing;

pub use context::Context;
pub(crate) use interceptor::{Interceptors, UNKNOWN, within, within_of_stream};
pub use interceptor::{Next, ServerCall, ServerInterceptor};
pub use reply::ReplySink;
pub(crate) use reply::{Framing, ReplyStream, ResponseSink, failure, no_room, reply};
pub(crate) use run::{Attended, guarded, panicked};
pub(crate) use shared::Terms;
pub(crate) use slow_poll::{Watch, watched};
pub(crate) use time_limit::TimeLimit;
