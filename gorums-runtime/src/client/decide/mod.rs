//! Quorum functions, which turn the replies of a call into its result.
//!
//! A call adds each reply to its [`Replies`], and passes them to [`Decide::decide`]. That runs
//! either the user's quorum function or a built-in [`Ending`], such as `majority()`. This module
//! sends nothing; [`call`](super::call) drives it.
//!
//! | Question | Module |
//! |---|---|
//! | What has arrived, and do the replies agree? | [`replies`] |
//! | When does a built-in ending succeed? | [`ending`] |
//! | Is a quorum still within reach? | [`losses`] |
//! | How does a function give up or wait? | [`progress`], [`patience`] |
//! | How does a decided call collect further replies? | [`grace`] |
//! | When does a node that is down become urgent? | [`outage`] |
//! | How many streamed replies may a call hold? | [`streams`], [`buffer_usage`] |

mod buffer_usage;
mod ending;
mod grace;
mod losses;
mod outage;
mod patience;
mod progress;
mod replies;
mod streams;

pub(super) use buffer_usage::ReplyLimitExceeded;
pub(super) use ending::Ending;
pub use ending::{
    AllReplies, Decision, DecisionWithProgress, FirstReply, MatchingReplies, QuorumOf, Threshold,
};
pub use grace::AllowsGrace;
pub(super) use grace::{Grace, KnownOutcome};
pub(super) use losses::Losses;
pub(super) use outage::{Outage, expedite};
pub use progress::Progress;
pub use replies::Replies;
pub(super) use replies::Shortage;

use crate::rpc::{Method, NodeId};
use crate::util::debug_fields;

/// Connects a method to its quorum function in the quorum spec `Q`.
///
/// Generated code implements this trait by forwarding to your quorum function.
pub trait Decide<Q>: Method {
    /// The result of the quorum function: the reply type, or the method's `custom_return_type`.
    type Output: Send + 'static;

    /// Whether the result is a single node's reply, so that no larger quorum could improve it.
    #[doc(hidden)]
    const TAKES_ONE_REPLY: bool = false;

    /// Returns the result of the call, or `None` if more replies are needed. Called after each
    /// successful reply, and at the further moments that the [`Decider`] asks for.
    fn decide(tally: Tally<'_, Self, Q>) -> Option<Self::Output>;

    /// Returns the kind of rule that `decide` runs.
    fn decider(_spec: &Q) -> Decider {
        Decider::Function
    }

    /// Returns whether the outstanding nodes can still decide the call. If not, the call fails
    /// without waiting for them.
    fn reachable(_spec: &Q, _replies: &Replies<Self::Reply>, _rest: &Outstanding<'_>) -> bool {
        true
    }

    /// Returns whether `decide` would succeed, if its result can still include later replies. A
    /// grace period needs that.
    #[doc(hidden)]
    fn is_complete(_spec: &Q, _replies: &mut Replies<Self::Reply>) -> Option<bool> {
        None
    }

    /// Returns whether `decide` takes only some replies. A reply can then make the call
    /// unreachable.
    #[doc(hidden)]
    fn selects_replies(_spec: &Q) -> bool {
        false
    }
}

/// The kind of rule that decides a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decider {
    /// A built-in ending. It also runs when a node is skipped or ends its stream.
    Ending,
    /// A user's function that runs only after replies.
    Function,
    /// A user's function that takes the call's [`Progress`].
    FunctionWithProgress,
}

/// The inputs of a quorum function.
#[non_exhaustive]
pub struct Tally<'a, M: Method, Q> {
    /// The quorum spec.
    pub spec: &'a Q,
    /// The request of the call.
    pub request: &'a M::Request,
    /// The replies so far, in arrival order. The function may remove them.
    pub replies: &'a mut Replies<M::Reply>,
    /// The call's progress, for a [`Decider::FunctionWithProgress`].
    pub progress: &'a mut Progress,
}

impl<'a, M: Method, Q> Tally<'a, M, Q> {
    pub(crate) fn new(
        spec: &'a Q,
        request: &'a M::Request,
        replies: &'a mut Replies<M::Reply>,
        progress: &'a mut Progress,
    ) -> Self {
        Self {
            spec,
            request,
            replies,
            progress,
        }
    }
}

debug_fields!([M: Method, Q] Tally<'_, M, Q>, |tally| {
    method: M::DESCRIPTOR.full_name(),
    replies: tally.replies.len(),
});

/// The nodes that have not replied to a call.
#[derive(Clone, Copy, Debug)]
pub struct Outstanding<'a> {
    nodes: usize,
    /// The number of those nodes that have already sent a streamed reply.
    streaming: usize,
    lost: &'a [NodeId],
}

impl<'a> Outstanding<'a> {
    pub(crate) fn new(nodes: usize, streaming: usize, lost: &'a [NodeId]) -> Self {
        Self {
            nodes,
            streaming,
            lost,
        }
    }

    /// Returns the number of nodes that may still send their first reply.
    pub(super) fn unanswered(&self) -> usize {
        self.nodes - self.streaming
    }

    /// Returns the number of nodes that may still reply. For a streaming method, this includes
    /// nodes that have already sent replies.
    pub fn nodes(&self) -> usize {
        self.nodes
    }

    /// Returns the nodes that will send no more replies, because they failed, were skipped or ended
    /// their reply stream. Streaming nodes may have replied earlier.
    pub fn lost(&self) -> &'a [NodeId] {
        self.lost
    }
}

/// The result of a quorum call, together with the nodes that replied.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Decided<T> {
    /// The value that the quorum function returned.
    pub value: T,
    /// The nodes whose replies the quorum function saw, in order of arrival. They need not agree
    /// with `value`. With `whole_streams`, these are the nodes whose streams were whole.
    pub node_ids: Vec<NodeId>,
}
