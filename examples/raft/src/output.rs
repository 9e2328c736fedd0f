//! The side effects of state machine steps.

use std::sync::Arc;

use crate::log::EntryId;
use crate::proto::client_response::Outcome;
use crate::proto::{AppendEntriesRequest, Entry, HardState, RequestVoteRequest, Snapshot};

/// Identifies a client's request at the server that got it.
pub type Ticket = u64;

/// The side effects of one or more steps.
///
/// The messages may be sent immediately. A reply to another server must wait until all writes are
/// durable, including those of earlier steps.
#[derive(Debug, Default)]
pub struct Output {
    /// The changes to write, atomically and in order.
    pub writes: Vec<Write>,
    /// The value to pass to [`Raft::on_durable`](crate::Raft::on_durable) when the writes are
    /// durable. Valid only if there are writes.
    pub mark: Mark,
    /// Requests to other servers. Those to one server are sent in this order.
    pub messages: Vec<Message>,
    /// Answers to clients.
    pub answers: Vec<(Ticket, Outcome)>,
}

/// A change to the persistent state.
#[derive(Clone, Debug)]
pub enum Write {
    /// The current term and vote.
    HardState(HardState),
    /// An entry, at its index.
    Entry(Entry),
    /// Removes the entry at this index.
    Remove(u64),
    /// The log begins after this entry.
    Start(EntryId),
    /// The snapshot, which replaces the one before.
    Snapshot(Arc<Snapshot>),
}

/// A server's term and the end of its log at the time of a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    pub(crate) term: u64,
    pub(crate) last_index: u64,
}

/// A request to another server.
#[derive(Clone, Debug)]
pub struct Message {
    /// The recipient.
    pub to: gorums_runtime::NodeId,
    /// The request.
    pub request: Request,
}

/// A request to another server. Its reply goes back to [`Raft`](crate::Raft) together with the
/// variant's data.
#[derive(Clone, Debug)]
pub enum Request {
    /// The reply goes to [`Raft::on_vote`](crate::Raft::on_vote).
    RequestVote(RequestVoteRequest),
    /// The reply goes to [`Raft::on_appended`](crate::Raft::on_appended), and so does a failure.
    AppendEntries(AppendEntriesRequest, Sent),
    /// The reply goes to [`Raft::on_installed`](crate::Raft::on_installed), and so does a failure.
    InstallSnapshot(Arc<Snapshot>, Sent),
}

/// Identifies a request that a leader sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent {
    /// The leader's term.
    pub term: u64,
    /// The request's sequence number, starting at 1.
    pub(crate) sequence: u64,
}
