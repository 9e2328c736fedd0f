//! The nodes that a call has lost, and whether a quorum remains without them.

use gorums_quorum::{NodeSet, QuorumSystem};

use crate::client::configuration::Voters;
use crate::client::node_state::NodeError;
use crate::rpc::NodeId;

/// The nodes that will send no more replies to a call, and the errors of those that failed.
#[derive(Debug, Default)]
pub(in crate::client) struct Losses(Option<Box<Lists>>);

#[derive(Debug, Default)]
struct Lists {
    nodes: Vec<NodeId>,
    replied: Vec<NodeId>,
    errors: Vec<NodeError>,
}

impl Losses {
    /// Returns the nodes that failed, were skipped or ended their reply stream.
    #[inline]
    pub(in crate::client) fn nodes(&self) -> &[NodeId] {
        self.0.as_ref().map_or(&[], |lists| &lists.nodes)
    }

    /// Returns the lost nodes that had streamed at least one reply.
    pub(in crate::client) fn replied(&self) -> &[NodeId] {
        self.0.as_ref().map_or(&[], |lists| &lists.replied)
    }

    /// Returns the errors, in order of failure.
    pub(in crate::client) fn errors(&self) -> &[NodeError] {
        self.0.as_ref().map_or(&[], |lists| &lists.errors)
    }

    /// Records that `node` will send no more replies.
    pub(in crate::client) fn add(
        &mut self,
        node: NodeId,
        has_replied: bool,
        error: Option<NodeError>,
    ) {
        let lists = self.0.get_or_insert_default();
        lists.nodes.push(node);
        if has_replied {
            lists.replied.push(node);
        }
        lists.errors.extend(error);
    }
}

/// Returns whether a quorum of `system` can form without the `lost` nodes, in a call that does not
/// go to the `absent` ones.
pub(in crate::client) fn is_within_reach(
    system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
    mut lost: NodeSet,
    absent: &NodeSet,
) -> bool {
    // A configuration that never had a quorum still waits for its own nodes.
    if !lost.is_empty() && system.is_quorum_without(absent) {
        lost.extend_from(absent);
    }
    system.is_quorum_without(&lost)
}

/// Returns the positions of the nodes of `system` that are not in the configuration of `voters`.
pub(in crate::client) fn absent(
    system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
    voters: &Voters,
) -> NodeSet {
    let mut absent = system.universe().all();
    absent.subtract(&positions(system, voters.nodes().iter().copied()));
    absent
}

/// Returns the positions of those `nodes` that belong to `system`.
pub(in crate::client) fn positions(
    system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
    nodes: impl Iterator<Item = NodeId>,
) -> NodeSet {
    let universe = system.universe();
    nodes.filter_map(|node| universe.position(&node)).collect()
}
