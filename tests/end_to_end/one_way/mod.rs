//! Unicasts and multicasts.

mod calls;
mod generated;
mod handlers;
mod lost_messages;
mod many_messages;
mod message_streams;
mod multicast_stream;
mod receipts;
mod stream_metadata;
mod unattended;
