//! The future of a quorum call, from its admission to its end.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use prost::Message;

use super::decide::{Decide, Decided, Outstanding, Tally};
use super::error::QuorumCallError;
use super::quorum::QuorumCall;
use super::replies::Replies;
use super::rest::Rest;
use super::running::{Nodes, Plan, RunningCall};
use super::stub::CallArgs;
use crate::client::fan_out::{CallKind, CallScope, FanOut, PerNode, Recipients, Target};
use crate::rpc::NodeId;
use crate::util::debug_fields;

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
    Running(RunningCall<MethodPlan<M, Q>>),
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
                Self::Running(call.start()?)
            };
        }
        if let Self::Waiting(call) = self {
            let admitted = ready!(call.poll_admitted(cx));
            if let Self::Waiting(call) = std::mem::replace(self, Self::Ready(None)) {
                admitted?;
                *self = Self::Running(call.start()?);
            }
        }
        // A running call is large, so it is polled in place.
        let Self::Running(running) = self else {
            panic!("a quorum call was polled after it ended");
        };
        let outcome = ready!(running.poll_outcome(cx));
        *self = Self::Ready(None);
        Poll::Ready(outcome)
    }
}

impl<M: Decide<Q>, Q> fmt::Debug for FutureState<M, Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ready(Some(call)) => call.fmt(f),
            Self::Waiting(opened) => opened.call.fmt(f),
            Self::Running(running) => running.fmt(f),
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

    /// Sends the requests of an admitted call.
    #[inline]
    fn start(self) -> Result<RunningCall<MethodPlan<M, Q>>, QuorumCallError> {
        let Self { call, scope } = self;
        let CallArgs {
            configuration,
            request,
            per_node,
            options,
        } = call.args;
        let _span = scope.enter();
        let plan = MethodPlan {
            spec: call.spec,
            request,
            per_node,
        };
        RunningCall::start(plan, configuration, options, |nodes, options| {
            FanOut::new::<M>(Target::Configuration(nodes), options, scope)
        })
    }

    /// Runs `call` until it is decided, and returns its stragglers with the result.
    pub(super) async fn run_with_rest(
        call: QuorumCall<M, Q>,
    ) -> Result<(M::Output, Rest<M::Reply>), QuorumCallError> {
        let mut call = Self::new(call)?;
        poll_fn(|cx| call.poll_admitted(cx)).await?;
        call.start()?.run_with_rest().await
    }
}

/// The request of a method's call, and its quorum function.
pub(super) struct MethodPlan<M: Decide<Q>, Q> {
    spec: Arc<Q>,
    request: M::Request,
    per_node: Option<PerNode<M::Request>>,
}

impl<M: Decide<Q>, Q> Plan for MethodPlan<M, Q> {
    type Reply = M::Reply;
    type Output = M::Output;

    const STREAMED_BYTES: Option<fn(&M::Reply) -> usize> = match M::DESCRIPTOR.streams_replies() {
        true => Some(M::Reply::encoded_len),
        false => None,
    };

    #[inline]
    fn contact(&mut self, fan_out: &mut FanOut<M::Reply>, nodes: Recipients<'_>) -> Vec<NodeId> {
        let skipped = fan_out.contact::<M>(&self.request, self.per_node.as_mut(), nodes);
        if matches!(nodes, Recipients::All) {
            self.per_node = None;
        }
        skipped
    }

    #[inline]
    fn decide(&self, replies: &mut Replies<M::Reply>) -> Option<M::Output> {
        M::decide(Tally::new(&*self.spec, &self.request, replies))
    }

    fn is_complete(&self, replies: &mut Replies<M::Reply>) -> Option<bool> {
        M::is_complete(&self.spec, replies)
    }

    #[inline]
    fn reachable(&self, replies: &Replies<M::Reply>, rest: &Outstanding<'_>) -> bool {
        M::reachable(&self.spec, replies, rest)
    }

    #[inline]
    fn selects_replies(&self) -> bool {
        M::selects_replies(&self.spec)
    }
}
