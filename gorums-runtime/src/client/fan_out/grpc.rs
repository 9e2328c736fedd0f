//! The in-flight RPCs of a fan-out over plain gRPC.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use futures::stream::{BoxStream, FuturesUnordered};
use futures::{FutureExt, StreamExt};
use tokio::time::Instant;
use tonic::Status;

use crate::client::grpc::{EncodedReply, EncodedRequest, Failure};
use crate::client::node::Node;
use crate::client::node_state::{Attempt, DrainToken, Latency, Scrutiny};
use crate::client::node_stream::{Event, Reply};
use crate::net::io::Ticket;
use crate::rpc::{Deadline, MethodDescriptor, Transport};
use crate::util::{Panicked, catch_panic, poll_unconstrained};

/// The concurrent RPCs of one call.
pub(super) type Rpcs = FuturesUnordered<Rpc>;

/// A future for the next event of the RPC to one node.
pub(super) struct Rpc {
    /// The index of the node in the call.
    pub(super) index: usize,
    /// `None` once the future has completed or the RPC was cancelled.
    pub(super) replies: Option<EncodedReplies>,
    /// The ticket of a started call to one node.
    pub(super) ticket: Weak<Ticket>,
}

impl Rpc {
    /// Creates the future of an RPC without a ticket.
    pub(super) fn new(index: usize, replies: EncodedReplies) -> Self {
        Self {
            index,
            replies: Some(replies),
            ticket: Weak::new(),
        }
    }
}

/// The remaining replies of an RPC. A unary RPC yields exactly one item.
pub(super) type EncodedReplies = BoxStream<'static, Result<EncodedReply, Failure>>;

/// Returns the only reply of `exchange` as a stream, which holds `drain` until then.
pub(super) fn unary(
    exchange: impl Future<Output = Result<EncodedReply, Failure>> + Send + 'static,
    drain: Option<DrainToken>,
) -> EncodedReplies {
    exchange.inspect(|_| drop(drain)).into_stream().boxed()
}

/// Fails `exchange` when `node` closes. Unlike a node stream, a plain RPC may not notice that.
pub(super) fn until_closed(
    node: &Node,
    exchange: impl Future<Output = Result<EncodedReply, Failure>> + Send + 'static,
) -> impl Future<Output = Result<EncodedReply, Failure>> + Send + 'static {
    let node = node.without_guard();
    async move {
        let outcome = node.tasks().closed().run_until_cancelled(exchange).await;
        outcome.unwrap_or_else(|| Err(node.info().ended().into()))
    }
}

/// Starts the RPC of a call to the `node` at `index`, which `is_single` if the call has no other
/// nodes.
// Its futures take several pages of stack, which calls on node streams must not touch.
#[inline(never)]
pub(super) fn start(
    request: EncodedRequest,
    index: usize,
    node: &Node,
    method: &MethodDescriptor,
    is_single: bool,
    drain: Option<DrainToken>,
) -> Rpc {
    let channels = node.channels();
    if method.streams_replies() {
        return Rpc::new(index, request.replies(channels).boxed());
    }

    // A ticket costs two allocations, so only a call that may be detached takes one here.
    let ticket = (is_single && node.is_for_task()).then(|| channels.outflow().enqueue());
    let weak_ticket = ticket.as_ref().map_or_else(Weak::new, Arc::downgrade);
    let exchange = request.exchange(channels, ticket, None);
    let drain = drain.or_else(|| node.info().drain.track_new_call());
    let replies = if is_single {
        unary(until_closed(node, exchange), drain)
    } else {
        unary(exchange, drain)
    };

    Rpc {
        ticket: weak_ticket,
        ..Rpc::new(index, replies)
    }
}

/// Converts the next item of an RPC to `node` into the event that a node stream would deliver.
pub(super) fn event(
    next: Option<Result<EncodedReply, Failure>>,
    node: &Node,
    sent_at: Instant,
) -> Event {
    match next {
        Some(Ok(EncodedReply {
            bytes: None,
            server,
        })) => Event::End(server),
        Some(Ok(EncodedReply {
            bytes: Some(bytes),
            server,
        })) => Event::Reply {
            reply: Reply::Shared(Box::new(bytes)),
            latency: Some(latency(node, sent_at)),
            server,
        },
        Some(Err(Failure { status, server })) => Event::Failed(status, server),
        None => Event::End(None),
    }
}

/// Returns the time since `sent_at`, excluding the time spent connecting.
fn latency(node: &Node, sent_at: Instant) -> Latency {
    let is_own_connection = node.transport() == Transport::Grpc;
    let connected_at = node.channels().connected_at().filter(|_| is_own_connection);
    let started_at = connected_at.map_or(sent_at, |connected_at| connected_at.max(sent_at));
    Latency::sample(started_at.elapsed())
}

/// Lets an RPC continue as a straggler. Its replies only update the node's health.
pub(super) fn detach(
    mut replies: EncodedReplies,
    node: &Node,
    attempt: Attempt,
    deadline: Deadline,
    decided_at: Option<Instant>,
) {
    // A straggler must not keep the node connected.
    let observer = node.without_guard();
    let reporter = node.without_guard();

    let finish = async move {
        let info = observer.info();
        while let Some(next) = replies.next().await {
            match next {
                Ok(EncodedReply { bytes: Some(_), .. }) => {}
                Ok(EncodedReply { bytes: None, .. }) => return,
                Err(Failure { status, .. }) => {
                    info.fail_attempt(attempt, status);
                    return;
                }
            }
            let latency = latency(&observer, attempt.sent_at);
            info.record_reply(attempt, Some(latency), Scrutiny::Unchecked);
        }
    };

    node.stragglers()
        .push(finish, deadline, decided_at, move |status| {
            reporter.info().fail_straggler(attempt, status);
        });
}

impl Future for Rpc {
    /// The next item and a future for the one after it, or `None` if the RPC was cancelled.
    type Output = Option<(Option<Result<EncodedReply, Failure>>, Self)>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(replies) = &mut self.replies else {
            return Poll::Ready(None);
        };

        // After `Pending`, the call's timers conclude that no reply has arrived.
        let polled = catch_panic(|| poll_unconstrained(cx, |cx| replies.poll_next_unpin(cx)));
        let next = match polled {
            Ok(next) => ready!(next),
            Err(Panicked(_)) => Some(Err(Status::internal("the call panicked").into())),
        };

        let rest = Self {
            index: self.index,
            replies: self.replies.take(),
            ticket: Weak::new(),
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
        let rpc = Rpc::new(0, unary(async { panic!("as asked") }, None));
        let (outcome, _) = rpc.await.expect("not cancelled");
        let status = outcome.expect("an item").expect_err("it panicked").status;
        assert_eq!(status.code(), Code::Internal);
        assert_eq!(status.message(), "the call panicked");
    }
}
