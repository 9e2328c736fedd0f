//! Per-instance replica state.

use crate::attributes::Attributes;
use crate::ballot::Ballot;
use crate::command::Commands;
use crate::instance::InstanceId;

/// The value of an instance: commands with their attributes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// `γ`.
    pub commands: Commands,
    /// `seq` and `deps`.
    pub attributes: Attributes,
}

impl Value {
    /// Returns the no-op that recovery proposes for an unseen instance. It interferes with nothing.
    pub fn no_op() -> Self {
        Self {
            commands: Commands::from([]),
            attributes: Attributes::default(),
        }
    }
}

/// A replica's promise and vote for an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The last ballot joined. The replica rejects messages from lower ballots.
    pub bal: Ballot,
    /// The latest vote.
    pub vote: Option<Vote>,
}

impl Record {
    /// Returns the record of an instance that the replica has not seen.
    pub fn unseen(instance: InstanceId) -> Self {
        Self {
            bal: Ballot::default_of(instance),
            vote: None,
        }
    }
}

/// A vote for a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vote {
    /// The ballot of the vote.
    ///
    /// This is separate from the record's ballot, because joining a ballot is not voting in it. A
    /// recovery that confuses the two can prefer an old vote to a value chosen in between (Sutra
    /// 2020).
    pub vbal: Ballot,
    /// The phase of the vote.
    pub status: Status,
    /// The value voted for.
    pub value: Value,
}

/// The phase that a value has reached at a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Status {
    /// In phase 1.
    PreAccepted {
        /// Whether the value's attributes are those that the leader proposed: the replica had none
        /// to add.
        unchanged: bool,
    },
    /// In phase 2.
    Accepted,
    /// The value is the one that was chosen.
    Committed,
}

/// A record that must be durable before any message that depends on it is sent.
pub type Write = (InstanceId, Record);
