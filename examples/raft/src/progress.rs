//! Per-follower replication progress.

use std::collections::BTreeMap;

use crate::options::Options;

/// The leader's view of a follower's log.
#[derive(Debug)]
pub(crate) struct Progress {
    /// "nextIndex": the next entry to send.
    pub(crate) next: u64,
    pub(crate) state: State,
    /// Replies to requests before this sequence number are stale.
    since: u64,
    /// The sizes of non-empty requests in flight, by sequence number.
    in_flight: BTreeMap<u64, usize>,
    bytes: usize,
}

/// The replication mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Sends empty AppendEntries requests to find where the logs diverge.
    Probe,
    /// Pipelines entries without waiting for replies.
    Replicate,
    /// Sends a snapshot.
    Snapshot,
}

impl Progress {
    pub(crate) fn probing_from(next: u64) -> Self {
        Self {
            next,
            state: State::Probe,
            since: 0,
            in_flight: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// Restarts from `next`. Requests up to `sequence` become stale.
    pub(crate) fn restart(&mut self, state: State, next: u64, sequence: u64) {
        *self = Self {
            state,
            since: sequence + 1,
            ..Self::probing_from(next)
        };
    }

    /// Returns whether a request was sent since the last restart.
    pub(crate) fn is_current(&self, sequence: u64) -> bool {
        sequence >= self.since
    }

    pub(crate) fn has_entries_in_flight(&self) -> bool {
        !self.in_flight.is_empty()
    }

    pub(crate) fn may_send(&self, options: &Options) -> bool {
        self.state == State::Replicate
            && self.bytes < options.window_bytes
            && self.in_flight.len() < options.window_requests
    }

    /// Records that entries up to `last` are in flight.
    pub(crate) fn sent(&mut self, sequence: u64, last: u64, bytes: usize) {
        self.in_flight.insert(sequence, bytes);
        self.bytes += bytes;
        self.next = last + 1;
    }

    /// Records that a request is no longer in flight.
    pub(crate) fn answered(&mut self, sequence: u64) {
        if let Some(bytes) = self.in_flight.remove(&sequence) {
            self.bytes -= bytes;
        }
    }
}
