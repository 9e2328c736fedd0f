//! Shortens the reconnection back-off of nodes that a quorum is about to depend on.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gorums_quorum::{NodeSet, QuorumSystem};

use crate::client::node::Node;
use crate::rpc::NodeId;

/// The nodes that were demoted when a call started.
///
/// The outage is *critical* if one more failure could leave no quorum. Waiting until the quorum is
/// lost would fail the calls in flight at that moment. They cannot be sent again, because later
/// calls may have overtaken them.
#[derive(Debug)]
pub(in crate::client) struct Outage {
    nodes: Vec<NodeId>,
    is_assessed: AtomicBool,
    is_critical: AtomicBool,
}

impl Outage {
    /// Returns the outage among `nodes`, if there is one.
    #[inline]
    pub(in crate::client) fn among(nodes: &[Node]) -> Option<Arc<Self>> {
        let mut demoted = nodes
            .iter()
            .filter(|node| node.health().is_demoted())
            .peekable();
        demoted.peek()?;

        Some(Arc::new(Self {
            nodes: demoted.map(Node::id).collect(),
            is_assessed: AtomicBool::new(false),
            is_critical: AtomicBool::new(false),
        }))
    }

    /// Assesses the outage against a `system` in which the call's quorum function found a quorum.
    #[cold]
    pub(in crate::client) fn assess(&self, system: &(impl QuorumSystem<Node = NodeId> + ?Sized)) {
        let universe = system.universe();
        let positions = self.nodes.iter().filter_map(|node| universe.position(node));
        let down: NodeSet = positions.collect();

        let is_critical = (0..universe.len()).any(|next| {
            let mut down = down.clone();
            down.insert(next);
            !system.is_quorum_without(&down)
        });

        self.is_critical.fetch_or(is_critical, Ordering::Relaxed);
        self.is_assessed.store(true, Ordering::Relaxed);
    }

    /// Expedites the reconnection of `nodes` if the outage is critical for a call that was decided
    /// by `replies` of them. If the quorum system is unknown, any set of that many nodes counts as
    /// a quorum.
    #[cold]
    pub(in crate::client) fn expedite_if_critical(&self, nodes: &[Node], replies: usize) {
        let is_critical = if self.is_assessed.load(Ordering::Relaxed) {
            self.is_critical.load(Ordering::Relaxed)
        } else {
            nodes.len() - self.nodes.len() <= replies
        };
        if is_critical {
            expedite(nodes);
        }
    }
}

/// Shortens the back-off of those `nodes` that cannot be reached.
#[cold]
pub(in crate::client) fn expedite(nodes: &[Node]) {
    for node in nodes.iter().filter(|node| node.health().is_demoted()) {
        node.channels().expedite();
    }
}
