//! Unread replies, and small or raw frames.

mod congested_connections;
mod lagging_replies;
mod raw_frames;
mod small_messages;
mod unread_replies;
