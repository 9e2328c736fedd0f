//! The node ids from which a configuration's majorities are built.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use gorums_quorum::Quorums;

use crate::rpc::NodeId;

/// The ids of a configuration, and of its base: the set that it was cut from.
///
/// Unlike the configuration, it keeps no node connected, so the results of calls can hold it.
///
/// Aligned to avoid false sharing with the reference count, which every call updates.
#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct Voters {
    nodes: BTreeSet<NodeId>,
    /// The nodes of the base that are not among `nodes`.
    absent: BTreeSet<NodeId>,
    majority: OnceLock<Quorums<NodeId>>,
}

impl Voters {
    /// Describes `nodes` as a part of `base`. With an empty base, they are a set of their own.
    pub(crate) fn new(
        nodes: impl IntoIterator<Item = NodeId>,
        base: impl IntoIterator<Item = NodeId>,
    ) -> Self {
        let nodes = BTreeSet::from_iter(nodes);
        let absent = base.into_iter().filter(|id| !nodes.contains(id));
        Self {
            absent: absent.collect(),
            nodes,
            majority: OnceLock::new(),
        }
    }

    /// Returns the ids of the configuration.
    #[inline]
    pub(crate) fn nodes(&self) -> &BTreeSet<NodeId> {
        &self.nodes
    }

    /// Returns the ids of the base, which include those of the configuration.
    pub(crate) fn base(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.union(&self.absent).copied()
    }

    pub(crate) fn base_contains(&self, id: NodeId) -> bool {
        self.nodes.contains(&id) || self.absent.contains(&id)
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
