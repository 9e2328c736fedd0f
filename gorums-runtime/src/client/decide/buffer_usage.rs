//! Limits the streamed replies that a call holds for its quorum function.

use std::collections::{HashMap, VecDeque};

use crate::client::options::BufferedReplies;
use crate::rpc::NodeId;
use crate::wire::Capacity;

/// The buffer accounting for streamed replies.
#[derive(Clone, Debug)]
pub(in crate::client) struct BufferUsage {
    limit: Capacity,
    /// The sender and size in bytes of each reply that the function sees, in its order. `None` if
    /// the function has added the reply.
    visible: VecDeque<Option<(NodeId, usize)>>,
    /// The buffer usage of each node that has replied.
    nodes: HashMap<NodeId, BufferedReplies>,
}

/// The error for a node that has exceeded the limit on buffered replies.
#[derive(Debug)]
pub(crate) struct ReplyLimitExceeded(pub(crate) Capacity);

impl BufferUsage {
    pub(in crate::client) fn new(limit: Capacity) -> Self {
        Self {
            limit,
            visible: VecDeque::new(),
            nodes: HashMap::new(),
        }
    }

    /// Returns the number of nodes that have replied, including those whose replies were removed.
    #[inline]
    pub(in crate::client) fn replied(&self) -> usize {
        self.nodes.len()
    }

    /// Counts a reply of `bytes` bytes. Returns whether it is the node's first reply.
    pub(in crate::client) fn add(
        &mut self,
        node: NodeId,
        bytes: usize,
    ) -> Result<bool, ReplyLimitExceeded> {
        let replied_before = self.replied();
        let held = self.nodes.entry(node).or_default();
        if !held.has_capacity(self.limit, bytes) {
            return Err(ReplyLimitExceeded(self.limit));
        }

        held.add(bytes);
        Ok(self.replied() > replied_before)
    }

    /// Records that the function now sees a reply that was [counted](Self::add).
    pub(in crate::client) fn show(&mut self, node: NodeId, bytes: usize) {
        self.visible.push_back(Some((node, bytes)));
    }

    /// Records a reply that the quorum function has added, and that no node is charged for.
    pub(in crate::client) fn add_free(&mut self) {
        self.visible.push_back(None);
    }

    /// Releases the visible reply at `index`.
    pub(in crate::client) fn remove(&mut self, index: usize) {
        if let Some(Some((node, bytes))) = self.visible.remove(index)
            && let Some(held) = self.nodes.get_mut(&node)
        {
            held.remove(bytes);
        }
    }

    /// Releases all visible replies.
    pub(in crate::client) fn remove_all(&mut self) {
        while !self.visible.is_empty() {
            self.remove(0);
        }
    }
}
