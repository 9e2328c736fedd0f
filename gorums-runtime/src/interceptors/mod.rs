//! Middleware that runs around each call, on the server or the client.
//!
//! * A [`ServerInterceptor`] wraps every call that a server handles, on any transport. It can
//!   reject or delay the call, modify the request, metadata and reply, and inspect the result.
//! * A [`ClientInterceptor`] wraps every call of a manager or configuration, of any call type. It
//!   can reject the call, modify the request and metadata, and inspect or reject each node's reply.
//!
//! There is no overhead unless an interceptor is installed. This module provides some common ones:
//!
//! | interceptor | side | purpose |
//! |---|---|---|
//! | [`AllowedPeers`] | server | restricts methods to selected members of a system |
//! | [`Faults`] | both | injects delays and failures in tests |
//! | `Latencies` | both | records call latencies by method; requires the `histogram` feature |
//! | [`Logging`] | both | emits an event for each call |
//! | `TraceContext` | both | makes a handler's span a child of the caller's span; requires the `opentelemetry` feature |

mod allowed_peers;
mod faults;
#[cfg(feature = "histogram")]
mod latencies;
mod logging;
#[cfg(feature = "opentelemetry")]
mod trace_context;
#[cfg(feature = "opentelemetry")]
mod traceparent;

pub use allowed_peers::AllowedPeers;
pub use faults::Faults;
#[cfg(feature = "histogram")]
pub use latencies::Latencies;
pub use logging::Logging;
#[cfg(feature = "opentelemetry")]
pub use trace_context::TraceContext;

pub use crate::client::options::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
pub use crate::rpc::{AnyMessage, CallOutcome};
pub use crate::server::handler::{Next, ServerCall, ServerInterceptor};
