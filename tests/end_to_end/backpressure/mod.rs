//! Held requests, stuck nodes, unread replies, and small or raw frames.

mod held_requests;
mod lagging_replies;
mod raw_frames;
mod stuck_nodes;
mod unread_replies;
