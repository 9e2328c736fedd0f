//! The commit index of a replicated log.

use crate::{NodeSet, QuorumSystem};

/// A tracker for the commit index of a replicated log: the highest index that a quorum has
/// acknowledged.
///
/// Each node acknowledges a prefix of the log. With majorities, the commit index is the lower
/// median of the acknowledged indices (Ongaro 2014, section 3.5). This type generalizes that rule
/// to any quorum system, including joint and weighted ones.
///
/// **The tracker knows no terms.** Create a new one for each term, and record only durable entries
/// that match the leader's log. In Raft, commit the returned index only if its entry is from the
/// current term (section 3.6.2).
///
/// ```
/// use gorums_quorum::{Acknowledged, Quorums};
///
/// let mut log = Acknowledged::new(Quorums::majority([1, 2, 3]));
/// assert_eq!(log.acknowledge(&1, 7), 0);
/// assert_eq!(log.acknowledge(&2, 5), 5);
/// assert_eq!(log.acknowledge(&3, 6), 6);
/// ```
#[derive(Clone, Debug)]
pub struct Acknowledged<S> {
    system: S,
    /// The highest acknowledged index of each node, by position.
    indices: Box<[u64]>,
    committed: u64,
    /// The nodes that have acknowledged an index above `committed`.
    ahead: NodeSet,
    /// Scratch buffer for sorting `ahead` by descending index.
    order: Vec<usize>,
}

impl<S: QuorumSystem> Acknowledged<S> {
    /// Creates a tracker with all indices at 0.
    pub fn new(system: S) -> Self {
        let nodes = system.universe().len();
        Self {
            system,
            indices: vec![0; nodes].into(),
            committed: 0,
            ahead: NodeSet::with_room_for(nodes),
            order: Vec::with_capacity(nodes),
        }
    }

    /// Records that `node` has acknowledged all indices up to `index`, and returns the commit
    /// index.
    ///
    /// Stale acknowledgements and nodes outside the universe are ignored.
    ///
    /// The quorum system is only evaluated if `index` is above the commit index.
    pub fn acknowledge(&mut self, node: &S::Node, index: u64) -> u64 {
        if let Some(position) = self.system.universe().position(node)
            && index > self.indices[position]
        {
            self.indices[position] = index;
            if index > self.committed {
                self.ahead.insert(position);
                if self.system.is_quorum(&self.ahead) {
                    self.commit();
                }
            }
        }
        self.committed
    }

    /// Returns the highest index that a quorum has acknowledged.
    pub fn committed(&self) -> u64 {
        self.committed
    }

    /// Returns the highest index that `node` has acknowledged, or `None` if it is not in the
    /// universe.
    pub fn of(&self, node: &S::Node) -> Option<u64> {
        let position = self.system.universe().position(node)?;
        self.indices.get(position).copied()
    }

    /// Replaces the quorum system after a membership change.
    ///
    /// The remaining nodes keep their acknowledgements, and the commit index never decreases.
    pub fn with_system<T: QuorumSystem<Node = S::Node>>(self, system: T) -> Acknowledged<T> {
        let mut next = Acknowledged::new(system);
        next.committed = self.committed;
        next.indices = next
            .system
            .universe()
            .iter()
            .map(|node| self.of(node).unwrap_or_default())
            .collect();

        for (position, &index) in next.indices.iter().enumerate() {
            if index > next.committed {
                next.ahead.insert(position);
            }
        }
        if next.system.is_quorum(&next.ahead) {
            next.commit();
        }
        next
    }

    /// Advances the commit index. `ahead` must be a quorum.
    fn commit(&mut self) {
        self.order.clear();
        self.order.extend(self.ahead.iter());
        let indices = &self.indices;
        self.order
            .sort_unstable_by_key(|&position| std::cmp::Reverse(indices[position]));

        // Add nodes by descending index. The node that completes a quorum has the commit index.
        self.ahead.clear();
        for &position in &self.order {
            self.ahead.insert(position);
            if self.system.is_quorum(&self.ahead) {
                self.committed = indices[position];
                break;
            }
        }

        for &position in &self.order {
            if indices[position] <= self.committed {
                self.ahead.remove(position);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{QuorumError, Quorums, Share};

    #[test]
    fn the_committed_index_is_an_order_statistic() {
        let mut log = Acknowledged::new(Quorums::majority(1..=5));
        let acknowledged = [
            (1, 9),
            (2, 3),
            (3, 8),
            (4, 2),
            (5, 3),
            (4, 8),
            (2, 1),
            (9, 99),
        ];
        let committed = acknowledged.map(|(node, index)| log.acknowledge(&node, index));
        assert_eq!(committed, [0, 0, 3, 3, 3, 8, 8, 8]);
        assert_eq!((log.of(&2), log.of(&9)), (Some(3), None));
    }

    #[test]
    fn joint_commit_index_is_the_minimum_of_both_systems() {
        let old = Quorums::majority(1..=3);
        let new = Quorums::majority(4..=6);
        let mut log = Acknowledged::new(old & new);
        for (node, index) in [(1, 10), (2, 8), (4, 7), (5, 3)] {
            log.acknowledge(&node, index);
        }
        assert_eq!(log.committed(), 3);
        assert_eq!(log.acknowledge(&6, 9), 7);
    }

    #[test]
    fn weighted_commit_index_counts_weights() -> Result<(), QuorumError> {
        let system = Quorums::weights([(1, 3), (2, 1), (3, 1)], Share::more_than(1, 2))?;
        let mut log = Acknowledged::new(system);
        assert_eq!(log.acknowledge(&2, 9), 0);
        assert_eq!(log.acknowledge(&3, 9), 0);
        assert_eq!(log.acknowledge(&1, 4), 4);
        Ok(())
    }

    #[test]
    fn commit_index_survives_a_membership_change() {
        let mut log = Acknowledged::new(Quorums::majority(1..=3));
        log.acknowledge(&1, 5);
        log.acknowledge(&2, 4);

        let mut log = log.with_system(Quorums::majority([1, 7, 8]));
        assert_eq!(log.committed(), 4);
        assert_eq!(log.acknowledge(&7, 5), 5);

        let log = log.with_system(Quorums::any([2, 3]));
        assert_eq!(log.committed(), 5);
    }
}
