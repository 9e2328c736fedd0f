//! The streamed replies that a call keeps from its ending, because they do not count, or not yet.

use std::collections::BTreeMap;

use super::plan::Plan;
use crate::client::fan_out::AnyReply;
use crate::rpc::{NodeId, StreamCounting};

/// The withheld replies of a call that counts whole streams or first replies.
pub(super) struct Withheld {
    pub(super) counting: StreamCounting,
    /// Each node's replies, with their sizes in bytes.
    replies: BTreeMap<NodeId, Vec<(AnyReply, usize)>>,
}

impl Withheld {
    pub(super) fn new(counting: StreamCounting) -> Box<Self> {
        Box::new(Self {
            counting,
            replies: BTreeMap::new(),
        })
    }

    /// Returns whether a new reply must be withheld, given whether it `is_first` of its node.
    pub(super) fn applies(&self, is_first: bool) -> bool {
        self.counting == StreamCounting::WholeStreams || !is_first
    }

    /// Takes the reply in the slot of `plan`.
    pub(super) fn add(&mut self, plan: &mut dyn Plan, node: NodeId, bytes: usize) {
        let reply = plan.slot().take_boxed();
        self.replies.entry(node).or_default().push((reply, bytes));
    }

    /// Passes the replies of `node` to `plan`, because its stream is whole.
    pub(super) fn complete_stream(&mut self, plan: &mut dyn Plan, node: NodeId) {
        let replies = self.replies.remove(&node).unwrap_or_default();
        plan.inbox().complete_stream(node, replies.is_empty());
        pass(plan, node, replies);
    }

    /// Passes the parts of incomplete streams to `plan`, for the error of a failed call.
    pub(super) fn pass_partial_streams(self, plan: &mut dyn Plan) {
        if self.counting == StreamCounting::WholeStreams {
            for (node, replies) in self.replies {
                pass(plan, node, replies);
            }
        }
    }

    /// Returns the replies, node by node.
    pub(super) fn into_replies(self) -> Vec<(NodeId, AnyReply)> {
        let mut all = Vec::new();
        for (node, replies) in self.replies {
            all.extend(replies.into_iter().map(|(reply, _)| (node, reply)));
        }
        all
    }
}

fn pass(plan: &mut dyn Plan, node: NodeId, replies: Vec<(AnyReply, usize)>) {
    for (reply, bytes) in replies {
        plan.slot().put(reply);
        plan.inbox().push(node, bytes);
    }
}
