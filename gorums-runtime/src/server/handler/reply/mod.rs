//! Encodes a handler's replies and streams them to the caller.

mod detached_sink;
mod encoder;
mod end;
mod response_sink;
mod sink;
mod stream_sink;

pub use detached_sink::DetachedSink;
pub(crate) use encoder::{ReplyEncoder, failure};
pub(crate) use end::ReplyStreamEnd;
pub(crate) use response_sink::{ReplyStream, ResponseSink};
pub use sink::ReplySink;
pub(crate) use sink::{AnySink, HandlerSink};
pub(crate) use stream_sink::StreamSink;
