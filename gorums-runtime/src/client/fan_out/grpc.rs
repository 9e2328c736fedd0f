//! The in-flight RPCs of a fan-out over plain gRPC.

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
use crate::util::{Panicked, catch_panic};

/// The concurrent RPCs of one call.
pub(super) type Rpcs = FuturesUnordered<Rpc>;

/// A future for the next reply of the RPC to one node.
pub(super) struct Rpc {
    /// The index of the node in the configuration.
    pub(super) index: usize,
    /// `None` once the future has completed or the RPC was cancelled.
    pub(super) replies: Option<EncodedReplies>,
}

/// The remaining replies of an RPC. A unary RPC yields exactly one item.
pub(super) type EncodedReplies = BoxStream<'static, Result<EncodedReply, Status>>;

impl Rpc {
    /// Creates an RPC that sends `request` to `node` when it is polled.
    pub(super) fn new(
        index: usize,
        node: &Node,
        request: EncodedRequest,
        sent: Instant,
        streams_replies: bool,
    ) -> Self {
        // A straggler must not keep the node connected.
        let (node, channels) = (node.without_guard(), node.channels());
        let replies = if streams_replies {
            observed(node, sent, true, request.replies(channels))
        } else {
            let drain = node.info().drain.track_call();
            let reply = request.exchange(channels, None).inspect(|_| drop(drain));
            observed(node, sent, false, reply.into_stream())
        };
        Self {
            index,
            replies: Some(replies),
        }
    }
}

/// Wraps `replies` to record the node's latency and failures.
fn observed(
    node: Node,
    sent: Instant,
    is_streaming: bool,
    replies: impl Stream<Item = Result<EncodedReply, Status>> + Send + 'static,
) -> EncodedReplies {
    let observe = move |reply| match reply {
        // The duration of a reply stream is not a latency sample.
        Ok(reply) if is_streaming => {
            telemetry::replied(|| node.info().address(), || sent.elapsed());
            Ok(reply)
        }
        outcome => node.observe(sent, outcome),
    };
    replies.map(observe).boxed()
}

/// Lets an RPC continue as a straggler, and discards its replies.
pub(super) fn detach(mut replies: EncodedReplies, node: &Node, sent: Instant, deadline: Deadline) {
    let finish = async move { while let Some(Ok(_)) = replies.next().await {} };
    let reporter = node.without_guard();
    node.stragglers().push(finish, deadline, move |error| {
        reporter.fail(sent, error);
    });
}

impl Future for Rpc {
    /// The next response and a future for the one after it, or `None` if the RPC was cancelled.
    type Output = Option<(Result<Option<EncodedReply>, Status>, Self)>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(replies) = &mut self.replies else {
            return Poll::Ready(None);
        };
        let next = match catch_panic(|| replies.poll_next_unpin(cx)) {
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
    async fn panic_becomes_a_node_error() {
        let call = futures::stream::poll_fn(|_| -> Poll<Option<Result<EncodedReply, Status>>> {
            panic!("as asked")
        });
        let rpc = Rpc {
            index: 0,
            replies: Some(call.boxed()),
        };
        let (outcome, _) = rpc.await.expect("not cancelled");
        let status = outcome.expect_err("it panicked");
        assert_eq!(status.code(), Code::Internal);
        assert_eq!(status.message(), "the call panicked: as asked");
    }
}
