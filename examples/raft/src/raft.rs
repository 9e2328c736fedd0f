//! A server: the state of figure 2, and the steps that all roles have in common.

use std::sync::Arc;

use fastrand::Rng;
use gorums_runtime::NodeId;
use gorums_runtime::prost::DecodeError;
use gorums_runtime::quorum::{Quorums, Votes};

use crate::compaction::Draft;
use crate::configuration::Members;
use crate::flaw::Flaw;
use crate::leader::Leader;
use crate::log::{EntryId, Log};
use crate::options::Options;
use crate::output::{Mark, Message, Output, Request, Ticket, Write};
use crate::proto::client_request::Request as ClientRequest;
use crate::proto::client_response::Outcome;
use crate::proto::entry::Payload;
use crate::proto::{Entry, HardState, Inspection, Refusal, Snapshot};
use crate::state_machine::StateMachine;

/// A Raft server, as a state machine without I/O or a clock.
///
/// It is driven by ticks, peer requests and replies, client requests, and completed disk writes.
/// After each step, [`take_output`](Self::take_output) returns the resulting writes, messages and
/// client responses.
#[derive(Debug)]
pub struct Raft {
    pub(crate) id: NodeId,
    pub(crate) options: Options,
    pub(crate) flaw: Option<Flaw>,
    pub(crate) rng: Rng,
    /// The initial members whose addresses this server was given at its start.
    pub(crate) listed: Members,
    /// The network's limit on a request, which `Replica` sets.
    pub(crate) max_message_bytes: usize,
    // Persistent state.
    pub(crate) term: u64,
    pub(crate) voted_for: Option<NodeId>,
    pub(crate) log: Log,
    pub(crate) snapshot: Option<Arc<Snapshot>>,
    // Volatile state. Entries are applied as soon as they commit.
    pub(crate) commit_index: u64,
    pub(crate) machine: StateMachine,
    /// The size of the applied entries in the log.
    pub(crate) applied_bytes: usize,
    /// The commit index when entries were last discarded.
    pub(crate) discarded_at: u64,
    /// The next snapshot, while it is being built.
    pub(crate) draft: Option<Draft>,
    pub(crate) role: Role,
    pub(crate) leader: Option<NodeId>,
    /// Ticks since the leader was last heard from or the campaign began, or since the leader last
    /// had a quorum.
    pub(crate) elapsed: u32,
    /// Ticks after which the server campaigns.
    pub(crate) timeout: u32,
    pub(crate) output: Output,
}

/// A server's role.
#[derive(Debug)]
pub(crate) enum Role {
    Follower,
    /// Collecting pre-votes.
    PreCandidate(Votes<Quorums<NodeId>>),
    Candidate(Votes<Quorums<NodeId>>),
    Leader(Box<Leader>),
}

/// A server's persistent state.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// The term and the vote.
    pub hard_state: HardState,
    /// The entry that precedes the log.
    pub start: EntryId,
    /// The log, in order.
    pub entries: Vec<Entry>,
    /// The latest snapshot.
    pub snapshot: Option<Snapshot>,
}

/// An error restoring a server from disk.
#[derive(Debug, thiserror::Error)]
pub enum StoredError {
    /// An entry is missing.
    #[error("the log on disk has entry {found} in place of entry {expected}")]
    Gap {
        /// The expected index.
        expected: u64,
        /// The index found.
        found: u64,
    },
    /// Neither the log nor a snapshot has the entries.
    #[error("the log on disk starts after entry {0}, which no snapshot covers")]
    NoSnapshot(u64),
    /// The snapshot cannot be decoded.
    #[error("cannot decode the stored snapshot: {0}")]
    Snapshot(#[from] DecodeError),
}

/// A request that no correct server of this version makes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// Another server claims to lead in the term of this leader.
    #[error("{0} claims leadership of a term that this server leads")]
    TwoLeaders(NodeId),
    /// The entries' indices or terms are out of order.
    #[error("the entries are not in order")]
    EntriesOutOfOrder,
    /// An entry has a payload that this version does not know.
    #[error("entry {0} has an unknown payload; upgrade this server")]
    UnknownPayload(u64),
    /// A committed entry would be replaced.
    #[error("entry {0} is already committed with a different term")]
    CommittedConflict(u64),
    /// A snapshot cannot be decoded.
    #[error("cannot decode the snapshot: {0}")]
    Snapshot(#[from] DecodeError),
}

impl Raft {
    /// Restores a server from its persistent state. `members` are those of a new cluster; a server
    /// that joins an existing one has none. Their addresses apply until the first membership
    /// change.
    ///
    /// # Errors
    ///
    /// See [`StoredError`].
    pub fn new(
        id: NodeId,
        members: Members,
        options: Options,
        stored: Stored,
        seed: u64,
    ) -> Result<Self, StoredError> {
        Self::with_listed(id, members.clone(), members, options, stored, seed)
    }

