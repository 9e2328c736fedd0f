//! Proposals.

use crate::ballot::Ballot;
use crate::instance::InstanceId;
use crate::record::Value;

/// A PreAccept or Accept message, which asks replicas to vote for a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The instance.
    pub instance: InstanceId,
    /// The ballot of the replica that leads it.
    pub ballot: Ballot,
    /// The commands, with the leader's initial attributes in a PreAccept and the final ones in an
    /// Accept.
    pub value: Value,
}
