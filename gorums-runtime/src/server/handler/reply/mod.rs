//! Encodes a handler's replies and streams them to the caller.

mod encoder;
mod response_sink;
mod sink;
mod stream_sink;

use tonic::Status;

pub(crate) use encoder::{ReplyEncoder, failure};
pub(crate) use response_sink::{ReplyStream, ResponseSink};
pub(crate) use sink::AnySink;
pub use sink::ReplySink;
pub(crate) use stream_sink::StreamSink;

/// Returns the error of a sink whose call is over.
fn cancelled() -> Status {
    Status::cancelled("the call was cancelled or has ended")
}
