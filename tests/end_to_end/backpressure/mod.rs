//! Unread replies, and small or raw frames.

mod lagging_replies;
mod raw_frames;
mod unread_replies;
