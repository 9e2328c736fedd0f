//! The nodes and replies that count.

use gorums_quorum::{NodeSet, QuorumSystem};

use super::{Replies, Shortage};
use crate::client::decide::buffer_usage::ReplyLimitExceeded;
use crate::client::decide::losses::positions;
use crate::rpc::{NodeId, StreamCounting};

impl<T> Replies<T> {
    /// Counts a streamed reply of `bytes` bytes towards the limit. Returns whether it is the first
    /// reply of `node`.
    pub(in crate::client) fn charge(
        &mut self,
        node: NodeId,
        bytes: usize,
    ) -> Result<bool, ReplyLimitExceeded> {
        match &mut self.streams {
            Some(streams) => streams.usage.add(node, bytes),
            None => Ok(true),
        }
    }

    /// Adds a reply. If it is streamed, its `bytes` must have been [charged](Self::charge).
    #[inline]
    pub(in crate::client) fn push(&mut self, node: NodeId, reply: T, bytes: usize) {
        if let Some(streams) = &mut self.streams {
            streams.usage.show(node, bytes);
        }
        self.replies.push((node, reply));
        self.arrived += 1;
    }

    /// Counts `node`, because its stream is whole.
    pub(in crate::client) fn complete_stream(&mut self, node: NodeId, is_empty: bool) {
        if let Some(streams) = &mut self.streams {
            streams.whole += 1;
        }
        if is_empty {
            self.empty_streams.push(node);
            self.senders = None;
        }
    }

    /// Returns whether a node counts only once its stream is whole.
    #[inline]
    pub(in crate::client) fn counts_whole_streams(&self) -> bool {
        let counting = self.streams.as_ref().and_then(|streams| streams.counting);
        counting == Some(StreamCounting::WholeStreams)
    }

    /// Returns the number of nodes that count, including those whose replies were taken.
    #[inline]
    pub(in crate::client) fn counted(&self) -> usize {
        match &self.streams {
            None => self.arrived,
            Some(streams) if self.counts_whole_streams() => streams.whole,
            Some(streams) => streams.usage.replied(),
        }
    }

    /// Iterates over the nodes that count. A node repeats for each of its replies.
    pub(super) fn counted_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.node_ids().chain(self.empty_streams.iter().copied())
    }

    /// Returns the positions in `system` of the nodes that count.
    pub(in crate::client) fn counted_in(
        &self,
        system: &impl QuorumSystem<Node = NodeId>,
    ) -> NodeSet {
        positions(system, self.counted_nodes())
    }

    /// Keeps the built-in endings from succeeding with fewer than `nodes` nodes.
    #[inline]
    pub(in crate::client) fn set_min_nodes(&mut self, nodes: usize) {
        self.min_nodes = nodes;
    }

    /// Returns the fewest nodes with which a built-in ending may succeed.
    #[inline]
    pub(in crate::client) fn min_nodes(&self) -> usize {
        self.min_nodes
    }

    /// Returns whether at least `nodes` nodes count, and no fewer than the
    /// [minimum](Self::min_nodes).
    #[inline]
    pub(in crate::client) fn reaches_threshold(&mut self, nodes: usize) -> bool {
        let nodes = nodes.max(self.min_nodes);
        let suffices = self.counted() >= nodes;
        self.shortage = (!suffices).then(|| match self.counts_whole_streams() {
            true => Shortage::Streams(nodes),
            false => Shortage::Nodes(nodes),
        });
        suffices
    }
}
