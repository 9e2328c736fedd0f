//! The state machine of a running quorum call.

use std::collections::HashSet;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::{FutureExt, StreamExt};
use prost::Message;
use smallvec::SmallVec;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::{Code, Status};

use super::decide::{Decide, Decided, Outstanding, Tally};
use super::error::{QuorumCallError, QuorumCallErrorKind, Undecided};
use super::node_selection::NodeSelection;
use super::poll_budget::PollBudget;
use super::quorum::QuorumCall;
use super::replies::{Replies, ReplyLimitExceeded};
use super::responses::RunningResponses;
use super::rest::Rest;
use super::stub::CallArgs;
use crate::client::fan_out::{
    CallKind, CallScope, FanOut, INLINE_NODES, NodeResponse, PerNode, Recipients,
};
use crate::client::node_state::NodeError;
use crate::rpc::{CallOutcome, NodeId, Transport};
use crate::util::{catch_panic, debug_fields};

/// The future of a [`QuorumCall`].
#[must_use = "a call does nothing until it is awaited"]
pub struct QuorumCallFuture<M: Decide<Q>, Q>(pub(super) FutureState<M, Q>);

/// The future of a [`WithNodeIds`](crate::calls::WithNodeIds).
#[must_use = "a call does nothing until it is awaited"]
pub struct WithNodeIdsFuture<M: Decide<Q>, Q>(pub(super) FutureState<M, Q>);

// No field is structurally pinned.
impl<M: Decide<Q>, Q> Unpin for QuorumCallFuture<M, Q> {}
impl<M: Decide<Q>, Q> Unpin for WithNodeIdsFuture<M, Q> {}

impl<M: Decide<Q>, Q> Future for QuorumCallFuture<M, Q> {
    type Output = Result<M::Output, QuorumCallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0
            .poll(cx)
            .map(|outcome| outcome.map(|(value, _)| value))
    }
}

impl<M: Decide<Q>, Q> Future for WithNodeIdsFuture<M, Q> {
    type Output = Result<Decided<M::Output>, QuorumCallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let decided = |(value, nodes): (_, Nodes)| Decided {
            value,
            node_ids: nodes.into_vec(),
        };
        self.0.poll(cx).map(|outcome| outcome.map(decided))
    }
}

debug_fields!([M: Decide<Q>, Q] QuorumCallFuture<M, Q>, |it| (it.0));

debug_fields!([M: Decide<Q>, Q] WithNodeIdsFuture<M, Q>, |it| (it.0));

#[expect(
    clippy::large_enum_variant,
    reason = "boxing the running state would add an allocation to every call"
)]
pub(super) enum FutureState<M: Decide<Q>, Q> {
    /// Holds `None` while the call is starting and after it has finished.
    Ready(Option<QuorumCall<M, Q>>),
    Running(RunningCall<M, Q>),
}

impl<M: Decide<Q>, Q> FutureState<M, Q> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(M::Output, Nodes), QuorumCallError>> {
        if let Self::Ready(call) = self
            && let Some(call) = call.take()
        {
            *self = Self::Running(RunningCall::start(call)?);
        }
        // A running call is large, so it is polled in place.
        let Self::Running(running) = self else {
            panic!("a quorum call was polled after it ended");
        };
        let _span = running.fan_out.scope.enter();
        let end = ready!(running.poll(cx));
        let outcome = running.end(end);
        *self = Self::Ready(None);
        Poll::Ready(outcome)
    }
}

impl<M: Decide<Q>, Q> fmt::Debug for FutureState<M, Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ready(Some(call)) => call.fmt(f),
            Self::Running(running) => write!(
                f,
                "{} (replies: {}, errors: {})",
                M::DESCRIPTOR.full_name(),
                running.replies.arrived(),
                running.errors.len()
            ),
            Self::Ready(None) => f.write_str("ended"),
        }
    }
}

/// The nodes that have replied, in order of arrival.
type Nodes = SmallVec<[NodeId; INLINE_NODES]>;

