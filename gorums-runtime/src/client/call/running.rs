//! The state machine of a running quorum call.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use smallvec::SmallVec;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::{Code, Status};

use super::decide::Outstanding;
use super::error::{QuorumCallError, QuorumCallErrorKind, Undecided};
use super::grace::Grace;
use super::outage::{self, Outage};
use super::poll_budget::PollBudget;
use super::replies::{Replies, ReplyLimitExceeded};
use super::responses::RunningResponses;
use super::rest::Rest;
use crate::client::configuration::Configuration;
use crate::client::fan_out::{
    FanOut, INLINE_NODES, NodeResponse, NodeState, Progress, Recipients, reply_limit,
};
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::client::options::CallOptions;
use crate::rpc::{CallOutcome, NodeId, Transport};
use crate::util::catch_panic;

/// The typed parts of a call: its requests and its decision. [`Decide`](super::Decide) describes
/// the latter.
pub(super) trait Plan {
    type Reply: Send + Sync + 'static;
    type Output;

    /// The size of a reply, if nodes may reply more than once.
    const STREAMED_BYTES: Option<fn(&Self::Reply) -> usize> = None;

    /// Sends the request to `nodes`, and returns those that it skips.
    fn contact(&mut self, fan_out: &mut FanOut<Self::Reply>, nodes: Recipients<'_>) -> Vec<NodeId>;

    fn decide(&self, replies: &mut Replies<Self::Reply>) -> Option<Self::Output>;

    fn is_complete(&self, replies: &mut Replies<Self::Reply>) -> Option<bool>;

    fn reachable(&self, replies: &Replies<Self::Reply>, rest: &Outstanding<'_>) -> bool;

    fn selects_replies(&self) -> bool;
}

/// The nodes that have replied, in order of arrival.
pub(super) type Nodes = SmallVec<[NodeId; INLINE_NODES]>;

/// A started call and its responses so far.
pub(super) struct RunningCall<P: Plan> {
    plan: P,
    fan_out: FanOut<P::Reply>,
    replies: Replies<P::Reply>,
    nodes: Nodes,
    errors: Vec<NodeError>,
    /// The nodes that will send no more replies.
    lost: Vec<NodeId>,
    grace: Option<Box<Grace>>,
    outage: Option<Arc<Outage>>,
    /// `None` for node streams, which fail their requests when the manager closes.
    closing: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    cancel_rest: bool,
}

/// The decision of a call, or the reason that it has none.
type End<T> = Result<T, Undecided>;

impl<P: Plan> RunningCall<P> {
    /// Creates a call that has sent nothing. It is large, so move it to its place before you
    /// [`start`](Self::start) it.
    #[inline(always)]
    pub(super) fn new(
        plan: P,
        configuration: Configuration,
        options: &CallOptions,
        fan_out: impl FnOnce(Configuration) -> FanOut<P::Reply>,
    ) -> Self {
        let nodes = configuration.as_slice();
        let (outage, grace) = (Outage::among(nodes), options.grace().map(Grace::new));
        let closing = (nodes.first().map(Node::transport) == Some(Transport::Grpc))
            .then(|| Box::pin(configuration.tasks().closed().clone().cancelled_owned()));
        let mut replies = if P::STREAMED_BYTES.is_some() {
            Replies::streaming(nodes.len(), reply_limit(nodes))
        } else {
            Replies::of(nodes.len())
        };
        replies.prepare(outage.clone(), options.observes_failures);
        Self {
            fan_out: fan_out(configuration),
            plan,
            grace,
            replies,
            nodes: Nodes::new(),
            errors: Vec::new(),
            lost: Vec::new(),
            outage,
            closing,
            cancel_rest: options.cancel_rest,
        }
    }

    /// Sends the requests. A thrifty call defers this to its first poll.
    #[inline]
    pub(super) fn start(&mut self, options: &CallOptions) -> Result<(), QuorumCallError> {
        if options.thrifty.is_none()
            && let Err(cause) = self
                .contact(Recipients::All)
                .and_then(|()| self.check_reachable())
        {
            self.fan_out.scope.end(cause.kind.into());
            let error = QuorumCallError::new(self.fan_out.method_name(), cause, 0, Vec::new());
            return Err(error.with_contacted(self.fan_out.contacted()));
        }
        Ok(())
    }

    /// Sends the request to `nodes`.
    ///
    /// # Errors
    ///
    /// Fails if the per-node function panics.
    #[inline]
    fn contact(&mut self, nodes: Recipients<'_>) -> Result<(), Undecided> {
        let skipped = catch_panic(|| self.plan.contact(&mut self.fan_out, nodes))?;
        if !skipped.is_empty() {
            self.replies.skip(skipped.len());
            self.lost.extend(skipped);
        }
        Ok(())
    }

    /// Returns an error if the remaining nodes cannot decide the call.
    #[inline]
    fn check_reachable(&self) -> Result<(), Undecided> {
        let nodes = self.fan_out.pending() + self.fan_out.count(NodeState::NotContacted);
        let rest = Outstanding::new(nodes, &self.lost);
        if self.plan.reachable(&self.replies, &rest) {
            Ok(())
        } else {
            Err(self.undecided().into())
        }
    }

    /// Polls for the outcome of the call, and ends the call with it.
    #[inline]
    pub(super) fn poll_outcome(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(P::Output, Nodes), QuorumCallError>> {
        let _span = self.fan_out.scope.enter();
        let end = ready!(self.poll(cx));
        Poll::Ready(self.end(end))
    }

    /// Polls for the decision. During a grace period, anything that would end the call ends only
    /// that period.
    #[inline]
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End<P::Output>> {
        let end = self.poll_responses(cx);
        let Some(grace) = &mut self.grace else {
            return end;
        };
        let Some(succeeds) = grace.succeeds() else {
            return end;
        };
        if end.is_pending() {
            ready!(grace.poll_end(cx));
        }
        self.grace = None;
        let decision = if succeeds {
            self.decide()
        } else {
            // Updates the error's summary of the replies.
            let _ = catch_panic(|| self.plan.is_complete(&mut self.replies));
            None
        };
        Poll::Ready(decision.unwrap_or(Err(QuorumCallErrorKind::Incomplete.into())))
    }

    /// Processes responses. Those that are ready when the deadline passes or the manager closes
    /// still count, up to the poll budget.
    #[inline]
    fn poll_responses(&mut self, cx: &mut Context<'_>) -> Poll<End<P::Output>> {
        // Only streamed replies can be endless.
        let mut budget = P::STREAMED_BYTES.map(|_| PollBudget::default());
        let must_yield = loop {
            let end = match self.fan_out.poll_progress(cx) {
                Poll::Ready(Progress::Response(node, response)) => {
                    self.process(node, response, budget.as_mut())
                }
                Poll::Ready(Progress::Contact(nodes)) => {
                    // A call that can never succeed has no grace period.
                    let is_first =
                        self.fan_out.count(NodeState::NotContacted) == self.fan_out.nodes().len();
                    match self.contact(Recipients::At(&nodes)) {
                        Ok(()) if is_first => self.check_reachable().err().map(Err),
                        Ok(()) => self.fail_if_unreachable(),
                        Err(cause) => Some(Err(cause)),
                    }
                }
                Poll::Ready(Progress::Done) => Some(Err(self.undecided().into())),
                Poll::Pending => break false,
            };
            if let Some(end) = end {
                return Poll::Ready(end);
            }
            if budget.as_mut().is_some_and(PollBudget::is_exhausted) {
                break true;
            }
        };
        if let Some(closing) = &mut self.closing
            && closing.poll_unpin(cx).is_ready()
        {
            return Poll::Ready(Err(QuorumCallErrorKind::Closed.into()));
        }
        // On a busy runtime the timer may fire late.
        if self.fan_out.poll_deadline(cx).is_ready()
            || must_yield && self.fan_out.scope.deadline.has_passed()
        {
            return Poll::Ready(Err(QuorumCallErrorKind::DeadlineExceeded.into()));
        }
        if self.fan_out.scope.poll_parent_cancelled(cx).is_ready() {
            return Poll::Ready(Err(QuorumCallErrorKind::Cancelled.into()));
        }
        if must_yield {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    /// Processes one response. Returns `Some` if it ends the call.
    #[inline(always)]
    fn process(
        &mut self,
        node: NodeId,
        arrived: NodeResponse<P::Reply>,
        budget: Option<&mut PollBudget>,
    ) -> Option<End<P::Output>> {
        let reply = match arrived {
            Ok(Some(reply)) => reply,
            Ok(None) => return self.lose(node),
            Err(error) => return self.fail(error),
        };
        let mut bytes = 0;
        if let (Some(size), Some(budget)) = (P::STREAMED_BYTES, budget) {
            bytes = size(&reply);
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
        self.decide().or_else(|| {
            let may_fail = self.plan.selects_replies();
            may_fail.then(|| self.fail_if_unreachable())?
        })
    }

    /// Runs the quorum function. Returns `Some` if it decides or panics.
    #[inline]
    fn decide(&mut self) -> Option<End<P::Output>> {
        if self.grace.is_some() {
            match self.postpone_decision() {
                Ok(true) => return None,
                Ok(false) => {}
                Err(cause) => return Some(Err(cause)),
            }
        }
        let decision = catch_panic(|| self.plan.decide(&mut self.replies));
        decision.map_err(Undecided::from).transpose()
    }

    /// Begins the grace period if the replies suffice. Returns `false` if the result could not
    /// include further replies.
    #[cold]
    fn postpone_decision(&mut self) -> Result<bool, Undecided> {
        let Some(grace) = self.grace.as_mut().filter(|it| it.succeeds().is_none()) else {
            return Ok(true);
        };
        let is_complete = catch_panic(|| self.plan.is_complete(&mut self.replies))?;
        if is_complete == Some(true) {
            grace.begin(true, self.fan_out.scope.started_at)?;
            self.fan_out.stop_contacting(self.cancel_rest);
        }
        Ok(is_complete.is_some())
    }

    /// Processes a node's error. Returns `Some` if it ends the call.
    fn fail(&mut self, error: NodeError) -> Option<End<P::Output>> {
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
    fn lose(&mut self, node: NodeId) -> Option<End<P::Output>> {
        self.lost.push(node);
        self.fail_if_unreachable()
    }

    /// Returns `Some` if the remaining nodes cannot decide the call, unless a grace period delays
    /// its end.
    fn fail_if_unreachable(&mut self) -> Option<End<P::Output>> {
        let cause = self.check_reachable().err()?;
        match &mut self.grace {
            Some(grace) if grace.succeeds().is_some() => None,
            Some(grace) if cause.kind == QuorumCallErrorKind::Incomplete => {
                let begun = grace.begin(false, self.fan_out.scope.started_at);
                begun.err().map(|panicked| Err(panicked.into()))
            }
            _ => Some(Err(cause)),
        }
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

    #[inline]
    fn end(&mut self, end: End<P::Output>) -> Result<(P::Output, Nodes), QuorumCallError> {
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
        let method = self.fan_out.method_name();
        let replied = std::mem::take(&mut self.nodes).into_vec();
        let replies = std::mem::take(&mut self.replies);
        let error = QuorumCallError::new(method, cause, replies.arrived(), errors)
            .with_contacted(self.fan_out.contacted());
        error.with_answers(replied, replies, unanswered)
    }

    /// Runs the call until it is decided, and returns its stragglers with the result.
    pub(super) async fn run_with_rest(
        mut self,
    ) -> Result<(P::Output, Rest<P::Reply>), QuorumCallError> {
        let decision = poll_fn(|cx| {
            let _span = self.fan_out.scope.enter();
            self.poll(cx).map_err(|cause| self.end_undecided(cause))
        });
        let value = decision.await?;
        self.expedite_if_critical();
        self.fan_out.decide(self.cancel_rest);
        let stragglers = RunningResponses::new(self.fan_out, P::STREAMED_BYTES);
        let mut unused = Vec::new();
        if self.plan.selects_replies() {
            unused = self.replies.take_all();
        }
        let rest = Rest::new(self.errors, unused, stragglers, self.cancel_rest);
        Ok((value, rest))
    }
}

impl<P: Plan> fmt::Debug for RunningCall<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (replies, errors) = (self.replies.arrived(), self.errors.len());
        let method = self.fan_out.method_name();
        write!(f, "{method} (replies: {replies}, errors: {errors})")
    }
}
