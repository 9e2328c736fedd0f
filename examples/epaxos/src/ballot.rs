//! Ballots.

use std::fmt;

use gorums_runtime::NodeId;

use crate::instance::InstanceId;

/// A ballot, in which one replica leads an instance. Ballots are ordered by number, then by
/// replica.
///
/// The paper's ballots have an epoch as well; the members here never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ballot {
    /// 0 for an instance's default ballot, and higher for recovery ballots.
    pub number: u64,
    /// The ballot's leader.
    pub replica: NodeId,
}

impl Ballot {
    /// Returns the default ballot `0.L`, which the instance's owner leads without a Prepare phase.
    pub fn default_of(instance: InstanceId) -> Self {
        Self {
            number: 0,
            replica: instance.replica,
        }
    }

    /// Returns whether it is the default ballot of its instance.
    pub fn is_default(self) -> bool {
        self.number == 0
    }

    /// Returns the lowest ballot of `replica` whose number is higher.
    pub fn next_of(self, replica: NodeId) -> Self {
        Self {
            number: self.number.saturating_add(1),
            replica,
        }
    }
}

/// `3.2`: number 3, replica 2.
impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.number, self.replica)
    }
}
