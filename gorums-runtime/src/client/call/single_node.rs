//! Calls to one node.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::future::{self, BoxFuture, Either, Ready};
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt};
use tonic::Status;

use super::not_a_future::not_a_future;
use super::stub::NodeCaller;
use super::stuck::DetachedWatch;
use super::task::{CallTask, TaskError};
use crate::client::fan_out::{
    AnySlot, CallKind, CallScope, CancelReason, FanOut, NodeResponse, Recipients, Slot, Target,
};
use crate::client::nested::ParentCancelled;
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::client::options::{CallOptions, option_methods};
use crate::rpc::{AnyMessage, CallOutcome, DynMessage, Method, MethodDescriptor, stuck};
use crate::util::{Mutex, debug_fields, poll_eagerly};

/// A call to one node that has not started. Configure it, then await it.
///
/// The call starts when it is first polled and completes with the node's reply. It fails with a
/// [`NodeError`] if the node fails or is removed, the deadline passes or the manager closes. A call
/// borrows nothing, so it can be spawned, stored, raced and joined.
///
/// # Panics
///
/// Panics if a call with a timeout is polled outside a tokio runtime.
///
/// # Cancel safety
///
/// Dropping an unfinished call cancels it. The server may already have handled the request.
#[must_use = "a call does nothing until it is awaited"]
pub struct NodeCall<M: Method> {
    setup: NodeSetup,
    request: M::Request,
}

/// The arguments that do not depend on the method's types.
struct NodeSetup {
    method: &'static MethodDescriptor,
    node: Node,
    /// Replaces the request for a client-streaming method. The mutex only makes the call `Sync`.
    stream: Option<RequestStream>,
    options: CallOptions,
}

type RequestStream = Mutex<BoxStream<'static, AnyMessage>>;

impl<M: Method> NodeCall<M> {
    /// Creates a call to the node of `caller`. Used by generated code.
    #[doc(hidden)]
    pub fn new(caller: &NodeCaller, request: M::Request) -> Self {
        let setup = NodeSetup::new(&M::DESCRIPTOR, caller);
        Self { setup, request }
    }

    /// Creates a client-streaming call. Used by generated code.
    ///
    /// The call uses plain gRPC on a separate connection, so that it does not delay other calls.
    /// Interceptors see an empty request.
    #[doc(hidden)]
    pub fn upload(
        caller: &NodeCaller,
        requests: impl Stream<Item = M::Request> + Send + 'static,
    ) -> Self {
        let mut call = Self::new(caller, M::Request::default());
        call.setup.stream = Some(Mutex::new(requests.map(AnyMessage::new).boxed()));
        call
    }

    option_methods!(method setup.options);

    /// Starts the call in a background task and returns a handle to its reply.
    ///
    /// Over node streams, the node receives calls in the order in which they were started. One
    /// can fail while a later one arrives, so a follower must check the index of each pipelined log
    /// entry. These commands need no such check, because none depends on another:
    ///
    /// ```no_run
    /// # mod log { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/guide/example/generated/log.rs")); }
    /// # async fn example(leader: log::log_gorums::LogNode) -> Result<(), gorums_runtime::errors::NodeError> {
    /// use log::Command;
    ///
    /// let mut proposed = Vec::new();
    /// for key in ["a", "b", "c"] {
    ///     let command = Command { text: format!("delete {key}") };
    ///     proposed.push(leader.propose(command).start());
    /// }
    /// for position in proposed {
    ///     println!("{}", position.await?.index);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn start(mut self) -> NodeCallHandle<M> {
        let for_task = self.setup.node.for_task();
        let node = std::mem::replace(&mut self.setup.node, for_task);
        let runtime = node.tasks().runtime();
        let task = if self.setup.stream.is_some() {
            CallTask::start_with_uploads(self.run(None), runtime)
        } else {
            CallTask::start(self.run(Some(DetachedWatch::new())), runtime)
        };
        NodeCallHandle { node, task }
    }

    /// Starts the call without a task and returns a future for its reply.
    ///
    /// Calls are ordered as with [`start`](Self::start), and cost less when many are in flight.
    /// However, the call makes progress only while the future is polled. This applies to its
    /// deadline and interceptors and, over plain gRPC or while admission control delays the call,
    /// to sending the request.
    ///
    /// ```no_run
    /// # mod log { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/guide/example/generated/log.rs")); }
    /// # async fn example(
    /// #     leader: log::log_gorums::LogNode,
    /// #     commands: Vec<log::Command>,
    /// # ) -> Result<(), gorums_runtime::errors::NodeError> {
    /// use futures::stream::{FuturesOrdered, TryStreamExt};
    ///
    /// let proposed = commands.into_iter().map(|command| leader.propose(command).send());
    /// let positions: Vec<_> = proposed.collect::<FuturesOrdered<_>>().try_collect().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn send(self) -> NodeCallFuture<M> {
        let runtime = self.setup.node.tasks().runtime().clone();

        let mut call = self.into_future();
        match poll_eagerly(&mut call, &runtime) {
            Poll::Ready(outcome) => NodeCallFuture(Either::Right(future::ready(outcome))),
            Poll::Pending => call,
        }
    }

    fn run(self, mut watch: Option<DetachedWatch>) -> impl Future<Output = Outcome<M>> {
        let mut stage = Stage::Ready(Some(self.setup));
        let mut request = Some(self.request);

        poll_fn(move |cx| {
            if let Some(unsent) = &mut request {
                ready!(stage.poll_start(unsent, cx));
                request = None;
            }

            let mut slot = Slot::for_messages();
            ready!(stage.poll_reply(&mut slot, watch.as_mut(), cx))?;
            Poll::Ready(Ok(slot.take()))
        })
    }
}

