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

pub(crate) use dispatch::{Answering, no_reply, reply, with_many, with_one};
pub(crate) use service::NodeStreams;
