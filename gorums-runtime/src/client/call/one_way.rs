//! One-way calls: multicasts and unicasts, which have no replies.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use tokio::time::Instant;

use super::error::MulticastError;
use super::one_way_send::{PendingSend, encode};
use super::stub::{CallArgs, Caller, NodeCaller};
use crate::client::fan_out::{CallObserver, Called, watch};
use crate::client::nested::Withdrawal;
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::observe::telemetry::CallSpan;
use crate::rpc::{CallOutcome, Envelope, Method, NodeId};
use crate::util::{Panicked, debug_fields, guard};

/// A started one-way call to all nodes.
///
/// The future completes once every node's request has been handed to the transport or has failed.
/// This does not mean that any replica has handled the request, or ever will. If a node has reached
/// its [limit](crate::ManagerBuilder::one_way_limit) of one-way calls, the request waits for
/// capacity. The deadline bounds the wait for capacity, connections and replicas.
///
/// If a node stream fails later, the node may have missed any message sent since the last call that
/// it answered. Its [`last_error`](Node::last_error) then reports how many one-way messages may be
/// lost. Over plain gRPC, each request that is unanswered at its deadline is reported in the same
/// way.
///
/// # Client-streaming methods
///
/// Over plain gRPC, all multicasts of a client-streaming method to one
/// [group](crate::CallOptions::group) share one ordered stream per node. The first multicast opens
/// the stream, which stays open while it is among the node's 64 most recently used. As a result,
/// the replica sees only the metadata of that first multicast, and no deadline. The deadline and
/// the limit apply only until the transport accepts a request.
///
/// The stream ends when the connection fails or the replica responds. Requests that were sent but
/// not yet handled are then lost, and queued requests fail. Nothing is retried; the next multicast
/// opens a new stream. The node's [`last_error`](Node::last_error) reports why the stream ended.
///
/// # Cancel safety
///
/// Dropping the future cancels the requests that are still queued; use [`detach`](Self::detach) to
/// keep them.
#[must_use = "dropping a multicast cancels its unsent requests; use `detach` to keep it running"]
pub struct Multicast {
    pub(super) method: &'static str,
    nodes: usize,
    sending: Vec<PendingSend>,
    pub(super) failed: Vec<NodeError>,
    /// Set if the per-node function panicked, in which case nothing was sent.
    pub(super) panicked: Option<Panicked>,
    span: CallSpan,
    observer: CallObserver,
    withdrawal: Withdrawal,
}

impl Multicast {
    /// Waits until every request has been sent or has failed, and returns the failures.
    pub(super) fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<Vec<NodeError>> {
        let is_waiting = |sending: &mut PendingSend| match sending.poll_sent(cx) {
            Poll::Pending => true,
            Poll::Ready(sent) => {
                let status = sent.as_ref().map_err(NodeError::status);
                self.observer.sent(sending.node_id(), status.copied());
                self.failed.extend(sent.err());
                false
            }
        };
        self.span.in_scope(|| self.sending.retain_mut(is_waiting));
        if !self.sending.is_empty() {
            ready!(self.withdrawal.poll_unpin(cx));
            let status = Withdrawal::status();
            for mut sending in self.sending.drain(..) {
                self.observer.sent(sending.node_id(), Err(&status));
                self.failed.push(sending.cancel(status.clone()));
            }
        }
        Poll::Ready(std::mem::take(&mut self.failed))
    }

    pub(super) fn end(&mut self, outcome: CallOutcome) {
        self.span.end(outcome);
        self.observer.end(outcome);
    }

    /// Lets the call continue in the background.
    ///
    /// The request is dropped for any node that has reached its limit of one-way calls. A detached
    /// call does not keep its nodes connected: it has two seconds to finish after a node's last
    /// handle is dropped.
    pub fn detach(mut self) {
        let sending = std::mem::take(&mut self.sending).into_iter();
        self.span.in_scope(|| sending.for_each(PendingSend::detach));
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
        if failed.is_empty() {
            self.end(CallOutcome::Sent);
            return Poll::Ready(Ok(()));
        }
        self.end(CallOutcome::Failed);
        Poll::Ready(Err(MulticastError::not_sent(
            self.method,
            self.nodes,
            failed,
        )))
    }
}

debug_fields!(Multicast, |it| {
    method: it.method,
    sending: it.sending,
    failed: it.failed,
});

/// A one-way call to all nodes that has not started.
#[must_use = "a call does nothing until it is started"]
pub struct MulticastCall<M: Method>(CallArgs<M::Request>);

impl<M: Method> MulticastCall<M> {
    /// Creates a call to every node of `caller`. Used by generated code.
    #[doc(hidden)]
    pub fn new<Q>(caller: &Caller<Q>, request: M::Request) -> Self {
        Self(CallArgs::new(caller, request))
    }

    /// Creates a call with a separate request for each node. Used by generated code.
    #[doc(hidden)]
    pub fn per_node<Q>(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self(CallArgs::new(caller, request).per_node(per_node))
    }

    /// Sends the requests.
    pub fn start(self) -> Multicast {
        let CallArgs {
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
        let observer =
            span.in_scope(|| watch::<M>(&configuration, &mut request, &mut options, deadline, now));
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        let (sending, observer) = match observer {
            Ok(observer) => {
                let mut shared = None;
                // Each node's request, and none for those that are skipped.
                let mut address = |node: &Node| {
                    let sealed = match &mut per_node {
                        None => shared
                            .get_or_insert_with(|| encode(node, &request, &envelope))
                            .clone(),
                        Some(per_node) => encode(node, &per_node(&request, node.id())?, &envelope),
                    };
                    Some((node.clone(), sealed))
                };
                let sending = span.in_scope(|| {
                    let requests = configuration.nodes().filter_map(&mut address);
                    let requests = guard(|| requests.collect::<Vec<_>>())?.into_iter();
                    let sending =
                        requests.map(|(node, it)| PendingSend::start(node, it, &envelope));
                    Ok(sending.collect())
                });
                (sending, observer)
            }
            Err(refusal) => {
                let nodes = configuration.nodes().cloned();
                let refused = nodes.map(|node| PendingSend::refused(node, refusal.clone()));
                (Ok(refused.collect()), CallObserver::default())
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
            observer,
            withdrawal,
        }
    }
}

debug_fields!([M: Method] MulticastCall<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    configuration: it.0.configuration.id(),
    options: it.0.options,
});

/// A started one-way call to one node.
///
/// The future completes once the request has been handed to the transport or has failed. See
/// [`Multicast`].
#[must_use = "dropping a unicast cancels its request if it is unsent; use `detach` to keep it running"]
pub struct Unicast(Multicast);

impl Unicast {
    /// Sends `request` to the node of `caller`. Used by generated code.
    #[doc(hidden)]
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
        let observer = span.in_scope(|| {
            CallObserver::start::<M>(called, nodes, &mut request, &mut options, deadline)
        });
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        let (sending, observer) = match observer {
            Ok(observer) => {
                let sending = span.in_scope(|| {
                    let request = encode(&node, &request, &envelope);
                    PendingSend::start(node, request, &envelope)
                });
                (sending, observer)
            }
            Err(refusal) => (PendingSend::refused(node, refusal), CallObserver::default()),
        };
        Self(Multicast {
            method: M::DESCRIPTOR.full_name(),
            nodes: 1,
            sending: vec![sending],
            failed: Vec::new(),
            panicked: None,
            span,
            observer,
            withdrawal,
        })
    }

    /// Lets the call continue in the background. See [`Multicast::detach`].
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