    /// Like [`new`](Self::new), but only the addresses of `listed` replace those in a snapshot.
    pub(crate) fn with_listed(
        id: NodeId,
        members: Members,
        listed: Members,
        options: Options,
        stored: Stored,
        seed: u64,
    ) -> Result<Self, StoredError> {
        let snapshot = stored
            .snapshot
            .map(|snapshot| Arc::new(snapshot.with_addresses(&listed)));
        let last_included = snapshot
            .as_ref()
            .map_or(0, |snapshot| snapshot.last_included_index);
        if stored.start.index > last_included {
            return Err(StoredError::NoSnapshot(stored.start.index));
        }
        let (configuration, machine) = match &snapshot {
            Some(snapshot) => (snapshot.members(), StateMachine::restore(&snapshot.data)?),
            None => ((0, members), StateMachine::default()),
        };
        let mut log = Log::new(stored.start, configuration);
        for entry in stored.entries {
            let expected = log.last().index + 1;
            if entry.index != expected {
                let found = entry.index;
                return Err(StoredError::Gap { expected, found });
            }
            log.append(entry);
        }
        let HardState { term, voted_for } = stored.hard_state;
        let mut raft = Self {
            id,
            options,
            flaw: None,
            rng: Rng::with_seed(seed),
            listed,
            max_message_bytes: usize::MAX,
            term,
            voted_for: (voted_for > 0).then(|| NodeId::new(voted_for)),
            applied_bytes: log.bytes_through(last_included),
            discarded_at: 0,
            draft: None,
            log,
            snapshot,
            commit_index: last_included,
            machine,
            role: Role::Follower,
            leader: None,
            elapsed: 0,
            timeout: 0,
            output: Output::default(),
        };
        raft.restart_timer();
        Ok(raft)
    }

    /// Injects a protocol bug, for tests.
    pub fn with_flaw(self, flaw: Option<Flaw>) -> Self {
        let machine = self.machine.with_flaw(flaw);
        Self {
            flaw,
            machine,
            ..self
        }
    }

    /// Returns the current term.
    pub fn term(&self) -> u64 {
        self.term
    }

    /// Returns whether the server leads in the current term.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Returns the index of the last entry that is committed and applied.
    pub fn commit_index(&self) -> u64 {
        self.commit_index
    }

    /// Returns the log.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Returns the state after all entries that are committed.
    pub fn machine(&self) -> &StateMachine {
        &self.machine
    }

    /// Returns the members in effect.
    pub fn members(&self) -> &Members {
        &self.log.configuration().1
    }

    /// Returns the server's status.
    pub fn inspect(&self) -> Inspection {
        Inspection {
            term: self.term,
            is_leader: self.is_leader(),
            leader: self.leader.map_or(0, NodeId::get),
            commit_index: self.commit_index,
            last_index: self.log.last().index,
            snapshot_index: self.snapshot_index(),
            configuration: Some(self.members().into()),
        }
    }

    /// Advances the clock by one tick.
    pub fn tick(&mut self) {
        self.elapsed += 1;
        if self.is_leader() {
            self.tick_leader();
        } else if self.elapsed >= self.timeout {
            self.pre_campaign();
        }
    }

