//! A one-way call to all nodes, in flight.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt;

use super::error::MulticastError;
use super::sending::Sending;
use crate::call::{CallOutcome, Watched, Withdrawal};
use crate::node_info::NodeError;
use crate::support::{Panicked, debug_fields};
use crate::telemetry::CallSpan;

/// A one-way call to all nodes, in flight.
///
/// The future is ready once the transport has taken the request on every node, or failed on it. That says nothing about
/// whether a replica has handled the request, or ever will. If a node is at its
/// [limit](crate::ManagerBuilder::one_way_limit) of one-way calls, the request to it waits for room. The deadline bounds
/// the wait for room, for connections, and for the replicas.
///
/// If a node stream breaks later, the node may have missed what was sent on it since the last call that it answered. Its
/// [`last_error`](crate::Node::last_error) then says how many one-way messages that may concern. Over plain gRPC, each
/// request that the node has not answered by its deadline is reported in the same way.
///
/// # Methods that take a stream
///
/// Over plain gRPC, all multicasts of such a method to one [group](crate::CallOptions::group) go to a node on one stream, in
/// the order of their calls. The first one opens the stream, which stays open while it is among the node's 64 most
/// recently used. Three things follow. Only the metadata of the multicast that opened the stream
/// reaches the replica. The deadline bounds the time until the transport has taken the request, and the replica does
/// not learn it. The limit applies to those multicasts of the method that the transport has not taken yet.
///
/// The stream ends when the connection breaks or the replica answers. Requests that the transport had taken and the
/// replica had not handled are then lost; those that it had not taken fail. Nothing is sent again; the next multicast
/// opens another stream. The node's [`last_error`](crate::Node::last_error) says how the stream ended.
///
/// # Cancel safety
///
/// Dropping it withdraws the request from the nodes where the transport has not taken it, unless
/// [`detach`](Self::detach) is used.
#[must_use = "dropping a multicast withdraws what is not sent yet; `detach` lets it go on"]
pub struct Multicast {
    pub(super) method: &'static str,
    pub(super) nodes: usize,
    pub(super) sending: Vec<Sending>,
    pub(super) failed: Vec<NodeError>,
    /// Set if a function of the caller panicked, so that nothing was sent.
    pub(super) panicked: Option<Panicked>,
    pub(super) span: CallSpan,
    pub(super) watched: Watched,
    pub(super) withdrawal: Withdrawal,
}

impl Multicast {
    /// Ready when no request waits any more, with the errors of the nodes that it was not sent to.
    pub(super) fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<Vec<NodeError>> {
        let is_waiting = |sending: &mut Sending| match sending.poll_sent(cx) {
            Poll::Pending => true,
            Poll::Ready(sent) => {
                let status = sent.as_ref().map_err(NodeError::status);
                self.watched.sent(sending.node_id(), status.copied());
                self.failed.extend(sent.err());
                false
            }
        };
        self.span.in_scope(|| self.sending.retain_mut(is_waiting));
        if !self.sending.is_empty() {
            ready!(self.withdrawal.poll_unpin(cx));
            let status = Withdrawal::status();
            for mut sending in self.sending.drain(..) {
                self.watched.sent(sending.node_id(), Err(&status));
                self.failed.push(sending.withdraw(status.clone()));
            }
        }
        Poll::Ready(std::mem::take(&mut self.failed))
    }

    pub(super) fn end(&mut self, outcome: CallOutcome) {
        self.span.end(outcome);
        self.watched.end(outcome);
    }

    /// Lets the call go on in the background. The request to a node that is at its limit of one-way calls is dropped.
    /// The call does not keep its nodes connected: it has two seconds to reach a node whose last handle is dropped.
    pub fn detach(mut self) {
        let sending = std::mem::take(&mut self.sending).into_iter();
        self.span.in_scope(|| sending.for_each(Sending::detach));
        self.end(CallOutcome::Detached);
    }
}

impl Future for Multicast {
    type Output = Result<(), MulticastError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let failed = ready!(self.poll_sent(cx));
        if let Some(panicked) = self.panicked.take() {
            self.end(CallOutcome::Panicked);
            return Poll::Ready(Err(MulticastError::panicked(self.method, panicked)));
        }
        Poll::Ready(match failed.is_empty() {
            true => {
                self.end(CallOutcome::Sent);
                Ok(())
            }
            false => {
                self.end(CallOutcome::Failed);
                Err(MulticastError::not_sent(self.method, self.nodes, failed))
            }
        })
    }
}

debug_fields!(Multicast, |it| {
    method: it.method,
    sending: it.sending,
    failed: it.failed,
});