/// A started call and its responses so far.
pub(super) struct RunningCall<M: Decide<Q>, Q> {
    spec: Arc<Q>,
    request: M::Request,
    fan_out: FanOut<M::Reply>,
    replies: Replies<M::Reply>,
    nodes: Nodes,
    errors: Vec<NodeError>,
    /// The nodes that will send no more replies.
    lost: Vec<NodeId>,
    /// Set only for thrifty calls.
    selection: Option<Box<ThriftyCall<M::Request>>>,
    /// `None` for node streams, which fail their requests when the manager closes.
    closing: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    cancel_rest: bool,
}

/// The state that a thrifty call needs to contact more nodes.
struct ThriftyCall<Request> {
    selection: NodeSelection,
    per_node: Option<PerNode<Request>>,
}

/// The decision of a call, or the reason that it has none.
type End<T> = Result<T, Undecided>;

impl<M: Decide<Q>, Q> RunningCall<M, Q> {
    /// Sends the requests. A thrifty call defers this to its first poll.
    fn start(call: QuorumCall<M, Q>) -> Result<Self, QuorumCallError> {
        let method = M::DESCRIPTOR.full_name();
        let fail = |fan_out: &mut FanOut<M::Reply>, cause: Undecided| {
            fan_out.scope.end(cause.kind.into());
            QuorumCallError::new(method, cause, 0, Vec::new()).with_contacted(fan_out.contacted())
        };
        let QuorumCall { args, spec } = call;
        let CallArgs {
            configuration,
            mut request,
            mut per_node,
            mut options,
        } = args;
        let configuration = configuration.prepare_call(&M::DESCRIPTOR, &mut options);
        let kind = CallKind::Quorum(&configuration);
        let mut scope = CallScope::new(&M::DESCRIPTOR, kind, &options);
        let _span = scope.enter();
        scope
            .admit::<M>(kind, &mut request, &mut options)
            .map_err(|rejection| QuorumCallError::rejected(method, &rejection, kind))?;
        let cancel_rest = options.cancel_rest;
        let size = configuration.size();
        let thrifty = options.thrifty.take();
        let selection = thrifty
            .map(|thrifty| NodeSelection::new(thrifty, configuration.clone(), scope.deadline));
        let mut fan_out = FanOut::new::<M>(configuration, options, scope);
        let mut replies = if M::DESCRIPTOR.streams_replies() {
            Replies::streaming(size, fan_out.reply_limit())
        } else {
            Replies::of(size)
        };
        let mut lost = Vec::new();
        if selection.is_none() {
            lost =
                catch_panic(|| fan_out.contact::<M>(&request, per_node.as_mut(), Recipients::All))
                    .map_err(|panicked| fail(&mut fan_out, panicked.into()))?;
            replies.skip(lost.len());
            let rest = Outstanding::new(fan_out.len(), &lost);
            if !M::reachable(&spec, &replies, &rest) {
                return Err(fail(&mut fan_out, QuorumCallErrorKind::Incomplete.into()));
            }
        }
        let nodes = fan_out.configuration();
        let closing = (nodes.transport() == Transport::Grpc)
            .then(|| Box::pin(nodes.tasks().closed().clone().cancelled_owned()));
        let selection = selection.map(|selection| {
            Box::new(ThriftyCall {
                selection,
                per_node,
            })
        });
        Ok(Self {
            spec,
            request,
            fan_out,
            replies,
            nodes: Nodes::new(),
            errors: Vec::new(),
            lost,
            selection,
            closing,
            cancel_rest,
        })
    }

    /// Contacts more nodes of a thrifty call, and replaces any that `per_node` skips.
    #[cold]
    fn contact(&mut self, mut nodes: Vec<usize>) {
        let Some(ThriftyCall {
            selection,
            per_node,
        }) = self.selection.as_deref_mut()
        else {
            return;
        };
        while !nodes.is_empty() {
            selection.contacted(&nodes);
            let next = Recipients::At(&nodes);
            let skipped = self
                .fan_out
                .contact::<M>(&self.request, per_node.as_mut(), next);
            self.replies.skip(skipped.len());
            nodes.clear();
            for node in skipped {
                self.lost.push(node);
                // The result of the last iteration accounts for all skipped nodes.
                nodes = selection.lost(node, None);
            }
        }
    }

    /// Contacts the initial quorum of a thrifty call, or else all remaining nodes. Returns whether
    /// there were any.
    fn contact_next(&mut self) -> bool {
        let selection = self.selection.as_deref();
        let next = selection.map(|it| it.selection.next()).unwrap_or_default();
        let any = !next.is_empty();
        self.contact(next);
        any
    }

