//! Node streams at both ends: the bytes of a message, and the queue of outgoing messages.
//!
//! Owns the protocol's encoding, its headers, and the order, bounds and cancellation of what is enqueued. Imports
//! `call` and `status`. Does not know which end it serves: neither the client's calls nor the server's handlers.

mod account;
mod call_number;
mod capacity;
mod client_id;
mod deframer;
mod entries;
mod fields;
mod frame;
mod gate;
mod head;
mod headers;
mod message;
mod messages;
mod payload;
mod pending;
mod queue;
mod queue_body;
mod queue_state;
mod reverse;
mod stream_number;

pub(crate) use account::Account;
pub(crate) use call_number::{CallNumber, FROM_SERVER, HashCallNumber};
pub(crate) use capacity::Capacity;
pub(crate) use client_id::ClientId;
#[cfg(any(test, feature = "_fuzz"))]
pub(crate) use deframer::Deframer;
pub(crate) use deframer::Received;
pub(crate) use entries::{Entries, MOST_ENTRIES, MOST_ENTRY_BYTES};
pub(crate) use frame::Frame;
pub(crate) use head::{CANCEL, END, Head, MethodName};
pub(crate) use headers::{
    ACCEPTED, CLIENT, EXTENSIONS, FAILURES, FLUSH, FLUSH_NAME, FOLLOWS, HELD_TURN, KEEP_ALIVE,
    MAX_FRAME, PATH, SERVICE, STREAM, unread,
};
pub(crate) use message::{RpcStatus, StreamMessage, replace_entries};
pub(crate) use messages::Messages;
pub(crate) use payload::Payload;
pub(crate) use pending::Burst;
pub(crate) use queue::{Bursts, Queue};
pub(crate) use queue_body::{MessageSource, QueueBody, WholeMessages};
pub(crate) use queue_state::QueueState;
pub(crate) use reverse::{AttachReverse, CarryingBody, ReverseBody};
pub(crate) use stream_number::{StreamNumber, StreamNumbers};
