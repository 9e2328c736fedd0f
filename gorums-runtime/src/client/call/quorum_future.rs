//! The state machine of a running quorum call.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use prost::Message;
use smallvec::SmallVec;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::{Code, Status};

use super::decide::{Decide, Decided, Outstanding, Tally};
use super::error::{QuorumCallError, QuorumCallErrorKind, Undecided};
use super::outage::{self, Outage};
use super::poll_budget::PollBudget;
use super::quorum::QuorumCall;
use super::replies::{Replies, ReplyLimitExceeded};
use super::responses::RunningResponses;
use super::rest::Rest;
use super::stub::CallArgs;
use crate::client::fan_out::{
    CallKind, CallScope, FanOut, INLINE_NODES, NodeResponse, NodeState, PerNode, Progress,
    Recipients, Target,
};
use crate::client::node::Node;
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
    /// Admission control has queued the call.
    Waiting(Box<OpenedCall<M, Q>>),
    Running(RunningCall<M, Q>),
}

impl<M: Decide<Q>, Q> FutureState<M, Q> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(M::Output, Nodes), QuorumCallError>> {
        if let Self::Ready(call) = self
            && let Some(call) = call.take()
        {
            let call = OpenedCall::new(call)?;
            *self = if call.scope.is_waiting() {
                Self::Waiting(Box::new(call))
            } else {
                Self::Running(RunningCall::start(call)?)
            };
        }
        if let Self::Waiting(call) = self {
            let admitted = ready!(call.poll_admitted(cx));
            if let Self::Waiting(call) = std::mem::replace(self, Self::Ready(None)) {
                admitted?;
                *self = Self::Running(RunningCall::start(*call)?);
            }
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
            Self::Waiting(opened) => opened.call.fmt(f),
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

/// A call that has passed the interceptors, and has sent nothing yet.
pub(super) struct OpenedCall<M: Decide<Q>, Q> {
    call: QuorumCall<M, Q>,
    scope: CallScope,
}

impl<M: Decide<Q>, Q> OpenedCall<M, Q> {
    #[inline]
    fn new(mut call: QuorumCall<M, Q>) -> Result<Self, QuorumCallError> {
        call.args = call.args.prepare(&M::DESCRIPTOR);
        let args = &mut call.args;
        let kind = CallKind::Quorum(&args.configuration);
        let mut scope = CallScope::new(&M::DESCRIPTOR, kind, &args.options);
        let _span = scope.enter();
        scope
            .admit::<M>(kind, &mut args.request, &mut args.options)
            .map_err(|it| QuorumCallError::rejected(M::DESCRIPTOR.full_name(), &it, kind))?;
        Ok(Self { call, scope })
    }

    fn poll_admitted(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), QuorumCallError>> {
        let kind = CallKind::Quorum(&self.call.args.configuration);
        self.scope
            .poll_admitted(kind, cx)
            .map_err(|it| QuorumCallError::rejected(M::DESCRIPTOR.full_name(), &it, kind))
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
    per_node: Option<PerNode<M::Request>>,
    outage: Option<Arc<Outage>>,
    /// `None` for node streams, which fail their requests when the manager closes.
    closing: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    cancel_rest: bool,
}

/// The decision of a call, or the reason that it has none.
type End<T> = Result<T, Undecided>;

impl<M: Decide<Q>, Q> RunningCall<M, Q> {
    /// Sends the requests. A thrifty call defers this to its first poll.
    fn start(OpenedCall { call, scope }: OpenedCall<M, Q>) -> Result<Self, QuorumCallError> {
        let method = M::DESCRIPTOR.full_name();
        let QuorumCall { args, spec } = call;
        let CallArgs {
            configuration,
            request,
            per_node,
            options,
        } = args;
        let _span = scope.enter();
        let (cancel_rest, observes_failures) = (options.cancel_rest, options.observes_failures);
        let (size, is_thrifty) = (configuration.size(), options.thrifty.is_some());
        let outage = Outage::among(configuration.as_slice());
        let closing = (configuration.transport() == Transport::Grpc)
            .then(|| Box::pin(configuration.tasks().closed().clone().cancelled_owned()));
        let fan_out = FanOut::new::<M>(Target::Configuration(configuration), options, scope);
        let mut replies = if M::DESCRIPTOR.streams_replies() {
            Replies::streaming(size, fan_out.reply_limit())
        } else {
            Replies::of(size)
        };
        replies.prepare(outage.clone(), observes_failures);
        let mut call = Self {
            spec,
            request,
            fan_out,
            replies,
            nodes: Nodes::new(),
            errors: Vec::new(),
            lost: Vec::new(),
            per_node,
            outage,
            closing,
            cancel_rest,
        };
        if !is_thrifty {
            if let Err(cause) = call.contact(Recipients::All) {
                let scope = &mut call.fan_out.scope;
                scope.end(cause.kind.into());
                let error = QuorumCallError::new(method, cause, 0, Vec::new());
                return Err(error.with_contacted(call.fan_out.contacted()));
            }
            call.per_node = None;
        }
        Ok(call)
    }

    /// Sends the request to `nodes`.
    ///
    /// # Errors
    ///
    /// Fails if the per-node function panics, or if the call cannot be decided any more.
    #[inline]
    fn contact(&mut self, nodes: Recipients<'_>) -> Result<(), Undecided> {
        let (request, per_node) = (&self.request, self.per_node.as_mut());
        let skipped = catch_panic(|| self.fan_out.contact::<M>(request, per_node, nodes))?;
        self.replies.skip(skipped.len());
        self.lost.extend(skipped);
        self.check_reachable()
    }

    /// Returns an error if the remaining nodes cannot decide the call.
    #[inline]
    fn check_reachable(&self) -> Result<(), Undecided> {
        let nodes = self.fan_out.pending() + self.fan_out.count(NodeState::NotContacted);
        if M::reachable(
            &self.spec,
            &self.replies,
            &Outstanding::new(nodes, &self.lost),
        ) {
            Ok(())
        } else {
            Err(self.undecided().into())
        }
    }

    /// Processes responses. Those that are ready when the deadline passes or the manager closes
    /// still count, up to the poll budget.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End<M::Output>> {
        let mut budget = PollBudget::default();
        let must_yield = loop {
            let end = match self.fan_out.poll_progress(cx) {
                Poll::Ready(Progress::Response(node, response)) => {
                    self.process(node, response, &mut budget)
                }
                Poll::Ready(Progress::Contact(nodes)) => {
                    self.contact(Recipients::At(&nodes)).err().map(Err)
                }
                Poll::Ready(Progress::Done) => Some(Err(self.undecided().into())),
                Poll::Pending => break false,
            };
            if let Some(end) = end {
                return Poll::Ready(end);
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

    /// Processes one response. Returns `Some` if it ends the call.
    fn process(
        &mut self,
        node: NodeId,
        arrived: NodeResponse<M::Reply>,
        budget: &mut PollBudget,
    ) -> Option<End<M::Output>> {
        let reply = match arrived {
            Ok(Some(reply)) => reply,
            Ok(None) => return self.lose(node),
            Err(error) => return self.fail(error),
        };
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
                let error = self.fan_out.reject_stream(node, status)?;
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
        let node = error.node_id();
        self.errors.push(error);
        // Errors caused by the deadline or a closed manager must not decide the call.
        if self.replies.fail(node)
            && self.undecided() == QuorumCallErrorKind::Incomplete
            && let Some(end) = self.decide()
        {
            return Some(end);
        }
        self.lose(node)
    }

    /// Records that a node will send no more replies. Returns `Some` if that ends the call.
    fn lose(&mut self, node: NodeId) -> Option<End<M::Output>> {
        self.lost.push(node);
        self.check_reachable().err().map(Err)
    }

    /// Returns the error kind for a call that the remaining nodes cannot decide.
    ///
    /// A deadline or a closed manager also fails the nodes, and their errors may arrive before the
    /// call notices the cause itself.
    fn undecided(&self) -> QuorumCallErrorKind {
        if self.fan_out.tasks().is_closed() {
            return QuorumCallErrorKind::Closed;
        }
        let late = |error: &NodeError| error.code() == Code::DeadlineExceeded;
        // A thrifty call contacts no more nodes after its deadline.
        let is_cut_short = || self.fan_out.count(NodeState::NotContacted) > 0;
        if self.fan_out.scope.deadline.has_passed()
            && (self.errors.iter().any(late) || is_cut_short())
        {
            return QuorumCallErrorKind::DeadlineExceeded;
        }
        QuorumCallErrorKind::Incomplete
    }

    fn end(&mut self, end: End<M::Output>) -> Result<(M::Output, Nodes), QuorumCallError> {
        let value = end.map_err(|cause| self.end_undecided(cause))?;
        self.expedite_if_critical();
        if self.cancel_rest {
            self.fan_out.cancel_rest();
        } else {
            self.fan_out.detach(None);
        }
        self.fan_out.scope.end(CallOutcome::Decided);
        Ok((value, std::mem::take(&mut self.nodes)))
    }

    /// Expedites reconnection if the decided call had no node to spare.
    #[inline]
    fn expedite_if_critical(&self) {
        if let Some(outage) = &self.outage {
            outage.expedite_if_critical(
                self.fan_out.nodes(),
                self.nodes.len() + self.fan_out.count(NodeState::Skipped),
            );
        }
    }

    #[cold]
    fn end_undecided(&mut self, cause: Undecided) -> QuorumCallError {
        outage::expedite(self.fan_out.nodes());
        let unanswered = self.fan_out.nodes_in(NodeState::is_unanswered);
        let unanswered = unanswered.map(Node::id).collect();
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
        let mut call = OpenedCall::new(call)?;
        poll_fn(|cx| call.poll_admitted(cx)).await?;
        let mut call = Self::start(call)?;
        let decision = poll_fn(|cx| {
            let _span = call.fan_out.scope.enter();
            call.poll(cx).map_err(|cause| call.end_undecided(cause))
        });
        let value = decision.await?;
        call.expedite_if_critical();
        call.fan_out.decide(call.cancel_rest);
        let stragglers = RunningResponses::new::<M>(call.fan_out);
        let rest = Rest::new(call.errors, stragglers, call.cancel_rest);
        Ok((value, rest))
    }
}
