//! The encoding and send queues of node streams, used by both ends.

mod body;
mod budget;
mod buffer;
mod decode;
mod encode;
mod fields;
mod headers;
mod ids;
mod reader;
mod send_buffer;
mod send_queue;

pub(crate) use body::{
    AttachReverse, CarryingBody, MessageSource, QueueBody, ReverseBody, WholeMessages,
};
pub(crate) use budget::{Account, Capacity};
pub(crate) use buffer::{Frame, Payload};
pub(crate) use decode::{RpcStatus, StreamMessage, replace_entries};
pub(crate) use encode::{CANCEL, END, Head, MethodName};
pub(crate) use fields::{Entries, MOST_ENTRIES, MOST_ENTRY_BYTES};
pub(crate) use headers::{
    ACCEPTED, CLIENT, EXTENSIONS, FAILURES, FLUSH, FLUSH_NAME, FOLLOWS, HELD_TURN, KEEP_ALIVE,
    PATH, SERVICE, STREAM,
};
pub(crate) use ids::{
    CallNumber, ClientId, FROM_SERVER, HashCallNumber, StreamNumber, StreamNumbers,
};
#[cfg(any(test, feature = "_fuzz"))]
pub(crate) use reader::Deframer;
pub(crate) use reader::{Messages, Received};
pub(crate) use send_buffer::Burst;
pub(crate) use send_queue::{Bursts, Queue, QueueState};
