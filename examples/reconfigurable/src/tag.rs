//! The ordering of writes and ballots.

use crate::proto::{Ballot, Stored};

impl Stored {
    /// Returns the key that orders writes, or (0, 0) if the register was never written.
    pub fn order(&self) -> (u64, u64) {
        let tag = self.tag.unwrap_or_default();
        (tag.number, tag.writer)
    }

    /// Replaces the value by one with a greater tag.
    pub(crate) fn advance(&mut self, other: Self) {
        if other.order() > self.order() {
            *self = other;
        }
    }
}

impl Ballot {
    /// Returns the key that orders ballots.
    pub(crate) fn order(&self) -> (u64, u64) {
        (self.round, self.proposer)
    }
}
