//! One-way calls: multicasts and unicasts, which have no replies.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tonic::Status;

use super::error::MulticastError;
use super::one_way_send::{PendingSend, encode, record_unseen_failure};
use super::stub::{CallArgs, CallSetup, Caller, NodeCaller};
use super::stuck::MulticastWatch;
use crate::client::fan_out::{CallKind, CallScope, Encoded, PerNode};
use crate::client::nested::ParentCancelled;
use crate::client::node::{Node, Steps};
use crate::client::node_state::NodeError;
use crate::client::options::CallOptions;
use crate::rpc::{CallOutcome, DynMessage, Envelope, Method, MethodDescriptor, NodeId};
use crate::util::{Panicked, catch_panic, debug_fields, poll_unconstrained};

/// A started one-way call to all nodes.
///
/// The future completes once every node's request has been handed to the transport or has failed.
/// This does not mean that any replica has handled the request, or ever will. If a node has reached
/// its [limit](crate::ManagerBuilder::one_way_limit) of one-way calls, the request waits for
/// capacity. The deadline bounds the wait for capacity, connections and replicas.
///
/// A node is *stuck* if requests have waited for it for 30 s, in which it has taken none and has
/// sent no reply, receipt or credit. A multicast fails at such a node with `Unavailable`, with or
/// without a timeout, so that its caller can go on with the others. A [`Unicast`] keeps waiting.
/// Over plain gRPC, the failed message [may still arrive](NodeError::may_be_handled). A shared
/// stream there also counts as stuck if one message takes 30 s on its link.
///
/// [`Node::lost_messages`] counts the messages that fail later, such as those of a broken
/// connection.
///
/// Over plain gRPC, the calls of a client-streaming method share one stream and its metadata, which
/// has [rules of its own](crate::guide::streaming_multicasts).
///
/// # Cancel safety
///
/// Dropping the future [detaches](Self::detach) it, so give a message a
/// [timeout](crate::CallOptions::with_timeout) if it must expire. Only the cancellation of an
/// [`each`](crate::calls::EachCall) cancels the unsent requests that its steps are awaiting.
///
/// In a handler, the call does not inherit the deadline of its parent call. The end of the parent
/// call ends only the wait. The nodes with unsent requests then report `Cancelled`, but those
/// requests continue as if they were detached, unless they found no capacity.
#[must_use = "await a multicast to learn of its failures, or `detach` it"]
pub struct Multicast {
    method: &'static str,
    nodes: usize,
    sending: Vec<PendingSend>,
    failed: Vec<NodeError>,
    /// The nodes of `failed`.
    failed_nodes: Vec<Node>,
    /// Whether an interceptor has rejected the call.
    is_rejected: bool,
    /// Set if the per-node function panicked, in which case nothing was sent.
    panicked: Option<Panicked>,
    /// Set for a step of `each`, which could otherwise retry a call that fails at once without ever
    /// yielding.
    must_yield: bool,
    phase: Phase,
    /// `None` for a unicast, and until the call has to wait.
    watch: Option<MulticastWatch>,
    scope: CallScope,
}

/// The caller's part in a one-way call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Unpolled,
    Awaited,
    /// The caller has the outcome, or has detached the call.
    Ended,
}

impl Multicast {
    fn to_configuration(
        method: &'static MethodDescriptor,
        mut setup: CallSetup,
        request: &mut dyn DynMessage,
    ) -> Self {
        setup.prepare(method);
        let kind = CallKind::Multicast(&setup.configuration);
        Self::start(method, kind, request, setup.per_node, setup.options)
    }

    fn to_node(
        method: &'static MethodDescriptor,
        caller: &NodeCaller,
        request: &mut dyn DynMessage,
    ) -> Self {
        let node = caller.as_node().clone();
        let mut options = caller.options().clone();
        let node = node.prepare_call(method, &mut options);
        Self::start(method, CallKind::Unicast(&node), request, None, options)
    }

