//! The node ids from which a configuration's majorities are built.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use gorums_quorum::Quorums;
use smallvec::SmallVec;

use crate::rpc::NodeId;

/// The number of ids that need no allocation of their own.
const INLINE_IDS: usize = 8;

/// The ids of a configuration, and of its base: the set that it was cut from.
///
/// Unlike the configuration, it keeps no node connected, so the results of calls can hold it.
#[derive(Debug)]
pub(crate) struct Voters {
    nodes: SmallVec<NodeId, INLINE_IDS>,
    /// The nodes of the base that are not among `nodes`, in ascending order.
    absent: Vec<NodeId>,
    majority: OnceLock<Quorums<NodeId>>,
}

impl Voters {
    /// Describes distinct `nodes` that are their own base.
    pub(crate) fn new(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        Self {
            nodes: nodes.into_iter().collect(),
            absent: Vec::new(),
            majority: OnceLock::new(),
        }
    }

    /// Describes distinct `nodes` whose base consists of themselves and `base`.
    pub(crate) fn within(
        base: impl Iterator<Item = NodeId>,
        nodes: impl IntoIterator<Item = NodeId>,
    ) -> Self {
        let mut voters = Self::new(nodes);
        let mut absent = BTreeSet::from_iter(base);
        for node in &voters.nodes {
            absent.remove(node);
        }

        voters.absent = absent.into_iter().collect();
        voters
    }

    /// Returns the ids of the configuration.
    #[inline]
    pub(crate) fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// Returns the ids of the base that the configuration lacks.
    pub(crate) fn absent(&self) -> &[NodeId] {
        &self.absent
    }

    /// Returns the ids of the base, which include those of the configuration.
    pub(crate) fn base(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().chain(&self.absent).copied()
    }

    #[inline]
    pub(crate) fn base_size(&self) -> usize {
        self.nodes.len() + self.absent.len()
    }

    /// Returns the size of the base's majorities. That many nodes of the configuration are a
    /// majority of both.
    #[inline]
    pub(crate) fn majority_size(&self) -> usize {
        self.base_size() / 2 + 1
    }

    /// Returns the sets that contain a majority of both the configuration and its base.
    pub(crate) fn majority(&self) -> Quorums<NodeId> {
        let build = || {
            let own = Quorums::majority(self.nodes.iter().copied());
            if self.absent.is_empty() {
                return own;
            }
            own.and(Quorums::majority(self.base()))
        };
        self.majority.get_or_init(build).clone()
    }
}
