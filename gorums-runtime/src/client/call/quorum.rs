//! The builder of a quorum call, and the handle to a started one.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;

use super::decide::{Decide, Decided};
use super::error::{QuorumCallError, QuorumCallErrorKind, Undecided};
use super::not_a_future::no_future;
use super::quorum_future::{FutureState, QuorumCallFuture, WithNodeIdsFuture};
use super::stub::{Caller, Unsent};
use super::task::CallTask;
use crate::client::options::option_methods;
use crate::rpc::{MethodDescriptor, NodeId};
use crate::util::debug_fields;

/// A quorum call that has not started: set it up, then await it.
///
/// The call starts when it is first polled. It sends the request to every node of the configuration, hands each
/// reply to the quorum function, and ends with the function's result as soon as it decides. Otherwise it ends with
/// a [`QuorumCallError`] when every node has answered, failed or been skipped, when its deadline passes, or when
/// the manager closes.
///
/// Once the call is decided, the nodes that have not answered yet go on with it, so that a replica that lags still
/// applies a write. Their replies are discarded, the call's deadline applies to them, and their number is bounded by
/// [`ManagerBuilder::straggler_limit`](crate::ManagerBuilder::straggler_limit). See
/// [`cancel_rest`](Self::cancel_rest) for the alternative.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
/// # use std::time::Duration;
/// # use register::ReadRequest;
/// # use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
/// use gorums_runtime::errors::QuorumCallErrorKind;
///
/// # async fn example(register: RegisterConfiguration<impl RegisterQuorumSpec>) {
/// let call = register.read(ReadRequest {}).with_timeout(Duration::from_millis(50));
/// match call.with_node_ids().await {
///     Ok(decided) => println!("{:?} from the nodes {:?}", decided.value, decided.node_ids),
///     Err(error) if error.kind() == QuorumCallErrorKind::DeadlineExceeded => println!("late: {error}"),
///     Err(error) => println!("{} replies, and {:?}", error.replies(), error.errors()),
/// }
/// # }
/// ```
///
/// A call owns what it needs: it can be spawned, stored, raced and joined. Calls of one configuration do not wait
/// for each other, and a slow node does not delay the others.
///
/// # Panics
///
/// When a call with a timeout is polled outside of a tokio runtime.
///
/// # Cancel safety
///
/// Dropping a call before it is decided withdraws it from every node: the servers see the cancellation. Nodes that
/// have handled the request by then have handled it.
#[must_use = "a call does nothing until it is awaited"]
pub struct QuorumCall<M: Decide<Q>, Q> {
    pub(crate) unsent: Unsent<M::Request>,
    pub(crate) spec: Arc<Q>,
}

impl<M: Decide<Q>, Q> QuorumCall<M, Q> {
    /// A call of `request` on every node of `caller`, decided by its spec. For generated code.
    pub fn new(caller: &Caller<Q>, request: M::Request) -> Self {
        Self {
            unsent: Unsent::new(caller, request),
            spec: caller.shared_spec(),
        }
    }

    /// A call that sends each node what `per_node` makes of `request` for it. A node for which it makes none is
    /// skipped: nothing is sent to it, and it counts neither as a reply nor as an error. For generated code.
    pub fn per_node(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self {
            unsent: Unsent::new(caller, request).per_node(per_node),
            spec: caller.shared_spec(),
        }
    }

    option_methods!(decided unsent.options);

    /// Also returns the nodes whose replies the quorum function saw.
    pub fn with_node_ids(self) -> WithNodeIds<M, Q> {
        WithNodeIds(self)
    }
}

impl<M: Decide<Q>, Q: Send + Sync + 'static> QuorumCall<M, Q> {
    /// Starts the call now instead of at its first poll. The request has been sent when this returns.
    ///
    /// Calls that are started one after the other are sent in that order.
    pub fn start(self) -> QuorumCallHandle<M::Output> {
        let runtime = self.unsent.configuration.tasks().runtime().clone();
        let call = self.with_node_ids().into_future().boxed();
        QuorumCallHandle {
            method: M::DESCRIPTOR,
            task: CallTask::start(call, &runtime),
        }
    }
}

impl<M: Decide<Q>, Q: Send + Sync + 'static> IntoFuture for QuorumCall<M, Q> {
    type Output = Result<M::Output, QuorumCallError>;
    type IntoFuture = QuorumCallFuture<M, Q>;

    fn into_future(self) -> Self::IntoFuture {
        QuorumCallFuture(FutureState::Ready(Some(self)))
    }
}

no_future!(QuorumCall<M, Q>, M: Decide<Q>, Q);

debug_fields!([M: Decide<Q>, Q] QuorumCall<M, Q>, |it| {
    method: M::DESCRIPTOR.full_name(),
    configuration: it.unsent.configuration.id(),
    options: it.unsent.options,
});

/// A quorum call that also returns the ids of the nodes that its result came from. [`QuorumCall::with_node_ids`]
/// creates it.
#[must_use = "a call does nothing until it is awaited"]
pub struct WithNodeIds<M: Decide<Q>, Q>(QuorumCall<M, Q>);

debug_fields!([M: Decide<Q>, Q] WithNodeIds<M, Q>, |it| (it.0));

impl<M: Decide<Q>, Q: Send + Sync + 'static> IntoFuture for WithNodeIds<M, Q> {
    type Output = Result<Decided<M::Output>, QuorumCallError>;
    type IntoFuture = WithNodeIdsFuture<M, Q>;

    fn into_future(self) -> Self::IntoFuture {
        WithNodeIdsFuture(FutureState::Ready(Some(self.0)))
    }
}

no_future!(WithNodeIds<M, Q>, M: Decide<Q>, Q);

/// The handle of a quorum call that has been sent, and a future of its result.
///
/// The call runs on the runtime on which its manager was created, whether or not the handle is polled.
///
/// # Cancel safety
///
/// The handle may be polled, left and polled again. Dropping it before the call is decided withdraws the call from
/// every node, unless [`detach`](Self::detach) is used.
#[must_use = "dropping the handle of a call withdraws it; `detach` lets it go on"]
pub struct QuorumCallHandle<T> {
    method: MethodDescriptor,
    task: CallTask<Outcome<T>>,
}

type Outcome<T> = Result<Decided<T>, QuorumCallError>;

impl<T: Send + 'static> QuorumCallHandle<T> {
    /// Whether the call has ended, so that the handle is ready.
    pub fn is_done(&self) -> bool {
        self.task.is_done()
    }

    /// Lets the call go on in the background and discards its result. The call keeps its nodes connected until it ends,
    /// so give it a timeout: otherwise nodes that never answer make it last for ever.
    pub fn detach(mut self) {
        self.task.detach();
    }

    /// Also returns the nodes whose replies the quorum function saw.
    pub fn with_node_ids(self) -> impl Future<Output = Outcome<T>> + Send {
        let mut handle = self;
        std::future::poll_fn(move |cx| handle.poll_outcome(cx))
    }

    fn poll_outcome(&mut self, cx: &mut Context<'_>) -> Poll<Outcome<T>> {
        let outcome = ready!(self.task.poll(cx));
        Poll::Ready(outcome.unwrap_or_else(|panicked| {
            // Without a panic, the manager's runtime has ended.
            let cause = panicked.map_or(QuorumCallErrorKind::Closed.into(), Undecided::from);
            let method = self.method.full_name();
            Err(QuorumCallError::new(method, cause, 0, Vec::new()))
        }))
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
        self.task.withdraw();
    }
}

debug_fields!([T] QuorumCallHandle<T>, |it| {
    method: it.method.full_name(),
});
