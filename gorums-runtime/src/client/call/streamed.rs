//! The choice of the replies that count, for a `quorumcall` whose nodes stream their replies.

use std::marker::PhantomData;

use gorums_quorum::QuorumSystem;

use super::aggregate::{
    AggregateCall, Aggregated, Aggregation, CountsReplies, OneReply, ReplyStream,
};
use super::error::QuorumCallError;
use super::not_a_future::not_a_future;
use super::quorum::QuorumCall;
use crate::client::decide::{
    AllReplies, Decision, DecisionWithProgress, FirstReply, Progress, QuorumOf, Replies, Threshold,
};
use crate::client::options::option_methods;
use crate::rpc::{Method, NodeId, StreamCounting};
use crate::util::debug_fields;

impl<M: Method> AggregateCall<M, ReplyStream> {
    /// Counts a node once its stream has ended without an error, even if it was empty. The ending
    /// or quorum function sees all replies of those nodes, stream by stream, and none of the others.
    ///
    /// The call holds the replies in memory, so it fails at a node that exceeds the
    /// [`reply_limit`](crate::ManagerBuilder::reply_limit). For longer streams, use
    /// [a scan](crate::guide::recipes#a-scan-of-a-quorum).
    ///
    /// Gorums for Go does not mark the end of a stream. The call fails at such a node with
    /// `Unimplemented`, as soon as the node has sent any reply on its connection.
    ///
    /// ```no_run
    /// # use gorums_runtime::calls::ReplyStream;
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::{AggregateCall, Method};
    /// # async fn example<M: Method>(history: AggregateCall<M, ReplyStream>) -> Result<(), QuorumCallError> {
    /// let entries = history.whole_streams().majority().await?;
    /// println!("{} entries", entries.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn whole_streams(self) -> CountedStreams<M> {
        self.choose(Some(StreamCounting::WholeStreams))
    }

    /// Counts a node at its first reply. The ending or quorum function sees only that reply of each
    /// node. A node whose stream ends without a reply does not count.
    ///
    /// After the decision, each stream is cancelled as soon as its node has replied, so a slow node
    /// still gets the request. If the handlers must run to their end, use
    /// [`with_rest`](QuorumCall::with_rest) with a timeout, and read the later replies.
    ///
    /// A handler that never replies keeps running, and counts towards its server's limit. If some
    /// nodes can stay silent, add [`cancel_rest`](CountedStreams::cancel_rest) or a timeout.
    pub fn until_first_reply(self) -> CountedStreams<M, OneReply> {
        self.choose(Some(StreamCounting::UntilFirstReply))
    }

    /// Runs a quorum function after each reply, with all replies so far. Those may be parts of
    /// streams, and may come from streams that have since failed.
    ///
    /// After the decision, the streams are cancelled as with
    /// [`until_first_reply`](Self::until_first_reply).
    pub fn replies_so_far(self) -> CountedStreams<M, ReplyStream> {
        self.choose(None)
    }

    /// Counts the nodes as `counting` says. Used by the generated trait for mocks.
    #[doc(hidden)]
    pub fn counting(self, counting: StreamCounting) -> CountedStreams<M> {
        self.choose(Some(counting))
    }

    fn choose<R>(mut self, counting: Option<StreamCounting>) -> CountedStreams<M, R> {
        let extras = self.0.setup.options.extras_mut();
        extras.stream_counting = counting;
        extras.cancels_unread_streams = counting != Some(StreamCounting::WholeStreams);
        CountedStreams(AggregateCall::of(self.0), PhantomData)
    }
}

/// A marker for a call whose ending sees only whole streams.
#[derive(Clone, Copy, Debug)]
pub struct WholeStream;

impl CountsReplies for WholeStream {}

/// A call with streamed replies that still needs an ending. Created by
/// [`AggregateCall::whole_streams`], [`AggregateCall::until_first_reply`] and
/// [`AggregateCall::replies_so_far`].
#[must_use = "a call does nothing until you choose how to aggregate its replies"]
pub struct CountedStreams<M: Method, R = WholeStream>(AggregateCall<M>, PhantomData<R>);

not_a_future!(HasEnding for CountedStreams<M, R>, M: Method, R);

impl<M: Method> CountedStreams<M, OneReply> {
    /// Waits for the first reply of any node.
    pub fn first(self) -> QuorumCall<Aggregated<M>, FirstReply> {
        self.0.first()
    }
}

impl<M: Method, R> CountedStreams<M, R> {
    option_methods!(decided 0.0.setup.options);

    /// Waits for a majority. See [`AggregateCall::majority`].
    pub fn majority(self) -> QuorumCall<Aggregated<M>, Threshold>
    where
        R: CountsReplies,
    {
        self.0.majority()
    }

    /// Waits for all nodes. See [`AggregateCall::all`].
    pub fn all(self) -> QuorumCall<Aggregated<M>, AllReplies>
    where
        R: CountsReplies,
    {
        self.0.all()
    }

    /// Waits for `nodes` nodes. See [`AggregateCall::threshold`].
    pub fn threshold(self, nodes: usize) -> QuorumCall<Aggregated<M>, Threshold>
    where
        R: CountsReplies,
    {
        self.0.threshold(nodes)
    }

    /// Waits for a quorum of `system`. See [`AggregateCall::quorum_of`].
    pub fn quorum_of<S>(self, system: &S) -> QuorumCall<Aggregated<M>, QuorumOf<S>>
    where
        R: CountsReplies,
        S: QuorumSystem<Node = NodeId> + Clone,
    {
        self.0.quorum_of(system)
    }

    /// Uses `decide` as the quorum function. It runs whenever a further reply or stream counts. See
    /// [`AggregateCall::quorum`].
    pub fn quorum<T, F>(self, decide: F) -> QuorumCall<Aggregated<M>, Decision<F>>
    where
        T: Send + 'static,
        F: Fn(&mut Replies<M::Reply>) -> Option<T> + Send + Sync + 'static,
    {
        self.0.quorum(decide)
    }

    /// Like [`quorum`](Self::quorum), for a function that also takes the call's [`Progress`].
    pub fn quorum_with_progress<T, F>(
        self,
        decide: F,
    ) -> QuorumCall<Aggregated<M>, DecisionWithProgress<F>>
    where
        T: Send + 'static,
        F: Fn(&mut Replies<M::Reply>, &mut Progress) -> Option<T> + Send + Sync + 'static,
    {
        self.0.quorum_with_progress(decide)
    }

    /// Waits for the nodes that `aggregation` requires. Used by the generated trait for mocks.
    #[doc(hidden)]
    pub async fn replies(
        self,
        aggregation: Aggregation,
    ) -> Result<Replies<M::Reply>, QuorumCallError> {
        self.0.replies(aggregation).await
    }
}

debug_fields!([M: Method, R] CountedStreams<M, R>, |call| (call.0));
