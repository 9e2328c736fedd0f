//! The plain gRPC transport: each call to a node is an ordinary RPC, so a node can be any gRPC
//! server.

mod encode;
mod headers;
mod held;
mod message_streams;
mod progress;
mod request;
mod response;
mod stragglers;
mod upload;
mod waiting;

pub(crate) use held::HeldRequests;
pub(crate) use message_streams::{MessageStream, MessageStreams};
pub(crate) use request::{EncodedReply, EncodedRequest, Failure};
pub(crate) use stragglers::StragglerTasks;
pub(crate) use upload::upload;