    /// Handles a client request. The response carries the same ticket.
    pub fn on_client(&mut self, ticket: Ticket, request: Option<ClientRequest>) {
        if !self.is_leader() {
            return self.answer(ticket, self.not_leader());
        }
        match request {
            Some(ClientRequest::RegisterClient(())) => self.propose(ticket, Payload::Register(())),
            Some(ClientRequest::Command(command)) => {
                self.propose(ticket, Payload::Command(command));
            }
            Some(ClientRequest::Query(key)) => self.query(ticket, key),
            Some(ClientRequest::ChangeMembers(next)) => self.change_members(ticket, next),
            None => self.answer(ticket, Outcome::Refusal(Refusal::Malformed.into())),
        }
    }

    /// Records that all writes up to `mark` are durable.
    pub fn on_durable(&mut self, mark: Mark) {
        if mark.term != self.term {
            return;
        }
        match self.role {
            Role::Candidate(_) => self.ask_for_votes(),
            Role::Leader(_) => self.acknowledge(self.id, mark.last_index),
            Role::Follower | Role::PreCandidate(_) => {}
        }
    }

    /// Takes the side effects accumulated since the last call.
    pub fn take_output(&mut self) -> Output {
        self.output.mark = Mark {
            term: self.term,
            last_index: self.log.last().index,
        };
        std::mem::take(&mut self.output)
    }

    /// Returns whether the server has heard from a leader within the minimum election timeout. If
    /// so, it does not help elect another (dissertation, section 4.2.3).
    pub(crate) fn has_leader(&self) -> bool {
        self.is_leader() || self.leader.is_some() && self.elapsed < self.options.election_ticks
    }

    /// Becomes a follower in `term`, which must be at least the current term.
    pub(crate) fn become_follower(&mut self, term: u64, leader: Option<NodeId>) {
        if term > self.term {
            self.term = term;
            self.voted_for = None;
            self.write_hard_state();
        }
        self.leader = leader;
        let before = std::mem::replace(&mut self.role, Role::Follower);
        if let Role::Leader(before) = before {
            self.restart_timer();
            for ticket in before.waiting() {
                self.answer(ticket, self.not_leader());
            }
        }
    }

    /// Accepts `from` as the leader of `term`. Returns `false` if the term is stale.
    pub(crate) fn follow(&mut self, from: NodeId, term: u64) -> Result<bool, Violation> {
        let mut is_old = term < self.term;
        if self.flaw == Some(Flaw::TermNotChecked) {
            is_old = false;
        }

        if is_old {
            return Ok(false);
        }
        if self.is_leader() && term == self.term {
            return Err(Violation::TwoLeaders(from));
        }

        self.become_follower(term, Some(from));
        self.restart_timer();
        Ok(true)
    }

    pub(crate) fn restart_timer(&mut self) {
        self.elapsed = 0;
        let ticks = self.options.election_ticks;
        self.timeout = ticks + self.rng.u32(..ticks.max(1));
    }

    pub(crate) fn write_hard_state(&mut self) {
        if self.flaw == Some(Flaw::VoteNotPersisted) {
            return;
        }

        let voted_for = self.voted_for.map_or(0, NodeId::get);
        let state = HardState {
            term: self.term,
            voted_for,
        };
        self.write(Write::HardState(state));
    }

    pub(crate) fn write(&mut self, write: Write) {
        self.output.writes.push(write);
    }

    pub(crate) fn send(&mut self, to: NodeId, request: Request) {
        self.output.messages.push(Message { to, request });
    }

    pub(crate) fn answer(&mut self, ticket: Ticket, outcome: Outcome) {
        self.output.answers.push((ticket, outcome));
    }

    /// Returns all members but this server.
    pub(crate) fn peers(&self) -> Vec<NodeId> {
        let all = self.members().ids().into_iter();
        all.filter(|id| *id != self.id).collect()
    }

    fn not_leader(&self) -> Outcome {
        Outcome::NotLeaderHint(self.leader.map_or(0, NodeId::get))
    }
}
