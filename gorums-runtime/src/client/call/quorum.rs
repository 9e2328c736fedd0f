//! The builder of a quorum call, and the handle to a started one.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use super::error::{QuorumCallError, QuorumCallErrorKind, Undecided};
use super::not_a_future::not_a_future;
use super::quorum_future::{FutureState, QuorumCallFuture, WithNodeIdsFuture};
use super::rest::Rest;
use super::stub::{CallArgs, Caller};
use super::task::{CallTask, TaskError};
use crate::client::decide::{AllowsGrace, Decide, Decided};
use crate::client::nested::Waiter;
use crate::client::options::option_methods;
use crate::rpc::{MethodDescriptor, NodeId};
use crate::util::debug_fields;

/// A quorum call that has not started. Configure it, then await it.
///
/// The call starts when it is first polled. It sends the request to every node of the
/// configuration, passes each reply to the quorum function, and completes as soon as that function
/// returns a result. It fails with a [`QuorumCallError`] if the remaining nodes cannot decide it,
/// the function [gives up](crate::Progress::give_up), the deadline passes or the manager closes.
///
/// Once the call is decided, its pending requests continue in the background, so that a lagging
/// replica still applies a write. These requests are called stragglers. Their replies are
/// discarded, they keep the call's deadline, and
/// [`ManagerBuilder::straggler_limit`](crate::ManagerBuilder::straggler_limit) bounds their number.
/// Use [`cancel_rest`](Self::cancel_rest) to cancel them instead. A reply stream may
/// [end earlier](crate::AggregateCall::until_first_reply).
///
/// Pending requests also become stragglers if a built-in ending fails early, unless the nodes
/// stream their replies. Any other failure cancels the pending requests.
///
/// A retry loop must not send such requests faster than the nodes handle them. So a call that fails
/// early after an `Unavailable`, and after several other such calls, waits up to a second for the
/// nodes that have a backlog of stragglers. It skips a node that was silent during such a wait, until
/// that node answers again.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # use std::time::Duration;
/// # use register::ReadRequest;
/// # use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
/// use gorums_runtime::errors::QuorumCallErrorKind;
///
/// # async fn example(register: RegisterConfiguration<impl RegisterQuorumSpec>) {
/// let call = register.read(ReadRequest {}).with_timeout(Duration::from_millis(50));
/// match call.with_node_ids().await {
///     Ok(decided) => println!("{:?}, after replies from {:?}", decided.value, decided.node_ids),
///     Err(error) if error.kind() == QuorumCallErrorKind::DeadlineExceeded => println!("late: {error}"),
///     Err(error) => println!("{} replies, and {:?}", error.replies(), error.errors()),
/// }
/// # }
/// ```
///
/// A call borrows nothing, so it can be spawned, stored, raced and joined. A slow node does not
/// delay the other nodes. On a node stream, however, a request waits behind the bytes and ordered
/// handlers of earlier requests to the same node.
///
/// # Panics
///
/// Panics if a call is polled outside a tokio runtime and needs a timer, as for a timeout or
/// [`done_waiting`](crate::Progress::done_waiting).
///
/// # Cancel safety
///
/// Dropping an undecided call cancels it on every node. Some nodes may already have handled the
/// request. Dropping a call in its [grace period](Self::grace) ends only that period.
#[must_use = "a call does nothing until it is awaited"]
pub struct QuorumCall<M: Decide<Q>, Q> {
    pub(crate) args: CallArgs<M::Request>,
    pub(crate) spec: Arc<Q>,
}

impl<M: Decide<Q>, Q> QuorumCall<M, Q> {
    /// Creates a call to every node of `caller`. Used by generated code.
    #[doc(hidden)]
    pub fn new(caller: &Caller<Q>, request: M::Request) -> Self {
        Self {
            args: CallArgs::new(caller, request),
            spec: caller.shared_spec(),
        }
    }

    /// Creates a call with a separate request for each node. Used by generated code.
    ///
    /// If `per_node` returns `None`, the node is skipped and counts as neither a reply nor an
    /// error.
    #[doc(hidden)]
    pub fn per_node(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self {
            args: CallArgs::new(caller, request).per_node(per_node),
            spec: caller.shared_spec(),
        }
    }

