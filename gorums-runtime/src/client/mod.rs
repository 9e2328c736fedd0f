//! The client: nodes, configurations, the two transports and every kind of call.

mod admission;
pub(crate) mod call;
pub(crate) mod configuration;
pub(crate) mod decide;
mod fan_out;
mod grpc;
pub(crate) mod manager;
pub(crate) mod nested;
pub(crate) mod node;
pub(crate) mod node_state;
pub(crate) mod node_stream;
pub(crate) mod options;
pub(crate) mod thrifty;
pub(crate) use fan_out::DEFAULT_WAIT;
