//! The choice of when a node counts, for a `quorumcall` whose nodes stream their replies.

use gorums_quorum::QuorumSystem;

use super::aggregate::{AggregateCall, Aggregated, Aggregation, ReplyStream};
use super::error::QuorumCallError;
use super::not_a_future::not_a_future;
use super::quorum::QuorumCall;
use crate::client::decide::{AllReplies, QuorumOf, Replies, Threshold};
use crate::client::options::option_methods;
use crate::rpc::{Method, NodeId, StreamCounting};
use crate::util::debug_fields;

impl<M: Method> AggregateCall<M, ReplyStream> {
    /// Counts a node once its stream has ended without an error, even if it was empty. The result
    /// has all replies of those nodes, and none of the others.
    ///
    /// The call holds the replies in memory, so it fails at a node that exceeds the
    /// [`reply_limit`](crate::ManagerBuilder::reply_limit). For longer streams, use
    /// [a scan](crate::guide::recipes#a-scan-of-a-quorum).
    ///
    /// Gorums for Go does not mark the end of a stream. The call fails at such a node with
    /// `Unimplemented`, as soon as the node has sent any reply on its connection.
    ///
    /// An empty stream leaves no trace in the result's [`Replies`], so
    /// [`with_node_ids`](QuorumCall::with_node_ids) tells which nodes have counted.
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
        self.counting(StreamCounting::WholeStreams)
    }

    /// Counts a node at its first reply. The result has only that reply of each node, and
    /// [`with_rest`](QuorumCall::with_rest) yields the later ones.
    ///
    /// A node whose stream ends without a reply does not count.
    pub fn first_replies(self) -> CountedStreams<M> {
        self.counting(StreamCounting::FirstReplies)
    }

    /// Counts the nodes as `counting` says. Used by the generated trait for mocks.
    #[doc(hidden)]
    pub fn counting(mut self, counting: StreamCounting) -> CountedStreams<M> {
        self.0.setup.options.extras_mut().stream_counting = Some(counting);
        CountedStreams(AggregateCall::of(self.0))
    }
}

/// A call with streamed replies that still needs an ending. Created by
/// [`AggregateCall::whole_streams`] and [`AggregateCall::first_replies`].
#[must_use = "a call does nothing until you choose how to aggregate its replies"]
pub struct CountedStreams<M: Method>(AggregateCall<M>);

not_a_future!(HasEnding for CountedStreams<M>, M: Method);

impl<M: Method> CountedStreams<M> {
    option_methods!(decided 0.0.setup.options);

    /// Waits for a majority. See [`AggregateCall::majority`].
    pub fn majority(self) -> QuorumCall<Aggregated<M>, Threshold> {
        self.0.majority()
    }

    /// Waits for all nodes. See [`AggregateCall::all`].
    pub fn all(self) -> QuorumCall<Aggregated<M>, AllReplies> {
        self.0.all()
    }

    /// Waits for `nodes` nodes. See [`AggregateCall::threshold`].
    pub fn threshold(self, nodes: usize) -> QuorumCall<Aggregated<M>, Threshold> {
        self.0.threshold(nodes)
    }

    /// Waits for a quorum of `system`. See [`AggregateCall::quorum_of`].
    pub fn quorum_of<S>(self, system: &S) -> QuorumCall<Aggregated<M>, QuorumOf<S>>
    where
        S: QuorumSystem<Node = NodeId> + Clone,
    {
        self.0.quorum_of(system)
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

debug_fields!([M: Method] CountedStreams<M>, |call| (call.0));