impl NodeSetup {
    fn new(method: &'static MethodDescriptor, caller: &NodeCaller) -> Self {
        Self {
            method,
            node: caller.as_node().clone(),
            stream: None,
            options: caller.options().clone(),
        }
    }
}

#[expect(
    clippy::large_enum_variant,
    reason = "boxing the running state would add an allocation to every call"
)]
enum Stage {
    /// Holds `None` while the call is starting and after it has ended.
    Ready(Option<NodeSetup>),
    /// Admission control has queued the call.
    Waiting(Box<(NodeSetup, CallScope)>),
    Running(FanOut),
    Failing(BoxFuture<'static, NodeError>),
}

impl Stage {
    /// Runs the interceptors, waits for admission, and sends the request.
    fn poll_start(&mut self, request: &mut dyn DynMessage, cx: &mut Context<'_>) -> Poll<()> {
        if let Self::Ready(setup) = self
            && let Some(mut setup) = setup.take()
        {
            setup.node = setup.node.prepare_call(setup.method, &mut setup.options);
            let kind = CallKind::Node(&setup.node);
            let mut scope = CallScope::new(setup.method, kind, &setup.options);
            let _span = scope.enter();

            match scope.admit(setup.method, kind, request, &mut setup.options) {
                Ok(()) if scope.is_waiting() => *self = Self::Waiting(Box::new((setup, scope))),
                Ok(()) => self.send(setup, scope, request),
                Err(rejection) => *self = Self::fail(&setup.node, rejection.error(&setup.node)),
            }
        }

        if let Self::Waiting(waiting) = self {
            let (NodeSetup { node, .. }, scope) = &mut **waiting;
            if let Err(rejection) = ready!(scope.poll_admitted(CallKind::Node(node), cx)) {
                *self = Self::fail(node, rejection.error(node));
            } else if let Self::Waiting(waiting) = std::mem::replace(self, Self::Ready(None)) {
                let (setup, scope) = *waiting;
                let _span = scope.enter();
                self.send(setup, scope, request);
            }
        }
        Poll::Ready(())
    }

    fn send(&mut self, mut setup: NodeSetup, scope: CallScope, request: &dyn DynMessage) {
        setup.options.thrifty = None;
        let target = Target::Node(setup.node);
        let mut fan_out = FanOut::new(setup.method, target, &setup.options, scope);

        match setup.stream {
            Some(requests) => fan_out.upload(requests.into_inner()),
            None => {
                fan_out.contact(request, None, Recipients::All);
            }
        }
        *self = Self::Running(fan_out);
    }

    #[cold]
    fn fail(node: &Node, error: NodeError) -> Self {
        let is_step = node.steps().is_some();
        Self::Failing(Box::pin(async move {
            // A call can fail at once, so a step of `each` that retries it would otherwise block
            // its own deadline.
            if is_step {
                tokio::task::yield_now().await;
            }
            error
        }))
    }