    option_methods!(decided args.setup.options);
    option_methods!(grace [M::Reply: AllowsGrace<M::Output>] args.setup.options);

    /// Also returns the nodes whose replies the quorum function saw.
    pub fn with_node_ids(self) -> WithNodeIds<M, Q> {
        WithNodeIds(self)
    }

    /// Runs the call, and returns its result together with a stream of the remaining responses.
    ///
    /// Use the [`Rest`] for hinted handoff, or for read repair, which must also cover the stale
    /// nodes of the quorum. The call starts only when it is polled, so spawned calls lose their
    /// order; use [`start_with_rest`](Self::start_with_rest) for those.
    ///
    /// To cancel the other requests only for some results, such as a typed failure, add
    /// [`cancel_rest`](Self::cancel_rest) too. Then drop the `Rest` to cancel them, or drain it to
    /// let them finish.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::{AggregateCall, Method};
    /// # async fn example<M: Method>(write: AggregateCall<M>) -> Result<(), QuorumCallError> {
    /// use futures::StreamExt;
    ///
    /// let write = write.with_timeout(Duration::from_secs(1)).majority();
    /// let (replies, mut rest) = write.with_rest().await?;
    /// tokio::spawn(async move {
    ///     while let Some((node, response)) = rest.next().await {
    ///         if let Err(error) = response {
    ///             println!("node {node} may have missed the write: {error}");
    ///         }
    ///     }
    /// });
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails in the same cases as awaiting the call.
    pub async fn with_rest(self) -> Result<(M::Output, Rest<M::Reply>), QuorumCallError> {
        let decided = FutureState::run_with_rest(self, Waiter::new).await?;
        Ok(decided.value)
    }
}

impl<M: Decide<Q>, Q: Send + Sync + 'static> QuorumCall<M, Q> {
    /// Starts the call immediately and returns a handle to its result.
    ///
    /// Calls are sent in the order in which they are started. The quorum function may run before
    /// this method returns, so do not start a call under a lock that its function takes.
    pub fn start(mut self) -> QuorumCallHandle<M::Output> {
        let nodes = self.args.setup.configuration.move_to_task();
        let call = self.with_node_ids().into_future();
        let task = CallTask::start(call, nodes.tasks().runtime());
        QuorumCallHandle::new(M::DESCRIPTOR, task.replacing(nodes))
    }

    /// Like [`start`](Self::start), but the handle yields the result together with the remaining
    /// responses, as [`with_rest`](Self::with_rest) does.
    ///
    /// Use it to pipeline calls whose stragglers matter, such as a leader's appends. Only node
    /// streams keep their [order](crate::guide::guarantees). Dropping the handle of a decided call
    /// drops its [`Rest`].
    ///
    /// A request can fail while a later one arrives, so the followers below must check each entry's
    /// index. They must refuse with an error, because `majority()` counts every reply.
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::{AggregateCall, Method};
    /// # async fn example<M: Method>(appends: Vec<AggregateCall<M>>) -> Result<(), QuorumCallError> {
    /// use futures::StreamExt;
    ///
    /// let calls = appends.into_iter().map(|append| append.majority().start_with_rest());
    /// let started: Vec<_> = calls.collect();
    ///
    /// for call in started {
    ///     let (_, rest) = call.await?;
    ///     tokio::spawn(rest.for_each(async |(node, response)| {
    ///         if let Err(error) = response {
    ///             println!("node {node} may have missed an entry: {error}");
    ///         }
    ///     }));
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn start_with_rest(mut self) -> QuorumCallHandle<(M::Output, Rest<M::Reply>)> {
        let nodes = self.args.setup.configuration.move_to_task();

        // The call is decided in its own task, which cannot tell whether a handler has made it.
        let waiter = Waiter::new();
        let call = FutureState::run_with_rest(self, || waiter);
        let task = CallTask::start(call, nodes.tasks().runtime());
        QuorumCallHandle::new(M::DESCRIPTOR, task.replacing(nodes))
    }
}