    /// Starts a one-way call of either kind.
    fn start(
        method: &'static MethodDescriptor,
        kind: CallKind<'_>,
        request: &mut dyn DynMessage,
        mut per_node: Option<PerNode>,
        mut options: CallOptions,
    ) -> Self {
        let mut call = Self {
            method: method.full_name(),
            nodes: 0,
            sending: Vec::new(),
            failed: Vec::new(),
            failed_nodes: Vec::new(),
            is_rejected: false,
            panicked: None,
            must_yield: matches!(kind, CallKind::Unicast(node) if node.steps().is_some()),
            phase: Phase::Unpolled,
            watch: None,
            scope: CallScope::new(method, kind, &options),
        };

        let scope = &mut call.scope;
        let _span = scope.enter();
        if let Err(rejection) = scope.admit(method, kind, request, &mut options) {
            call.failed = rejection.errors(kind);
            call.failed_nodes = kind.nodes().cloned().collect();
            call.is_rejected = true;
            call.nodes = call.failed.len();
            return call;
        }

        let envelope = Envelope::new(method, options.metadata, scope.deadline, scope.started_at);
        if let CallKind::Unicast(node) = kind {
            let encoded = encode(node, request, &envelope);
            call.sending = vec![PendingSend::start(node.clone(), Ok(encoded), &envelope)];
        } else {
            // Encode all requests first, so that nothing is sent if `per_node` panics.
            match catch_panic(|| encode_all(kind, request, per_node.as_mut(), &envelope)) {
                Ok(requests) => {
                    call.sending = requests
                        .into_iter()
                        .map(|(node, encoded)| PendingSend::start(node.clone(), encoded, &envelope))
                        .collect();
                }
                Err(panicked) => call.panicked = Some(panicked),
            }
        }

        call.nodes = call.sending.len();
        call
    }

    /// Waits until every request has been sent or has failed, and returns the failures.
    fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<Vec<NodeError>> {
        self.phase = Phase::Awaited;
        let _span = self.scope.enter();
        if self.poll_outcomes(cx).is_pending() {
            ready!(self.scope.poll_parent_cancelled(cx));
            // A request that was sent must not fail as cancelled.
            let _ = poll_unconstrained(cx, |cx| self.poll_outcomes(cx));

            self.stop_waiting();
        }

        self.phase = Phase::Ended;
        self.failed_nodes.clear();
        Poll::Ready(std::mem::take(&mut self.failed))
    }

    /// Detaches the unsent requests, because the parent call has ended. Its cancellation cannot be
    /// told from its deadline, which must not cost the peers a message.
    #[cold]
    fn stop_waiting(&mut self) {
        for mut sending in self.sending.drain(..) {
            let node = sending.node().id();
            let error = if sending.lacks_capacity() {
                sending.cancel(ParentCancelled::status())
            } else {
                let text = "parent call was cancelled; the request is still being sent";
                let error = sending.error(Status::cancelled(text));
                sending.detach();
                error
            };

            self.scope.observer.sent(node, Err(error.status()));
            self.failed.push(error);
        }
    }

