//! The configurations that an operation still has to visit.

use std::collections::BTreeSet;

use gorums_runtime::NodeId;

use crate::proto::{Blueprint, Known};

/// The configurations still to visit, smallest first.
#[derive(Clone, Debug)]
pub(crate) struct Front {
    /// Sorted by rank. Never empty.
    ahead: Vec<Blueprint>,
    /// The replicas of the configurations already left.
    behind: BTreeSet<NodeId>,
}

impl Front {
    pub(crate) fn new(start: Blueprint) -> Self {
        Self {
            ahead: vec![start],
            behind: BTreeSet::new(),
        }
    }

    /// Returns the smallest configuration.
    pub(crate) fn first(&self) -> &Blueprint {
        &self.ahead[0]
    }

    /// Returns the second smallest configuration, or the only one.
    pub(crate) fn second(&self) -> &Blueprint {
        self.ahead.get(1).unwrap_or(self.first())
    }

    /// Returns the greatest configuration.
    pub(crate) fn last(&self) -> &Blueprint {
        self.ahead.last().unwrap_or(self.first())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Blueprint> {
        self.ahead.iter()
    }

    /// Returns whether this is the only configuration.
    pub(crate) fn is(&self, this: &Blueprint) -> bool {
        self.ahead == std::slice::from_ref(this)
    }

    /// Returns the replicas of the configurations that were left.
    pub(crate) fn behind(&self) -> impl Iterator<Item = NodeId> {
        self.behind.iter().copied()
    }

    /// Adds a configuration, unless the front is ahead of it.
    pub(crate) fn insert(&mut self, new: Blueprint) {
        if new.rank() < self.first().rank() || self.ahead.contains(&new) {
            return;
        }
        let at = self
            .ahead
            .partition_point(|other| other.rank() <= new.rank());
        self.ahead.insert(at, new);
    }

    /// Moves on from a configuration to its successors.
    pub(crate) fn leave(&mut self, this: &Blueprint) {
        if self.ahead.len() > 1 && self.first() == this {
            let left = self.ahead.remove(0);
            self.behind.extend(left.members());
        }
    }

    /// Advances to an installed configuration, which supersedes older ones.
    pub(crate) fn advance(&mut self, current: &Blueprint) {
        if current.rank() <= self.first().rank() {
            return;
        }
        let all = std::mem::take(&mut self.ahead).into_iter();
        let (left, ahead): (Vec<_>, Vec<_>) =
            all.partition(|blueprint| blueprint.rank() < current.rank());
        self.behind.extend(left.iter().flat_map(Blueprint::members));
        self.ahead = ahead;
        if !self.ahead.contains(current) {
            self.ahead.insert(0, current.clone());
        }
    }

    /// Restarts from an installed configuration, and forgets all others.
    pub(crate) fn restart(&mut self, current: &Blueprint) {
        self.behind
            .extend(self.ahead.iter().flat_map(Blueprint::members));
        self.ahead = vec![current.clone()];
    }

    /// Records the configurations that replicas reported.
    pub(crate) fn learn(&mut self, known: &Known) {
        if let Some(current) = &known.cur {
            self.advance(current);
        }
        known
            .next
            .iter()
            .cloned()
            .for_each(|next| self.insert(next));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn front_advances() {
        let [one, two, three] = [1, 2, 3].map(|n| Blueprint::of(1..=n));
        let mut front = Front::new(one.clone());
        front.insert(three.clone());
        front.insert(two.clone());
        front.insert(two.clone());
        assert_eq!(
            (front.first(), front.second(), front.last()),
            (&one, &two, &three)
        );
        front.leave(&two);
        assert_eq!(front.first(), &one);
        front.leave(&one);
        front.insert(one.clone());
        assert_eq!(front.first(), &two);
        front.advance(&three);
        assert!(front.is(&three));
        front.leave(&three);
        assert!(front.is(&three));
        assert!(front.behind().eq([1, 2].map(NodeId::new)));
    }
}
