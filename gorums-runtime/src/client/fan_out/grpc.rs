//! The plain gRPC calls of one request that are in flight.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::stream::{BoxStream, FuturesUnordered};
use futures::{FutureExt, Stream, StreamExt};
use tokio::time::Instant;
use tonic::Status;

use crate::client::grpc::{EncodedReply, EncodedRequest};
use crate::client::node::Node;
use crate::observe::telemetry;
use crate::rpc::Deadline;
use crate::util::{Panicked, guard};

/// Those of one call. Each waits for its own node only, and all make progress while they are polled.
pub(super) type Rpcs = FuturesUnordered<Rpc>;

/// The RPC to one node, until its next reply.
pub(super) struct Rpc {
    /// The index of its node.
    pub(super) index: usize,
    /// `None` once the next one has come, or nobody waits for it any more.
    pub(super) replies: Option<EncodedReplies>,
}

/// The replies that an RPC still gets: one, or an error, unless the method streams them.
pub(super) type EncodedReplies = BoxStream<'static, Result<EncodedReply, Status>>;

impl Rpc {
    /// Sends `request` to the node at `index`. Their outcomes are observations of the node.
    pub(super) fn new(
        index: usize,
        node: &Node,
        request: EncodedRequest,
        sent: Instant,
        streams_replies: bool,
    ) -> Self {
        // A straggler must not keep the node connected.
        let (node, link) = (node.unkept(), node.link());
        let replies = if streams_replies {
            observed(node, sent, true, request.replies(link))
        } else {
            let drain = node.info().drain.track_call();
            let reply = request.exchange(link, None).inspect(|_| drop(drain));
            observed(node, sent, false, reply.into_stream())
        };
        Self {
            index,
            replies: Some(replies),
        }
    }
}

/// Records the outcomes of an RPC as observations of the node. It may have several `replies`, or one.
fn observed(
    node: Node,
    sent: Instant,
    has_several: bool,
    replies: impl Stream<Item = Result<EncodedReply, Status>> + Send + 'static,
) -> EncodedReplies {
    let observe = move |reply| match reply {
        // How long a stream goes on says nothing about the node.
        Ok(reply) if has_several => {
            telemetry::replied(|| node.info().address(), || sent.elapsed());
            Ok(reply)
        }
        outcome => node.observe(sent, outcome),
    };
    replies.map(observe).boxed()
}

/// Runs an RPC to its end, or until `deadline`, and discards its replies.
pub(super) async fn finish(
    mut replies: EncodedReplies,
    node: Node,
    sent: Instant,
    deadline: Deadline,
) {
    let end = async { while let Some(Ok(_)) = replies.next().await {} };
    match deadline.instant() {
        Some(at) => {
            if tokio::time::timeout_at(at, end).await.is_err() {
                node.fail(sent, Deadline::exceeded());
            }
        }
        None => end.await,
    }
}

impl Future for Rpc {
    /// What the node sends next, and the RPC until the reply after that. `None` if nobody waits for it.
    type Output = Option<(Result<Option<EncodedReply>, Status>, Self)>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(replies) = &mut self.replies else {
            return Poll::Ready(None);
        };
        let next = match guard(|| replies.poll_next_unpin(cx)) {
            Ok(next) => ready!(next).transpose(),
            Err(Panicked(message)) => {
                let text = format!("the call panicked: {message}");
                Err(Status::internal(text))
            }
        };
        let rest = Self {
            index: self.index,
            replies: self.replies.take(),
        };
        Poll::Ready(Some((next, rest)))
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[tokio::test]
    async fn a_call_that_panics_is_its_nodes_error() {
        let call = futures::stream::poll_fn(|_| -> Poll<Option<Result<EncodedReply, Status>>> {
            panic!("as asked")
        });
        let rpc = Rpc {
            index: 0,
            replies: Some(call.boxed()),
        };
        let (outcome, _) = rpc.await.expect("somebody waits for it");
        let status = outcome.expect_err("it panicked");
        assert_eq!(status.code(), Code::Internal);
        assert_eq!(status.message(), "the call panicked: as asked");
    }
}
