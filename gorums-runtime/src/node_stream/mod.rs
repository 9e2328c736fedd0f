//! The client's end of node streams.
//!
//! Owns the stream to each node, the requests in flight on it, and the inboxes of their calls. Imports `call`,
//! `connection`, `identity`, `node_info`, `status`, `telemetry` and `wire`. Does not know `Node` or `Configuration`: a call's nodes
//! are indices here.

mod arrival;
mod carrier;
mod draining;
mod driver;
mod ending;
mod failures;
mod flush;
mod held_turn;
mod inbox;
mod numbers;
mod opener;
mod pipeline;
mod reader;
mod refusals;
mod reverse;
mod shared_pipeline;
mod silence;
mod stragglers;
mod stream;
mod stream_options;
mod unread;

pub(crate) use carrier::Carrier;
pub(crate) use inbox::{Event, Inbox, Mail, Reply};
pub(crate) use numbers::Numbers;
pub(crate) use pipeline::{Request, Sender};
pub(crate) use reverse::{ReverseServer, ReverseService, ReverseSession};
pub(crate) use stream::NodeStream;
pub(crate) use stream_options::StreamOptions;
