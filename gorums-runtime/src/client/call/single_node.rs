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
use super::task::CallTask;
use crate::client::fan_out::{
    AnySlot, CallKind, CallScope, FanOut, NodeResponse, Recipients, Slot, Target,
};
use crate::client::nested::ParentCancelled;
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::client::options::{CallOptions, option_methods};
use crate::rpc::{AnyMessage, CallOutcome, DynMessage, Method, MethodDescriptor};
use crate::util::{Mutex, Panicked, debug_fields};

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
    node: Node,
    request: M::Request,
    /// Replaces `request` for a client-streaming method. The mutex only makes the call `Sync`.
    stream: Option<RequestStream>,
    options: CallOptions,
}

type RequestStream = Mutex<BoxStream<'static, AnyMessage>>;

impl<M: Method> NodeCall<M> {
    /// Creates a call to the node of `caller`. Used by generated code.
    #[doc(hidden)]
    pub fn new(caller: &NodeCaller, request: M::Request) -> Self {
        Self {
            node: caller.as_node().clone(),
            request,
            stream: None,
            options: caller.options().clone(),
        }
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
        Self {
            stream: Some(Mutex::new(requests.map(AnyMessage::new).boxed())),
            ..Self::new(caller, M::Request::default())
        }
    }

    option_methods!(method options);

    /// Starts the call in a background task and returns a handle to its reply.
    ///
    /// Over node streams, the node receives calls in the order in which they were started. For
    /// example, a leader can pipeline log entries to a follower:
    ///
    /// ```no_run
    /// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
    /// # async fn example(replica: register::register_gorums::RegisterNode) -> Result<(), gorums_runtime::errors::NodeError> {
    /// use register::State;
    ///
    /// let mut written = Vec::new();
    /// for timestamp in 1..=3 {
    ///     let state = State { value: "hello".into(), timestamp };
    ///     written.push(replica.write_no_qc(state).start());
    /// }
    /// for written in written {
    ///     println!("{}", written.await?.new);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn start(self) -> NodeCallHandle<M> {
        let node = self.node.clone();
        let task = CallTask::start(self.run(), node.tasks().runtime());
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
    /// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
    /// # async fn example(
    /// #     replica: register::register_gorums::RegisterNode,
    /// #     states: Vec<register::State>,
    /// # ) -> Result<(), gorums_runtime::errors::NodeError> {
    /// use futures::stream::{FuturesOrdered, TryStreamExt};
    ///
    /// let written = states.into_iter().map(|state| replica.write_no_qc(state).send());
    /// let written: Vec<_> = written.collect::<FuturesOrdered<_>>().try_collect().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn send(self) -> NodeCallFuture<M> {
        let runtime = self.node.tasks().runtime().clone();
        let _runtime = runtime.enter();
        let mut call = self.into_future();
        match (&mut call).now_or_never() {
            Some(outcome) => NodeCallFuture(Either::Right(future::ready(outcome))),
            None => call,
        }
    }

    async fn run(self) -> Outcome<M> {
        let mut fan_out = {
            let mut request = self.request;
            begin(
                &M::DESCRIPTOR,
                self.node,
                self.options,
                &mut request,
                self.stream,
            )
            .await?
        };
        let mut slot = Slot::for_messages();
        finish(&mut fan_out, &mut slot).await?;
        Ok(slot.take())
    }
}

/// Admits a call and sends its request.
async fn begin(
    method: &'static MethodDescriptor,
    node: Node,
    mut options: CallOptions,
    request: &mut dyn DynMessage,
    stream: Option<RequestStream>,
) -> Result<FanOut, NodeError> {
    let node = node.prepare_call(method, &mut options);
    let kind = CallKind::Node(&node);
    let mut scope = CallScope::new(method, kind, &options);
    let mut admitted = {
        let _span = scope.enter();
        scope.admit(method, kind, request, &mut options)
    };
    if scope.is_waiting() {
        admitted = poll_fn(|cx| scope.poll_admitted(kind, cx)).await;
    }
    if let Err(rejection) = admitted {
        return Err(fail(&node, rejection.error(&node)).await);
    }
    let _span = scope.enter();
    options.thrifty = None;
    let mut fan_out = FanOut::new(method, Target::Node(node), &options, scope);
    match stream {
        Some(requests) => fan_out.upload(requests.into_inner()),
        None => drop(fan_out.contact(request, None, Recipients::All)),
    }
    Ok(fan_out)
}

