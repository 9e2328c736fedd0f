//! The user's futures that a call runs for its nodes: the steps of `each`, and the verification of
//! replies.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::in_flight::ReplyArrival;
use super::slot::AnyReply;
use super::target::Target;
use crate::client::node::{Node, Steps};
use crate::client::options::Extras;
use crate::rpc::Deadline;
use crate::rpc::status::maybe_sent;
use crate::util::catch_panic;

/// A user's future for one node.
pub(crate) type UserFuture = BoxFuture<'static, Result<AnyReply, Status>>;

/// The user's futures of one call. Each node has at most one at a time.
pub(super) struct UserFutures {
    verifier: Option<Arc<Extras>>,
    running: FuturesUnordered<NodeFuture>,
    /// Indexed like the nodes of the call, or empty if it has no steps.
    pub(super) steps: Vec<Arc<Steps>>,
    /// Cancelled when the manager closes.
    closed: CancellationToken,
    /// Indexed like the nodes of the call. They keep a shutdown waiting between a node's reply and
    /// its next future.
    standby: Vec<Option<TaskTrackerToken>>,
}

/// The purpose of a user's future.
#[derive(Clone, Copy)]
pub(super) enum Stage {
    /// The steps that `each` runs for the node.
    Steps,
    /// The verification of the result of the steps.
    VerifyResult,
    /// The verification of the node's reply to a request.
    VerifyReply(ReplyArrival),
}

struct NodeFuture {
    index: usize,
    stage: Stage,
    /// `None` once it is cancelled.
    future: Option<UserFuture>,
    /// The waker from the first poll by [`UserFutures::running`].
    waker: Option<Waker>,
}

impl UserFutures {
    #[cold]
    pub(super) fn new(verifier: Option<Arc<Extras>>, target: &Target) -> Box<Self> {
        let standby = target
            .nodes()
            .iter()
            .map(|node| node.info().drain.track_standby());
        Box::new(Self {
            verifier,
            running: FuturesUnordered::new(),
            steps: Vec::new(),
            closed: target.tasks().closed().clone(),
            standby: standby.collect(),
        })
    }

    #[inline]
    pub(super) fn is_running(&self) -> bool {
        !self.running.is_empty()
    }

    pub(super) fn verifies(&self) -> bool {
        self.verifier.is_some()
    }

    /// Starts to verify the reply of the `node` at `index`.
    pub(super) fn verify(&mut self, index: usize, node: &Node, stage: Stage, reply: AnyReply) {
        let verifier = self.verifier.clone().expect("the caller has checked");
        let id = node.id();
        let verified = async move { verifier.verify(id, &*reply).await.map(|()| reply) };
        self.start(index, node, stage, verified);
    }

    /// Runs `future` until the manager closes. A shutdown counts it as a call to `node`. A panic
    /// fails only that node, because a lying node may have provoked it.
    pub(super) fn start(
        &mut self,
        index: usize,
        node: &Node,
        stage: Stage,
        future: impl Future<Output = Result<AnyReply, Status>> + Send + 'static,
    ) {
        let drain = self.standby[index]
            .as_ref()
            .map(|_| node.info().drain.track_call());
        let closed = self.closed.clone();

        let future = async move {
            let _drain = drain;
            let mut future = pin!(future);
            // `catch_panic_async` would nest another state machine for each reply.
            let guarded = poll_fn(|cx| match catch_panic(|| future.as_mut().poll(cx)) {
                Ok(poll) => poll,
                Err(_) => Poll::Ready(Err(Status::internal("a user-supplied function panicked"))),
            });

            tokio::select! {
                biased;
                result = guarded => result.map_err(maybe_sent),
                () = closed.cancelled() => Err(Status::unavailable("the manager is closed")),
            }
        };

        self.running.push(NodeFuture {
            index,
            stage,
            future: Some(future.boxed()),
            waker: None,
        });
    }

    /// Polls for the next future that completes, and returns it with its node's index.
    pub(super) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<(usize, Stage, Result<AnyReply, Status>)> {
        while self.is_running() {
            if let Some(Some(completed)) = ready!(self.running.poll_next_unpin(cx)) {
                return Poll::Ready(completed);
            }
        }
        Poll::Pending
    }

    /// Polls the futures although nothing has woken them, so that their calls can detect a
    /// self-deadlock. [`poll_next`](Self::poll_next) then returns those that have completed.
    ///
    /// Waking them instead would spin, because the set wakes its task after it has polled them all.
    pub(super) fn poll_unwoken(&mut self) {
        for node in &mut self.running {
            let (Some(future), Some(waker)) = (&mut node.future, &node.waker) else {
                continue;
            };

            let polled = future.poll_unpin(&mut Context::from_waker(waker));
            if let Poll::Ready(result) = polled {
                *future = std::future::ready(result).boxed();
                waker.wake_by_ref();
            }
        }
    }

    /// Lets a shutdown proceed without the node at `index`.
    pub(super) fn release(&mut self, index: usize) {
        self.standby[index] = None;
    }

    /// Cancels the futures of the nodes that have ended, and passes each one's index and stage to
    /// `cancelled`.
    pub(super) fn cancel_ended(
        &mut self,
        has_ended: impl Fn(usize) -> bool,
        cancelled: impl Fn(usize, Stage),
    ) {
        for node in self.running.iter_mut().filter(|node| has_ended(node.index)) {
            if node.future.take().is_some() {
                cancelled(node.index, node.stage);
            }
        }

        for index in (0..self.standby.len()).filter(|index| has_ended(*index)) {
            self.release(index);
        }
    }

    /// Returns the unfinished futures, each with its node's index.
    pub(super) fn into_unfinished(self) -> impl Iterator<Item = (usize, Stage, UserFuture)> {
        self.running
            .into_iter()
            .filter_map(|node| Some((node.index, node.stage, node.future?)))
    }
}

/// Lets a node's steps continue as a straggler.
pub(super) fn detach(
    steps: UserFuture,
    node: &Node,
    deadline: Deadline,
    decided_at: Option<Instant>,
) {
    // A straggler must not keep the node connected.
    let reporter = node.without_guard();
    let detached_at = Instant::now();
    node.stragglers()
        .push(steps.map(drop), deadline, decided_at, move |status| {
            reporter.info().fail(detached_at, status);
        });
}

impl Future for NodeFuture {
    /// `None` if the future was cancelled.
    type Output = Option<(usize, Stage, Result<AnyReply, Status>)>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.waker.get_or_insert_with(|| cx.waker().clone());
        let Some(future) = &mut self.future else {
            return Poll::Ready(None);
        };
        let result = ready!(future.poll_unpin(cx));
        Poll::Ready(Some((self.index, self.stage, result)))
    }
}
