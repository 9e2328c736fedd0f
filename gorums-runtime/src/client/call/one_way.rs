//! One-way calls: multicasts and unicasts, which have no replies.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use tokio::time::Instant;

use super::error::MulticastError;
use super::one_way_send::{Sealed, Sending};
use super::stub::{Caller, NodeCaller, Unsent};
use crate::client::fan_out::{Called, Watched, watch};
use crate::client::nested::Withdrawal;
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::observe::telemetry::CallSpan;
use crate::rpc::{CallOutcome, Envelope, Method, NodeId};
use crate::util::{Panicked, debug_fields, guard};

/// A one-way call to all nodes, in flight.
///
/// The future is ready once the transport has taken the request on every node, or failed on it. That says nothing about
/// whether a replica has handled the request, or ever will. If a node is at its
/// [limit](crate::ManagerBuilder::one_way_limit) of one-way calls, the request to it waits for room. The deadline bounds
/// the wait for room, for connections, and for the replicas.
///
/// If a node stream breaks later, the node may have missed what was sent on it since the last call that it answered. Its
/// [`last_error`](Node::last_error) then says how many one-way messages that may concern. Over plain gRPC, each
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
/// opens another stream. The node's [`last_error`](Node::last_error) says how the stream ended.
///
/// # Cancel safety
///
/// Dropping it withdraws the request from the nodes where the transport has not taken it, unless
/// [`detach`](Self::detach) is used.
#[must_use = "dropping a multicast withdraws what is not sent yet; `detach` lets it go on"]
pub struct Multicast {
    pub(super) method: &'static str,
    nodes: usize,
    sending: Vec<Sending>,
    pub(super) failed: Vec<NodeError>,
    /// Set if a function of the caller panicked, so that nothing was sent.
    pub(super) panicked: Option<Panicked>,
    span: CallSpan,
    watched: Watched,
    withdrawal: Withdrawal,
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

/// A one-way call to all nodes that has not started.
#[must_use = "a call does nothing until it is started"]
pub struct MulticastCall<M: Method>(Unsent<M::Request>);

impl<M: Method> MulticastCall<M> {
    /// A call that sends `request` to every node of `caller`. For generated code.
    pub fn new<Q>(caller: &Caller<Q>, request: M::Request) -> Self {
        Self(Unsent::new(caller, request))
    }

    /// A call that sends each node what `per_node` makes of `request` for it, or nothing. For generated code.
    pub fn per_node<Q>(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self(Unsent::new(caller, request).per_node(per_node))
    }

    /// Sends the requests.
    pub fn start(self) -> Multicast {
        let Unsent {
            configuration,
            mut request,
            mut per_node,
            mut options,
        } = self.0;
        let (id, nodes) = (configuration.id(), configuration.size());
        let span = CallSpan::multicast(M::DESCRIPTOR, id, nodes, options.timeout);
        let now = Instant::now();
        let deadline = options.deadline(now);
        let withdrawal = options.withdrawal();
        let watched =
            span.in_scope(|| watch::<M>(&configuration, &mut request, &mut options, deadline, now));
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        let (sending, watched) = match watched {
            Ok(watched) => {
                let mut shared = None;
                // Each node's request, and none for those that are skipped.
                let mut address = |node: &Node| {
                    let sealed = match &mut per_node {
                        None => shared
                            .get_or_insert_with(|| Sealed::new(node, &request, &envelope))
                            .clone(),
                        Some(per_node) => {
                            Sealed::new(node, &per_node(&request, node.id())?, &envelope)
                        }
                    };
                    Some((node.clone(), sealed))
                };
                let sending = span.in_scope(|| {
                    let requests = configuration.nodes().filter_map(&mut address);
                    let requests = guard(|| requests.collect::<Vec<_>>())?.into_iter();
                    let sending = requests.map(|(node, it)| Sending::start(node, it, deadline));
                    Ok(sending.collect())
                });
                (sending, watched)
            }
            Err(refusal) => {
                let nodes = configuration.nodes().cloned();
                let refused = nodes.map(|node| Sending::refused(node, refusal.clone()));
                (Ok(refused.collect()), Watched::default())
            }
        };
        let (sending, panicked) = match sending {
            Ok(sending) => (sending, None),
            Err(panicked) => (Vec::new(), Some(panicked)),
        };
        Multicast {
            method: M::DESCRIPTOR.full_name(),
            nodes: sending.len(),
            sending,
            failed: Vec::new(),
            panicked,
            span,
            watched,
            withdrawal,
        }
    }
}

debug_fields!([M: Method] MulticastCall<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    configuration: it.0.configuration.id(),
    options: it.0.options,
});

/// A one-way call to one node, in flight.
///
/// The future is ready once the transport has taken the request or failed; see [`Multicast`].
#[must_use = "dropping a unicast withdraws it if it is not sent yet; `detach` lets it go on"]
pub struct Unicast(Multicast);

impl Unicast {
    /// Sends `request` to the node of `caller`. For generated code.
    pub fn start<M: Method>(caller: &NodeCaller, mut request: M::Request) -> Self {
        let mut options = caller.options().clone();
        let now = Instant::now();
        let deadline = options.deadline(now);
        let withdrawal = options.withdrawal();
        let node = caller.as_node().clone();
        let span = CallSpan::unicast(M::DESCRIPTOR, &node.info().address(), options.timeout);
        let called = Called {
            configuration: None,
            messages: node.message_options(),
            started: now,
        };
        let nodes = std::iter::once(node.id());
        let watched = span
            .in_scope(|| Watched::start::<M>(called, nodes, &mut request, &mut options, deadline));
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        let (sending, watched) = match watched {
            Ok(watched) => {
                let sending = span.in_scope(|| {
                    let request = Sealed::new(&node, &request, &envelope);
                    Sending::start(node, request, deadline)
                });
                (sending, watched)
            }
            Err(refusal) => (Sending::refused(node, refusal), Watched::default()),
        };
        Self(Multicast {
            method: M::DESCRIPTOR.full_name(),
            nodes: 1,
            sending: vec![sending],
            failed: Vec::new(),
            panicked: None,
            span,
            watched,
            withdrawal,
        })
    }

    /// Lets the call go on in the background. If the node is at its limit of one-way calls, the request is dropped. The
    /// call does not keep the node connected: it has two seconds to reach a node whose last handle is dropped.
    pub fn detach(self) {
        self.0.detach();
    }
}

impl Future for Unicast {
    type Output = Result<(), NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let error = ready!(self.0.poll_sent(cx)).pop();
        let outcome = error.as_ref().map_or(CallOutcome::Sent, Into::into);
        self.0.end(outcome);
        Poll::Ready(error.map_or(Ok(()), Err))
    }
}

debug_fields!(Unicast, |it| (it.0.sending));
