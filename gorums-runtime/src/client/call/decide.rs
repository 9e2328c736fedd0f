//! The interface of a quorum function: its inputs and its result.

use super::replies::Replies;
use crate::rpc::{Method, NodeId};
use crate::util::debug_fields;

/// How quorum calls of a method are decided by a quorum spec `Q`. Implemented by generated code, which forwards
/// to the quorum function that the user wrote.
pub trait Decide<Q>: Method {
    /// What the quorum function returns: the reply type, or the method's `custom_return_type`.
    type Output: Send + 'static;

    /// The result of the call, or `None` if the replies do not suffice yet. Called after each successful reply.
    fn decide(tally: Tally<'_, Self, Q>) -> Option<Self::Output>;

    /// Whether the call can still be decided, given its `replies` so far and the nodes that have not replied. If not, the
    /// call ends without waiting for them.
    fn reachable(_spec: &Q, _replies: &Replies<Self::Reply>, _rest: &Outstanding<'_>) -> bool {
        true
    }
}

/// The argument of a quorum function: its spec, the request, and the replies so far.
#[non_exhaustive]
pub struct Tally<'a, M: Method, Q> {
    /// The quorum spec that decides.
    pub spec: &'a Q,
    /// The request of the call.
    pub request: &'a M::Request,
    /// The replies so far, in order of arrival. The function may take them out.
    pub replies: &'a mut Replies<M::Reply>,
}

impl<'a, M: Method, Q> Tally<'a, M, Q> {
    pub(crate) fn new(
        spec: &'a Q,
        request: &'a M::Request,
        replies: &'a mut Replies<M::Reply>,
    ) -> Self {
        Self {
            spec,
            request,
            replies,
        }
    }
}

debug_fields!([M: Method, Q] Tally<'_, M, Q>, |it| {
    method: M::DESCRIPTOR.full_name(),
    replies: it.replies.len(),
});

/// The nodes that have not replied to a call.
#[derive(Clone, Copy, Debug)]
pub struct Outstanding<'a> {
    nodes: usize,
    lost: &'a [NodeId],
}

impl<'a> Outstanding<'a> {
    pub(crate) fn new(nodes: usize, lost: &'a [NodeId]) -> Self {
        Self { nodes, lost }
    }

    /// How many nodes may still reply. If nodes stream their replies, some of these may have replied already.
    pub fn nodes(&self) -> usize {
        self.nodes
    }

    /// The nodes that will send no reply any more: they have failed or are skipped, or their stream of replies has
    /// ended. The last ones may have replied.
    pub fn lost(&self) -> &'a [NodeId] {
        self.lost
    }
}

/// The result of a quorum call, with the nodes that it came from.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Decided<T> {
    /// What the quorum function returned.
    pub value: T,
    /// The nodes whose replies the quorum function saw, in order of arrival.
    pub node_ids: Vec<NodeId>,
}
