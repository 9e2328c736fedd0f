//! Servers, their handlers and their limits.

mod blocking_handlers;
mod call_limits;
mod connections;
mod long_statuses;
mod node_streams;
mod recommended_server;
mod replica;
mod replica_messages;
mod reply_batches;
mod serving;
mod size_limits;