    /// Polls a started call until its reply is in `slot`.
    fn poll_reply(
        &mut self,
        slot: &mut dyn AnySlot,
        watch: Option<&mut DetachedWatch>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), NodeError>> {
        if let Self::Running(fan_out) = self {
            let outcome = ready!(poll_outcome(fan_out, slot, watch, cx));
            let node = &fan_out.nodes()[0];
            if let Some(steps) = node.steps() {
                for server in fan_out.servers() {
                    steps.record_answer(server);
                }
            }

            let Err(error) = outcome else {
                *self = Self::Ready(None);
                return Poll::Ready(Ok(()));
            };
            *self = Self::fail(node, error);
        }

        let Self::Failing(error) = self else {
            panic!("a call was polled after it ended");
        };
        error.poll_unpin(cx).map(Err)
    }
}

/// Polls for the only node's response, and ends the call with it.
fn poll_outcome(
    fan_out: &mut FanOut,
    slot: &mut dyn AnySlot,
    watch: Option<&mut DetachedWatch>,
    cx: &mut Context<'_>,
) -> Poll<Result<(), NodeError>> {
    let _span = fan_out.scope.enter();
    let outcome = match fan_out.poll_response(slot, cx) {
        Poll::Ready(Some((_, NodeResponse::Reply))) => Some(Ok(())),
        Poll::Ready(Some((_, NodeResponse::Failed(error)))) => Some(Err(error)),
        Poll::Ready(Some((_, NodeResponse::EndOfStream)) | None) => None,
        Poll::Pending => {
            let error = if let Some(watch) = watch
                && watch.poll_stuck(fan_out, cx).is_ready()
            {
                fan_out.cancel_single(CancelReason::Status(&stuck()))
            } else if fan_out.poll_deadline(cx).is_ready() {
                fan_out.cancel_single(CancelReason::Deadline)
            } else {
                ready!(fan_out.scope.poll_parent_cancelled(cx));
                fan_out.cancel_single(CancelReason::Status(&ParentCancelled::status()))
            };
            error.map(Err)
        }
    };

    let outcome = outcome.unwrap_or_else(|| {
        let status = Status::internal("the node sent no reply");
        Err(fan_out.nodes()[0].info().error(status))
    });

    let end = match &outcome {
        Ok(()) => CallOutcome::Answered,
        Err(error) => error.into(),
    };
    fan_out.scope.end(end);
    Poll::Ready(outcome)
}

impl<M: Method> IntoFuture for NodeCall<M> {
    type Output = Result<M::Reply, NodeError>;
    type IntoFuture = NodeCallFuture<M>;

    fn into_future(self) -> Self::IntoFuture {
        NodeCallFuture(Either::Left(self.run(None).boxed()))
    }
}

not_a_future!(Started for NodeCall<M>, M: Method);

debug_fields!([M: Method] NodeCall<M>, |call| {
    method: M::DESCRIPTOR.full_name(),
    node: call.setup.node.id(),
    options: call.setup.options,
});

/// The future of a [`NodeCall`]'s reply.
#[must_use = "a call does nothing until it is awaited"]
pub struct NodeCallFuture<M: Method>(Either<BoxFuture<'static, Outcome<M>>, Ready<Outcome<M>>>);

type Outcome<M> = Result<<M as Method>::Reply, NodeError>;

impl<M: Method> Future for NodeCallFuture<M> {
    type Output = Result<M::Reply, NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll_unpin(cx)
    }
}

debug_fields!([M: Method] NodeCallFuture<M>, |_| (M::DESCRIPTOR.full_name()));

/// A handle to a started call to one node. Await it to get the reply.
///
/// The call runs on the runtime on which its manager was created, whether or not the handle is
/// polled.
///
/// # Panics
///
/// Panics if it is polled after it has completed.
///
/// # Cancel safety
///
/// Awaiting `&mut handle` is cancel safe. Dropping the handle cancels an unfinished call; use
/// [`detach`](Self::detach) to keep it running.
#[must_use = "dropping the handle of a call cancels it; use `detach` to keep it running"]
pub struct NodeCallHandle<M: Method> {
    node: Node,
    task: CallTask<Result<M::Reply, NodeError>>,
}

impl<M: Method> NodeCallHandle<M> {
    /// Returns whether the call has finished.
    pub fn is_done(&self) -> bool {
        self.task.is_done()
    }

    /// Lets the call continue in the background and discards its reply.
    ///
    /// If its request waits for capacity at a [stuck](crate::Multicast) node, the call fails, and
    /// appears in [`node_errors`](crate::Manager::node_errors).
    ///
    /// Give an upload a timeout. Otherwise, a hung handler keeps the call and its connection alive
    /// forever.
    pub fn detach(mut self) {
        self.task.detach();
    }
}

impl<M: Method> Future for NodeCallHandle<M> {
    type Output = Result<M::Reply, NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let status = match ready!(self.task.poll(cx)) {
            Ok(outcome) => return Poll::Ready(outcome),
            Err(TaskError::Panicked(_)) => Status::internal("the call panicked"),
            Err(TaskError::RuntimeShutDown) => self.node.info().ended(),
        };
        Poll::Ready(Err(self.node.info().error(status)))
    }
}

impl<M: Method> Drop for NodeCallHandle<M> {
    fn drop(&mut self) {
        self.task.cancel();
    }
}

debug_fields!([M: Method] NodeCallHandle<M>, |handle| {
    method: M::DESCRIPTOR.full_name(),
    node: handle.node.id(),
});
