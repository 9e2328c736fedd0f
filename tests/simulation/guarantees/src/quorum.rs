//! The quorum systems that decide calls.

use gorums_runtime::NodeId;
use gorums_runtime::quorum::{Quorums, Share};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Quorum {
    AtLeast(usize),
    /// More than half of the weight, which is 1, 2 or 5 for each node.
    Weighted,
    /// One row of a grid.
    Row,
    /// One row of a grid, and one node of each other row.
    Grid,
}

impl Quorum {
    /// Returns the system over `nodes`, or `None` if they are too few.
    pub(crate) fn over(self, nodes: &[NodeId]) -> Option<Quorums<NodeId>> {
        let ids = || nodes.iter().copied();
        let rows = || Quorums::row(nodes.chunks(nodes.len().isqrt()).map(<[_]>::to_vec)).unwrap();
        match self {
            Self::AtLeast(count) => Quorums::at_least(count, ids()).ok(),
            Self::Weighted => {
                let weights = ids().zip([1, 2, 5].into_iter().cycle());
                Some(Quorums::weights(weights, Share::more_than(1, 2)).unwrap())
            }
            Self::Row => Some(rows()),
            Self::Grid => Some(rows().and(rows().dual())),
        }
    }

    /// Returns whether those of `nodes` that satisfy `is_member` include a quorum.
    pub(crate) fn is_met(self, nodes: &[NodeId], is_member: impl Fn(NodeId) -> bool) -> bool {
        let members = nodes.iter().filter(|&&node| is_member(node));
        match self {
            Self::AtLeast(count) => members.count() >= count,
            _ => self.over(nodes).unwrap().is_quorum_of(members),
        }
    }
}
