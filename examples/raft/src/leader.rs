//! Leader state.

use std::collections::{BTreeMap, VecDeque};

use gorums_runtime::NodeId;
use gorums_runtime::quorum::{Acknowledged, Quorums};

use crate::output::Ticket;
use crate::progress::Progress;
use crate::read_index::Read;

/// The state of a leader, for one term.
#[derive(Debug)]
pub(crate) struct Leader {
    /// The index of the term's first entry. Committing it covers all entries committed in earlier
    /// terms.
    pub(crate) first_index: u64,
    /// The replication progress of each follower.
    pub(crate) progress: BTreeMap<NodeId, Progress>,
    /// "matchIndex": the highest index at which each member's log is durable and matches the
    /// leader's.
    pub(crate) acknowledged: Acknowledged<Quorums<NodeId>>,
    /// The highest sequence number that each member has answered in this term. A reply confirms
    /// that this server was still the leader when it sent the request.
    pub(crate) confirmed: Acknowledged<Quorums<NodeId>>,
    /// The number of the last request.
    pub(crate) sequence: u64,
    /// The number of the first request of the last round of heartbeats.
    pub(crate) round: u64,
    /// A quorum must answer this request or a later one before the next check.
    pub(crate) check: u64,
    pub(crate) ticks_since_heartbeat: u32,
    /// The clients waiting for entries to commit, by index.
    pub(crate) proposed: BTreeMap<u64, Ticket>,
    pub(crate) reads: VecDeque<Read>,
}

impl Leader {
    pub(crate) fn new(first_index: u64, quorums: Quorums<NodeId>) -> Self {
        Self {
            first_index,
            progress: BTreeMap::new(),
            acknowledged: Acknowledged::new(quorums.clone()),
            confirmed: Acknowledged::new(quorums),
            sequence: 0,
            round: 0,
            check: 0,
            ticks_since_heartbeat: 0,
            proposed: BTreeMap::new(),
            reads: VecDeque::new(),
        }
    }

    /// Starts tracking new members and drops removed ones.
    pub(crate) fn change_members(&mut self, peers: &[NodeId], quorums: Quorums<NodeId>, next: u64) {
        self.progress.retain(|id, _| peers.contains(id));
        for id in peers {
            let new = || Progress::probing_from(next);
            self.progress.entry(*id).or_insert_with(new);
        }
        let acknowledged = self.acknowledged.clone();
        self.acknowledged = acknowledged.with_system(quorums.clone());
        self.confirmed = self.confirmed.clone().with_system(quorums);
    }

    /// Returns the tickets of all pending client requests.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = Ticket> {
        let reads = self.reads.iter().map(|read| read.ticket);
        self.proposed.values().copied().chain(reads)
    }
}