    /// Records the requests that have been sent or have failed, until none is left.
    fn poll_outcomes(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.sending.retain_mut(|sending| {
            let Poll::Ready(sent) = sending.poll_sent(cx) else {
                return true;
            };

            let status = sent.as_ref().map_err(NodeError::status);
            self.scope
                .observer
                .sent(sending.node().id(), status.copied());
            if let Err(error) = sent {
                self.failed.push(error);
                self.failed_nodes.push(sending.node().clone());
            }
            false
        });

        if self.sending.is_empty() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// Fails the requests to stuck nodes, which wakes the task.
    fn fail_stuck(&mut self, cx: &mut Context<'_>) {
        if self.watch.is_none() {
            self.watch = MulticastWatch::new(&self.sending, self.scope.started_at);
        }
        if let Some(watch) = &mut self.watch {
            let _span = self.scope.enter();
            watch.fail_stuck(&self.sending, cx);
        }
    }

    /// Lets the call continue in the background.
    ///
    /// The request is dropped, and counts as lost, at any node where it still waits for capacity. A
    /// detached call does not keep its nodes connected: it has two seconds to finish after a node's
    /// last handle is dropped.
    ///
    /// An interceptor's rejection appears in [`node_errors`](crate::Manager::node_errors), but does
    /// not count as a lost message.
    pub fn detach(mut self) {
        self.let_go();
    }

    fn let_go(&mut self) {
        self.phase = Phase::Ended;
        let _span = self.scope.enter();
        self.sending.drain(..).for_each(PendingSend::detach);

        for (node, error) in self.failed_nodes.iter().zip(self.failed.drain(..)) {
            if self.is_rejected {
                // The program has chosen not to send this, so it must not fail the shutdown.
                node.info()
                    .report_rejection(self.scope.started_at, error.into_status());
            } else {
                record_unseen_failure(node);
            }
        }
        self.scope.end(CallOutcome::Detached);
    }

    /// Returns whether the call is dropped with the steps of an `each` that was cancelled.
    fn is_cancelled_step(&self) -> bool {
        let node = self.sending.first().map(PendingSend::node);
        node.and_then(Node::steps).is_some_and(Steps::is_cancelled)
    }
}

impl Drop for Multicast {
    fn drop(&mut self) {
        match self.phase {
            Phase::Ended => {}
            Phase::Awaited if self.is_cancelled_step() => {}
            Phase::Unpolled | Phase::Awaited => self.let_go(),
        }
    }
}

/// Encodes the request for each node that `per_node` does not skip. Without that function, the
/// nodes share one encoding.
fn encode_all<'a>(
    kind: CallKind<'a>,
    request: &dyn DynMessage,
    mut per_node: Option<&mut PerNode>,
    envelope: &Envelope,
) -> Vec<(&'a Node, Result<Encoded, Status>)> {
    let nodes = kind.as_slice();
    let mut shared = None;
    nodes
        .iter()
        .filter_map(|node| {
            let encoded = match &mut per_node {
                Some(per_node) => per_node.encode(request, node.id(), |derived| {
                    encode(node, derived, envelope)
                })?,
                None => shared
                    .get_or_insert_with(|| encode(node, request, envelope))
                    .clone(),
            };
            let checked = node.check_same_manager(&nodes[0]);
            Some((node, checked.map(|()| encoded)))
        })
        .collect()
}

impl Future for Multicast {
    type Output = Result<(), MulticastError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Poll::Ready(failed) = self.poll_sent(cx) else {
            self.fail_stuck(cx);
            return Poll::Pending;
        };
        self.watch = None;

        if let Some(panicked) = self.panicked.take() {
            self.scope.end(CallOutcome::Panicked);
            return Poll::Ready(Err(MulticastError::panicked(self.method, panicked)));
        }
        if failed.is_empty() {
            self.scope.end(CallOutcome::Sent);
            return Poll::Ready(Ok(()));
        }

        self.scope.end(CallOutcome::Failed);
        Poll::Ready(Err(MulticastError::not_sent(
            self.method,
            self.nodes,
            failed,
        )))
    }
}

debug_fields!(Multicast, |call| {
    method: call.method,
    sending: call.sending,
    failed: call.failed,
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
    pub fn start(mut self) -> Multicast {
        Multicast::to_configuration(&M::DESCRIPTOR, self.0.setup, &mut self.0.request)
    }
}

debug_fields!([M: Method] MulticastCall<M>, |call| {
    method: M::DESCRIPTOR.full_name(),
    configuration: call.0.setup.configuration.id(),
    options: call.0.setup.options,
});

/// A started one-way call to one node.
///
/// The future completes once the request has been handed to the transport or has failed. See
/// [`Multicast`].
#[must_use = "await a unicast to learn of its failure, or `detach` it"]
pub struct Unicast(Multicast);

impl Unicast {
    /// Sends `request` to the node of `caller`. Used by generated code.
    #[doc(hidden)]
    pub fn start<M: Method>(caller: &NodeCaller, mut request: M::Request) -> Self {
        Self(Multicast::to_node(&M::DESCRIPTOR, caller, &mut request))
    }

    /// Lets the call continue in the background. See [`Multicast::detach`].
    pub fn detach(self) {
        self.0.detach();
    }
}

impl Future for Unicast {
    type Output = Result<(), NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if std::mem::take(&mut self.0.must_yield) {
            self.0.phase = Phase::Awaited;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }

        let error = ready!(self.0.poll_sent(cx)).pop();
        let outcome = error.as_ref().map_or(CallOutcome::Sent, Into::into);
        self.0.scope.end(outcome);
        Poll::Ready(error.map_or(Ok(()), Err))
    }
}

debug_fields!(Unicast, |call| (call.0.sending));