impl<M: Decide<Q>, Q: Send + Sync + 'static> IntoFuture for QuorumCall<M, Q> {
    type Output = Result<M::Output, QuorumCallError>;
    type IntoFuture = QuorumCallFuture<M, Q>;

    fn into_future(self) -> Self::IntoFuture {
        QuorumCallFuture(FutureState::new(self))
    }
}

not_a_future!(Started for QuorumCall<M, Q>, M: Decide<Q>, Q);

debug_fields!([M: Decide<Q>, Q] QuorumCall<M, Q>, |call| {
    method: M::DESCRIPTOR.full_name(),
    configuration: call.args.setup.configuration.id(),
    options: call.args.setup.options,
});

/// A quorum call that also returns the nodes that replied. Created by
/// [`QuorumCall::with_node_ids`].
#[must_use = "a call does nothing until it is awaited"]
pub struct WithNodeIds<M: Decide<Q>, Q>(QuorumCall<M, Q>);

debug_fields!([M: Decide<Q>, Q] WithNodeIds<M, Q>, |call| (call.0));

impl<M: Decide<Q>, Q: Send + Sync + 'static> IntoFuture for WithNodeIds<M, Q> {
    type Output = Result<Decided<M::Output>, QuorumCallError>;
    type IntoFuture = WithNodeIdsFuture<M, Q>;

    fn into_future(self) -> Self::IntoFuture {
        WithNodeIdsFuture(FutureState::new(self.0))
    }
}

not_a_future!(Started for WithNodeIds<M, Q>, M: Decide<Q>, Q);

/// A handle to a started quorum call. Await it to get the result.
///
/// The call runs on the runtime on which its manager was created, whether or not the handle is
/// polled.
///
/// # Cancel safety
///
/// Awaiting `&mut handle` is cancel safe. Dropping the handle of an undecided call cancels the call
/// on every node; use [`detach`](Self::detach) to keep it running.
#[must_use = "dropping the handle of a call cancels it; use `detach` to keep it running"]
pub struct QuorumCallHandle<T> {
    method: MethodDescriptor,
    task: CallTask<Outcome<T>>,
}

type Outcome<T> = Result<Decided<T>, QuorumCallError>;

impl<T: Send + 'static> QuorumCallHandle<T> {
    pub(super) fn new(method: MethodDescriptor, task: CallTask<Outcome<T>>) -> Self {
        Self { method, task }
    }

    /// Returns whether the call has finished.
    pub fn is_done(&self) -> bool {
        self.task.is_done()
    }

    /// Lets the call continue in the background and discards its result.
    ///
    /// If its nodes stream their replies, give the call a timeout. Otherwise, a hung handler keeps
    /// the call and its connections alive forever.
    pub fn detach(mut self) {
        self.task.detach();
    }

    /// Also returns the nodes whose replies the quorum function saw.
    pub fn with_node_ids(self) -> impl Future<Output = Outcome<T>> + Send {
        let mut handle = self;
        std::future::poll_fn(move |cx| handle.poll_outcome(cx))
    }

    fn poll_outcome(&mut self, cx: &mut Context<'_>) -> Poll<Outcome<T>> {
        let cause: Undecided = match ready!(self.task.poll(cx)) {
            Ok(outcome) => return Poll::Ready(outcome),
            Err(TaskError::Panicked(panicked)) => panicked.into(),
            Err(TaskError::RuntimeShutDown) => QuorumCallErrorKind::Closed.into(),
        };

        let method = self.method.full_name();
        Poll::Ready(Err(QuorumCallError::new(method, cause, 0, Vec::new())))
    }
}

impl<T: Send + 'static> Future for QuorumCallHandle<T> {
    type Output = Result<T, QuorumCallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.poll_outcome(cx)
            .map(|outcome| outcome.map(|decided| decided.value))
    }
}

impl<T> Drop for QuorumCallHandle<T> {
    fn drop(&mut self) {
        self.task.cancel();
    }
}

debug_fields!([T] QuorumCallHandle<T>, |handle| {
    method: handle.method.full_name(),
});
