//! The server's end of a node stream.

mod ageing;
mod backlog;
mod dispatch;
mod head_of_line;
mod keepalive;
mod ordering;
mod overload;
mod proxied;
mod response_body;
mod scheduler;
mod service;
mod session;

pub(crate) use dispatch::{MakeHandler, one_way_factory, streaming_factory, two_way_factory};
pub(crate) use service::NodeStreams;
