//! The plain gRPC transport: each call to a node is an ordinary RPC, so a node can be any gRPC
//! server.

mod client_streaming;
mod encode;
mod headers;
mod held;
mod progress;
mod request;
mod resend;
mod response;
mod stragglers;

pub(crate) use client_streaming::{MessageStreams, upload};
pub(crate) use held::HeldRequests;
pub(crate) use request::{EncodedReply, EncodedRequest, Failure};
pub(crate) use stragglers::StragglerTasks;