/// Waits until the reply is in `slot`.
async fn finish(fan_out: &mut FanOut, slot: &mut dyn AnySlot) -> Result<(), NodeError> {
    let outcome = poll_fn(|cx| poll_outcome(fan_out, slot, cx)).await;
    let node = &fan_out.nodes()[0];
    if let Some(steps) = node.steps() {
        fan_out.servers().for_each(|it| steps.record_answer(it));
    }
    match outcome {
        Ok(()) => Ok(()),
        Err(error) => Err(fail(node, error).await),
    }
}

/// Returns `error`. A step of `each` yields first: a call can fail at once, so a step that retries
/// it would otherwise block its own deadline.
async fn fail(node: &Node, error: NodeError) -> NodeError {
    if node.steps().is_some() {
        tokio::task::yield_now().await;
    }
    error
}

/// Polls for the only node's response, and ends the call with it.
fn poll_outcome(
    fan_out: &mut FanOut,
    slot: &mut dyn AnySlot,
    cx: &mut Context<'_>,
) -> Poll<Result<(), NodeError>> {
    let _span = fan_out.scope.enter();
    let outcome = match fan_out.poll_response(slot, cx) {
        Poll::Ready(Some((_, NodeResponse::Reply))) => Some(Ok(())),
        Poll::Ready(Some((_, NodeResponse::Failed(error)))) => Some(Err(error)),
        Poll::Ready(Some((_, NodeResponse::EndOfStream)) | None) => None,
        Poll::Pending if fan_out.poll_deadline(cx).is_ready() => {
            fan_out.cancel_single(None).map(Err)
        }
        Poll::Pending => {
            ready!(fan_out.scope.poll_parent_cancelled(cx));
            let status = ParentCancelled::status();
            fan_out.cancel_single(Some(&status)).map(Err)
        }
    };
    let outcome = outcome.unwrap_or_else(|| {
        let status = Status::internal("the node sent no reply");
        Err(fan_out.nodes()[0].info().error(status))
    });
    let end = outcome
        .as_ref()
        .map_or_else(Into::into, |_| CallOutcome::Answered);
    fan_out.scope.end(end);
    Poll::Ready(outcome)
}

impl<M: Method> IntoFuture for NodeCall<M> {
    type Output = Result<M::Reply, NodeError>;
    type IntoFuture = NodeCallFuture<M>;

    fn into_future(self) -> Self::IntoFuture {
        NodeCallFuture(Either::Left(self.run().boxed()))
    }
}

not_a_future!(NodeCall<M>, M: Method);

debug_fields!([M: Method] NodeCall<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    node: it.node.id(),
    options: it.options,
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
    /// Give the call a timeout. Otherwise, an unresponsive node keeps the call and its connection
    /// alive forever.
    pub fn detach(mut self) {
        self.task.detach();
    }
}

impl<M: Method> Future for NodeCallHandle<M> {
    type Output = Result<M::Reply, NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let outcome = ready!(self.task.poll(cx));
        Poll::Ready(outcome.unwrap_or_else(|panicked| {
            let info = self.node.info();
            let status = match panicked {
                Some(Panicked(message)) => {
                    Status::internal(format!("the call panicked: {message}"))
                }
                // The manager's runtime has shut down.
                None => info.ended(),
            };
            Err(info.error(status))
        }))
    }
}

impl<M: Method> Drop for NodeCallHandle<M> {
    fn drop(&mut self) {
        self.task.cancel();
    }
}

debug_fields!([M: Method] NodeCallHandle<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    node: it.node.id(),
});
