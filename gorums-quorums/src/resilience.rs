//! The fault tolerance of a system.

use crate::Kind;

/// The number of arbitrary nodes that can fail while a quorum remains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Resilience {
    /// The number of failures that reads tolerate.
    pub reads: usize,
    /// The number of failures that writes tolerate.
    pub writes: usize,
    /// Whether the numbers are exact. If there were too many quorums to enumerate, they are upper
    /// bounds.
    pub is_exact: bool,
}

impl Resilience {
    /// Returns the number of failures that both reads and writes tolerate.
    pub fn both(&self) -> usize {
        self.reads.min(self.writes)
    }

    /// Returns the number of failures that operations of the given kind tolerate.
    pub fn of(&self, kind: Kind) -> usize {
        match kind {
            Kind::Read => self.reads,
            Kind::Write => self.writes,
        }
    }
}
