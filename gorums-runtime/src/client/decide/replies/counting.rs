//! The nodes and replies that count for a built-in ending.

use std::collections::HashSet;

use gorums_quorum::{NodeSet, QuorumSystem};

use super::{Replies, Shortage};
use crate::client::decide::losses::positions;
use crate::rpc::{NodeId, StreamCounting};

impl<T> Replies<T> {
    /// Records that the stream of `node` has ended without an error.
    pub(in crate::client) fn end_stream(&mut self, node: NodeId) {
        if let Some(streams) = &mut self.streams {
            streams.ended.push(node);
        }
    }

    /// Returns the nodes whose streams are whole, if only those count.
    #[inline]
    pub(in crate::client) fn whole_streams(&self) -> Option<&[NodeId]> {
        let streams = self.streams.as_ref()?;
        (streams.counting? == StreamCounting::WholeStreams).then_some(&streams.ended)
    }

    /// Returns the number of nodes that count, including those whose replies were taken.
    #[inline]
    pub(in crate::client) fn counted(&self) -> usize {
        match (&self.streams, self.whole_streams()) {
            (None, _) => self.arrived,
            (Some(_), Some(whole)) => whole.len(),
            (Some(streams), None) => streams.usage.replied(),
        }
    }

    /// Returns the positions in `system` of the nodes that count.
    pub(in crate::client) fn counted_in(
        &self,
        system: &impl QuorumSystem<Node = NodeId>,
    ) -> NodeSet {
        match self.whole_streams() {
            Some(whole) => positions(system, whole.iter().copied()),
            None => positions(system, self.node_ids()),
        }
    }

    /// Returns whether at least `nodes` nodes count.
    #[inline]
    pub(in crate::client) fn reaches_threshold(&mut self, nodes: usize) -> bool {
        let suffices = self.counted() >= nodes;
        self.shortage = (!suffices).then(|| match self.whole_streams() {
            Some(_) => Shortage::Streams(nodes),
            None => Shortage::Nodes(nodes),
        });
        suffices
    }

    /// Returns whether the nodes that count are a quorum of `system`.
    pub(in crate::client) fn reaches_quorum(
        &mut self,
        system: &impl QuorumSystem<Node = NodeId>,
    ) -> bool {
        if self.whole_streams().is_none() {
            return self.form(system);
        }

        let is_quorum = system.is_quorum(&self.counted_in(system));
        if is_quorum {
            self.assess_outage(system);
        }
        self.shortage = (!is_quorum).then(|| Shortage::Quorum(system.universe().len()));
        is_quorum
    }

    /// Removes and returns the replies that count.
    #[inline]
    pub(in crate::client) fn take_counted(&mut self) -> Self {
        if self.streams.is_none() {
            return self.take_collection();
        }

        if let Some(whole) = self.whole_streams() {
            let whole: HashSet<NodeId> = whole.iter().copied().collect();
            return self.take_from(|node| whole.contains(&node));
        }
        let mut seen = HashSet::new();
        self.take_from(|node| seen.insert(node))
    }
}
