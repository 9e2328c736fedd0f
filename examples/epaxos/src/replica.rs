//! A replica's protocol state.

use std::collections::HashMap;
use std::sync::Arc;

use gorums_runtime::NodeId;

use crate::attributes::Attributes;
use crate::ballot::Ballot;
use crate::command::{Command, Commands};
use crate::conflicts::Conflicts;
use crate::flaw::Flaw;
use crate::instance::InstanceId;
use crate::proposal::Proposal;
use crate::record::{Record, Status, Value, Vote, Write};

/// A replica's records of all instances: the paper's `cmds`. A state machine without I/O.
///
/// A step that changes a record returns it as a [`Write`]. The step's reply or message may be sent
/// only once that write and all earlier ones are durable. A crash may undo any write that is not
/// yet durable.
///
/// The steps are in one file for each phase: `pre_accept`, `accept`, `commit` and `prepare`.
#[derive(Debug)]
pub struct Replica {
    id: NodeId,
    records: HashMap<InstanceId, Record>,
    conflicts: Conflicts,
    /// The number of this replica's latest instance.
    latest: u64,
    pub(crate) flaw: Option<Flaw>,
}

/// The reason a replica rejects a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It has joined a higher ballot, or has voted in a later phase of this one.
    #[error("the replica has joined ballot {0}")]
    Joined(Ballot),
    /// The instance is already committed.
    #[error("the instance is committed")]
    Committed,
}

impl Replica {
    /// Restores replica `id` from its durable records.
    pub fn new(id: NodeId, records: impl IntoIterator<Item = Write>, flaw: Option<Flaw>) -> Self {
        let mut replica = Self {
            id,
            records: HashMap::new(),
            conflicts: Conflicts::default(),
            latest: 0,
            flaw,
        };
        for (instance, record) in records {
            replica.store(instance, record);
        }
        replica
    }

    /// Returns the replica's id.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Returns the record of an instance, or `None` if the instance is unknown.
    pub fn record(&self, instance: InstanceId) -> Option<&Record> {
        self.records.get(&instance)
    }

    /// Returns the known instances in arbitrary order.
    pub fn instances(&self) -> impl Iterator<Item = (InstanceId, &Record)> {
        self.records
            .iter()
            .map(|(instance, record)| (*instance, record))
    }

    /// Returns an instance's chosen value, if known.
    pub fn committed(&self, instance: InstanceId) -> Option<&Value> {
        let vote = self.records.get(&instance)?.vote.as_ref()?;
        (vote.status == Status::Committed).then_some(&vote.value)
    }

    /// Phase 1 at the leader: assigns `commands` to its next instance, and votes for them. Because
    /// the vote is durable before the PreAccepts are sent, no other commands ever get the same
    /// instance.
    pub fn propose(&mut self, commands: Vec<Command>) -> (Proposal, Option<Write>) {
        let instance = InstanceId {
            replica: self.id,
            number: self.latest + 1,
        };
        let value = self.constrained(Arc::from(commands), Attributes::default());
        let ballot = Ballot::default_of(instance);
        let status = Status::PreAccepted { unchanged: true };
        let write = self.vote(instance, ballot, status, value.clone());
        let pre_accept = Proposal {
            instance,
            ballot,
            value,
        };
        (pre_accept, write)
    }

    /// Returns `commands` with `attributes` updated for the known interfering instances.
    pub(crate) fn constrained(&self, commands: Commands, mut attributes: Attributes) -> Value {
        self.conflicts.constrain(&commands, &mut attributes);
        Value {
            commands,
            attributes,
        }
    }

    /// Votes for `value`, or records that it was chosen.
    pub(crate) fn vote(
        &mut self,
        instance: InstanceId,
        ballot: Ballot,
        status: Status,
        value: Value,
    ) -> Option<Write> {
        let vote = Vote {
            vbal: ballot,
            status,
            value,
        };
        let record = Record {
            bal: ballot,
            vote: Some(vote),
        };

        let write = self.store(instance, record);
        if self.flaw == Some(Flaw::VotesVolatile) {
            return None;
        }
        Some(write)
    }

    pub(crate) fn store(&mut self, instance: InstanceId, record: Record) -> Write {
        if let Some(vote) = &record.vote {
            self.conflicts.note(instance, &vote.value);
        }
        if instance.replica == self.id {
            self.latest = self.latest.max(instance.number);
        }
        self.records.insert(instance, record.clone());
        (instance, record)
    }

    /// Returns the record of an instance, if the replica may vote in `ballot`.
    pub(crate) fn may_vote(&self, instance: InstanceId, ballot: Ballot) -> Result<Record, Refusal> {
        let record = self.records.get(&instance).cloned();
        let record = record.unwrap_or_else(|| Record::unseen(instance));
        if let Some(vote) = &record.vote
            && vote.status == Status::Committed
        {
            return Err(Refusal::Committed);
        }

        if self.flaw == Some(Flaw::BallotsUnchecked) {
            return Ok(record);
        }
        if ballot < record.bal {
            return Err(Refusal::Joined(record.bal));
        }
        Ok(record)
    }
}
