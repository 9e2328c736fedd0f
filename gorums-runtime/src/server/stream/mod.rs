//! The server's end of a node stream.

mod backlog;
mod dispatch;
mod head_of_line;
mod keepalive;
mod ordering;
mod response_body;
mod scheduler;
mod service;
mod session;

pub(crate) use dispatch::{MakeHandler, no_reply, reply, streaming_factory, unary_factory};
pub(crate) use service::NodeStreams;
