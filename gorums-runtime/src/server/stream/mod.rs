//! The server's end of a node stream.

mod ageing;
mod backlog;
mod credit;
mod dispatch;
mod handler_limit;
mod head_of_line;
mod intake;
mod keepalive;
mod ordering;
mod overload;
mod proxied;
mod released;
mod response_body;
mod run_budget;
mod scheduler;
mod service;
mod session;
mod slot;
mod state;

pub(crate) use service::NodeStreams;
pub(crate) use slot::{StreamHandler, UnaryHandler};
