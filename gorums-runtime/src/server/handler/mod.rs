//! Runs handlers and their interceptors, on both transports.
//!
//! A transport decides when a call starts, and which task polls it. This module has the rest:
//!
//! | Type | Owns | Lasts as long as |
//! |---|---|---|
//! | [`ServerShared`] | the limits, the quotas, the members and the [`Interceptors`] | the server |
//! | [`AnyHandler`] | a method's decoder and function, with their types erased | the service |
//! | [`Context`] | the caller's identity and metadata, the deadline, and the flags for cancellation and `release` | its last clone; a session reuses one that has no clones |
//! | [`HandlerFuture`] | the request, and the run of the interceptors and the handler | that run |
//! | [`ReplySink`] | a [`StreamSink`] into a node stream's queue, or a [`ResponseSink`] into a gRPC response | the handler, and each [`DetachedSink`] |
//! | [`ReplyStreamEnd`] | the reason why a reply stream has closed | the sink and the call, which have one handle each |
//!
//! # The path of a call
//!
//! 1. The transport creates a `Context`, and passes the encoded request to [`AnyHandler::run`].
//!    Calls with a stream of requests use [`run_streaming`], except that each request of a one-way
//!    stream is a call of its own.
//! 2. [`Interceptors::admit`] may refuse the call, and the call may wait for a permit of its
//!    identity ([`per_identity`]). Only an admitted request is decoded.
//! 3. `Interceptors::around` runs the chain, and then the function that `Handlers` registered.
//!    [`Context::serve`] gives that function its span, its metric and the scope of nested calls.
//!    At a durable member, the function first passes the member's gate.
//! 4. The transport polls the future, turns a panic into a status, and sends the result. For a
//!    reply stream, [`ReplyStreamEnd::outcome`] also waits for detached sinks, and chooses the
//!    status.
//!
//! | Call | Polled by | In | Encoded by |
//! |---|---|---|---|
//! | node stream | a `HandlerSlot` | the session's task, and after `release` a task of its own | [`ReplyEncoder`] |
//! | plain gRPC, one reply | [`RunToCompletion`] | the request's task, or a new one if that drops it | tonic's codec |
//! | plain gRPC, streamed replies | [`ReplyStream::start`] | a task of its own | the response body |
//!
//! If a server has no interceptors and no limit per identity, a `HandlerSlot` calls unary and
//! one-way handlers directly. It skips `AnyHandler`, and reuses the allocation of the future.
//!
//! # Cancellation
//!
//! The runtime does not drop a running handler, because that could leave an update half done. A
//! cancellation, a lost connection or a deadline shows in the `Context`, which the call's streams
//! and nested calls watch. A [`HandlerTimeout`] fails the call, but its handler continues too.
//! [`Context::disconnect`] decides whether a one-way handler outlives its sender uncancelled.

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
pub(crate) use interceptor::{Interceptors, RequestRejection, UNKNOWN};
pub use interceptor::{Next, ServerCall, ServerInterceptor};
pub(crate) use reply::{
    AnySink, HandlerSink, ReplyEncoder, ReplyStream, ReplyStreamEnd, ResponseSink, StreamSink,
    failure,
};
pub use reply::{DetachedSink, ReplySink};
pub(crate) use run::{RunToCompletion, guarded, panicked};
pub use semaphore::{Semaphore, SemaphorePermit};
pub(crate) use shared::ServerShared;
pub(crate) use slow_poll::{SlowPollDetector, timed_poll};
pub(crate) use time_limit::HandlerTimeout;
