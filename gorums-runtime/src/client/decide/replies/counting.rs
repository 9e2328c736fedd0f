//! The nodes and replies that count. A call withholds the other replies from its ending.

use gorums_quorum::{NodeSet, QuorumSystem};

use super::{Replies, Shortage};
use crate::client::decide::buffer_usage::ReplyLimitExceeded;
use crate::client::decide::losses::positions;
use crate::client::decide::streams::Arrival;
use crate::rpc::{NodeId, StreamCounting};

impl<T> Replies<T> {
    /// Adds a reply of `bytes` bytes.
    #[inline]
    pub(crate) fn push(
        &mut self,
        node: NodeId,
        reply: T,
        bytes: usize,
    ) -> Result<Arrival, ReplyLimitExceeded> {
        let mut arrival = Arrival::First;
        if let Some(streams) = &mut self.streams {
            let is_first = streams.usage.add(node, bytes)?;
            match (streams.counting, is_first) {
                (None | Some(StreamCounting::UntilFirstReply), true) => {}
                (None, false) => arrival = Arrival::Further,
                (Some(_), _) => {
                    let withheld = streams.withheld.entry(node).or_default();
                    withheld.push((reply, bytes));
                    return Ok(Arrival::Withheld);
                }
            }
            streams.usage.show(node, bytes);
        }

        self.replies.push((node, reply));
        self.arrived += 1;
        Ok(arrival)
    }

    /// Lets the replies of `node` count, because its stream is whole.
    pub(in crate::client) fn complete_stream(&mut self, node: NodeId) {
        let Some(streams) = &mut self.streams else {
            return;
        };
        streams.whole += 1;

        let Some(withheld) = streams.withheld.remove(&node) else {
            self.empty_streams.push(node);
            self.senders = None;
            return;
        };
        self.arrived += withheld.len();
        for (reply, bytes) in withheld {
            streams.usage.show(node, bytes);
            self.replies.push((node, reply));
        }
    }

    /// Removes and returns the replies that do not count, node by node.
    pub(in crate::client) fn take_withheld(&mut self) -> Vec<(NodeId, T)> {
        let Some(streams) = &mut self.streams else {
            return Vec::new();
        };

        let mut taken = Vec::new();
        for (node, withheld) in std::mem::take(&mut streams.withheld) {
            taken.extend(withheld.into_iter().map(|(reply, _)| (node, reply)));
        }
        taken
    }

    /// Adds the replies that do not count, for the error of a failed call.
    pub(in crate::client) fn include_withheld(&mut self) {
        let withheld = self.take_withheld();
        self.arrived += withheld.len();
        self.streams_replies |= !withheld.is_empty();
        self.replies.extend(withheld);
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

    /// Returns whether at least `nodes` nodes count.
    #[inline]
    pub(in crate::client) fn reaches_threshold(&mut self, nodes: usize) -> bool {
        let suffices = self.counted() >= nodes;
        self.shortage = (!suffices).then(|| match self.counts_whole_streams() {
            true => Shortage::Streams(nodes),
            false => Shortage::Nodes(nodes),
        });
        suffices
    }
}
