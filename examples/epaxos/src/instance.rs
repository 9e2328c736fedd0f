//! Instances.

use std::fmt;

use gorums_runtime::NodeId;

/// An instance `L.i`: slot `i`, counting from 1, in the sequence owned by replica `L`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InstanceId {
    /// Its owner: the command leader, unless it fails.
    pub replica: NodeId,
    /// The slot in the owner's sequence.
    pub number: u64,
}

/// `2.7`: the seventh instance of replica 2.
impl fmt::Display for InstanceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.replica, self.number)
    }
}