    /// Returns whether the call can still be decided.
    fn is_reachable(&self) -> bool {
        let selection = self.selection.as_deref();
        let rest = selection.map_or(0, |it| it.selection.rest().len());
        let rest = Outstanding::new(self.fan_out.len() + rest, &self.lost);
        M::reachable(&self.spec, &self.replies, &rest)
    }

    /// Processes responses. Those that are ready when the deadline passes or the manager closes
    /// still count, up to the poll budget.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End<M::Output>> {
        let mut budget = PollBudget::default();
        let must_yield = loop {
            match self.fan_out.poll_next_unpin(cx) {
                Poll::Ready(Some((node, arrived))) => {
                    if let Some(end) = self.process(node, arrived, &mut budget) {
                        return Poll::Ready(end);
                    }
                }
                Poll::Ready(None) => match catch_panic(|| self.contact_next()) {
                    Ok(true) if self.is_reachable() => {}
                    Ok(_) => return Poll::Ready(Err(self.undecided().into())),
                    Err(panicked) => return Poll::Ready(Err(panicked.into())),
                },
                Poll::Pending => match self.poll_late(cx) {
                    Poll::Ready(Ok(())) => {}
                    Poll::Ready(Err(cause)) => return Poll::Ready(Err(cause)),
                    Poll::Pending => break false,
                },
            }
            if budget.is_exhausted() {
                break true;
            }
        };
        if let Some(closing) = &mut self.closing
            && closing.poll_unpin(cx).is_ready()
        {
            return Poll::Ready(Err(QuorumCallErrorKind::Closed.into()));
        }
        let scope = &mut self.fan_out.scope;
        // On a busy runtime the timer may fire late.
        if scope.poll_deadline(cx).is_ready() || must_yield && scope.deadline.has_passed() {
            return Poll::Ready(Err(QuorumCallErrorKind::DeadlineExceeded.into()));
        }
        if scope.poll_parent_cancelled(cx).is_ready() {
            return Poll::Ready(Err(QuorumCallErrorKind::Cancelled.into()));
        }
        if must_yield {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    /// Waits until nodes are late, then sends hedged requests.
    #[inline]
    fn poll_late(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Undecided>> {
        let Some(thrifty) = self.selection.as_deref_mut() else {
            return Poll::Pending;
        };
        let nodes = ready!(thrifty.selection.poll_late(cx));
        let contacted = catch_panic(|| self.contact(nodes));
        Poll::Ready(contacted.map_err(Undecided::from))
    }

    /// Processes one response. Returns `Some` if it ends the call.
    fn process(
        &mut self,
        node: NodeId,
        arrived: NodeResponse<M::Reply>,
        budget: &mut PollBudget,
    ) -> Option<End<M::Output>> {
        let reply = match arrived {
            Ok(Some(reply)) => reply,
            Ok(None) => return self.lose(node, None),
            Err(error) => return self.fail(error),
        };
        if let Some(thrifty) = &mut self.selection {
            thrifty.selection.replied(node);
        }
        let mut bytes = 0;
        if M::DESCRIPTOR.streams_replies() {
            bytes = reply.encoded_len();
            budget.consume(bytes);
        }
        match self.replies.push(node, reply, bytes) {
            Ok(true) => self.nodes.push(node),
            Ok(false) => {}
            Err(ReplyLimitExceeded(limit)) => {
                let status = Status::resource_exhausted(format!(
                    "too many buffered replies from the node: the limit is {} replies or {} bytes (reply_limit)",
                    limit.messages, limit.bytes
                ));
                let error = self.fan_out.fail_node(node, status)?;
                return self.fail(error);
            }
        }
        self.decide()
    }

    /// Runs the quorum function. Returns `Some` if it decides or panics.
    fn decide(&mut self) -> Option<End<M::Output>> {
        let decision =
            catch_panic(|| M::decide(Tally::new(&*self.spec, &self.request, &mut self.replies)));
        decision.map_err(Undecided::from).transpose()
    }

    /// Processes a node's error. Returns `Some` if it ends the call.
    fn fail(&mut self, error: NodeError) -> Option<End<M::Output>> {
        let (node, code) = (error.node_id(), error.code());
        self.errors.push(error);
        // Errors caused by the deadline or a closed manager must not decide the call.
        if self.replies.fail(node)
            && self.undecided() == QuorumCallErrorKind::Incomplete
            && let Some(end) = self.decide()
        {
            return Some(end);
        }
        self.lose(node, Some(code))
    }

    /// Records that a node will send no more replies, with `code` if it failed. Returns `Some` if
    /// that ends the call.
    fn lose(&mut self, node: NodeId, code: Option<Code>) -> Option<End<M::Output>> {
        self.lost.push(node);
        if let Some(thrifty) = &mut self.selection {
            let nodes = thrifty.selection.lost(node, code);
            if let Err(panicked) = catch_panic(|| self.contact(nodes)) {
                return Some(Err(panicked.into()));
            }
        }
        (!self.is_reachable()).then(|| Err(self.undecided().into()))
    }

    /// Returns the error kind for a call that the remaining nodes cannot decide.
    ///
    /// A deadline or a closed manager also fails the nodes, and their errors may arrive before the
    /// call notices the cause itself.
    fn undecided(&self) -> QuorumCallErrorKind {
        if self.fan_out.configuration().tasks().is_closed() {
            return QuorumCallErrorKind::Closed;
        }
        let late = |error: &NodeError| error.code() == Code::DeadlineExceeded;
        if self.fan_out.scope.deadline.has_passed() && self.errors.iter().any(late) {
            return QuorumCallErrorKind::DeadlineExceeded;
        }
        QuorumCallErrorKind::Incomplete
    }

    /// Returns the contacted nodes that have neither replied nor failed.
    fn unanswered(&self) -> Vec<NodeId> {
        let selection = self.selection.as_deref();
        let rest = selection.map(|it| it.selection.rest()).unwrap_or_default();
        let nodes = self.fan_out.configuration();
        let rest = rest.into_iter().map(|index| nodes.node_at(index).id());
        let ended = self.nodes.iter().chain(&self.lost).copied();
        let others: HashSet<NodeId> = ended.chain(rest).collect();
        let nodes = nodes.node_ids();
        nodes.filter(|node| !others.contains(node)).collect()
    }

    fn end(&mut self, end: End<M::Output>) -> Result<(M::Output, Nodes), QuorumCallError> {
        match end {
            Ok(value) => {
                if !self.cancel_rest {
                    self.fan_out.detach();
                }
                self.fan_out.scope.end(CallOutcome::Decided);
                Ok((value, std::mem::take(&mut self.nodes)))
            }
            Err(cause) => Err(self.end_undecided(cause)),
        }
    }

    #[cold]
    fn end_undecided(&mut self, cause: Undecided) -> QuorumCallError {
        self.fan_out.expedite_reconnects();
        let unanswered = self.unanswered();
        if cause.kind == QuorumCallErrorKind::DeadlineExceeded {
            self.errors.extend(self.fan_out.cancel_all(None));
        }
        self.fan_out.scope.end(cause.kind.into());
        let errors = std::mem::take(&mut self.errors);
        let method = M::DESCRIPTOR.full_name();
        let replied = std::mem::take(&mut self.nodes).into_vec();
        let replies = std::mem::take(&mut self.replies);
        let error = QuorumCallError::new(method, cause, replies.arrived(), errors)
            .with_contacted(self.fan_out.contacted());
        error.with_answers(replied, replies, unanswered)
    }

    /// Runs `call` until it is decided, and returns its stragglers with the result.
    pub(super) async fn run_with_rest(
        call: QuorumCall<M, Q>,
    ) -> Result<(M::Output, Rest<M::Reply>), QuorumCallError> {
        let mut call = Self::start(call)?;
        let decision = poll_fn(|cx| {
            let _span = call.fan_out.scope.enter();
            call.poll(cx).map_err(|cause| call.end_undecided(cause))
        });
        let value = decision.await?;
        call.fan_out.scope.end_with_rest();
        let rest = Rest {
            errors: call.errors.into(),
            stragglers: Box::new(RunningResponses::new::<M>(call.fan_out)),
            cancel_on_drop: call.cancel_rest,
        };
        Ok((value, rest))
    }
}
