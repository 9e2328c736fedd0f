//! Held requests, unread replies, and small or raw frames.

mod held_requests;
mod lagging_replies;
mod raw_frames;
mod unread_replies;
