//! Calls to one node.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::future::{self, BoxFuture, Either, Ready};
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt};
use tokio::time::Instant;
use tonic::Status;

use super::not_a_future::not_a_future;
use super::stub::NodeCaller;
use super::task::CallTask;
use crate::client::fan_out::{Attempts, CallKind, CallScope, retry_id};
use crate::client::grpc::{EncodedRequest, upload};
use crate::client::nested::{BlockingCall, ParentCancelled};
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::client::options::{CallOptions, option_methods};
use crate::client::stream::{Event, EventBatch, Origin, ReplyChannel, Request};
use crate::rpc::status::never_sent;
use crate::rpc::{AnyMessage, CallOutcome, Envelope, Method, Transport, decode};
use crate::util::{Mutex, Panicked, debug_fields};
use crate::wire::{CallNumber, MessageHeader};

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

    option_methods!(options);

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
        let task = CallTask::start(self.run().boxed(), node.tasks().runtime());
        NodeCallHandle { node, task }
    }

    /// Starts the call without a task and returns a future for its reply.
    ///
    /// Calls are ordered as with [`start`](Self::start), and cost less when many are in flight.
    /// However, the call makes progress only while the future is polled. This applies to its
    /// deadline and interceptors and, over plain gRPC, to sending the request.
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
        let Self {
            mut node,
            mut request,
            mut stream,
            mut options,
        } = self;
        node = node.prepare_call(&M::DESCRIPTOR, &mut options);
        let kind = CallKind::Node(&node);
        let mut scope = CallScope::new(&M::DESCRIPTOR, kind, &options);
        {
            let _span = scope.enter();
            scope
                .admit::<M>(kind, &mut request, &mut options)
                .map_err(|rejection| rejection.error(&node))?;
        }
        let is_upload = stream.is_some();
        let (mut sent, deadline) = (scope.started_at, scope.deadline);
        let mut attempts = options
            .retry_for(&M::DESCRIPTOR)
            .map(|policy| Box::new(Attempts::new(policy)));
        let mut envelope = Envelope::with_timeout::<M>(options.metadata, deadline, sent);
        let mut number = node.stream().call_ids().call();
        let mut outcome = loop {
            let outcome = {
                let is_on_stream = !is_upload && node.transport() == Transport::NodeStream;
                let mut call = pin!(if is_on_stream {
                    Either::Left(exchange_on_stream::<M>(&node, number, &request, &envelope))
                } else {
                    // Boxed, because this future would make every call several times larger.
                    Either::Right(exchange::<M>(&node, stream.take(), &request, &envelope).boxed())
                });
                // `tokio::select!` yields without sending the request if the task's cooperative budget
                // is exhausted, which would let later calls overtake this one.
                poll_fn(|cx| {
                    let _span = scope.enter();
                    if let Poll::Ready(outcome) = call.as_mut().poll(cx) {
                        return Poll::Ready(outcome);
                    }
                    if scope.poll_deadline(cx).is_ready() {
                        return Poll::Ready(Err(if is_on_stream {
                            node.stream().deadline_status(number, sent)
                        } else {
                            node.channels().deadline_status()
                        }));
                    }
                    scope
                        .poll_parent_cancelled(cx)
                        .map(|()| Err(ParentCancelled::status()))
                })
                .await
            };
            let outcome = {
                let _span = scope.enter();
                if is_upload {
                    // The duration of an upload is not a latency sample.
                    outcome.map_err(|status| node.info().fail(sent, status))
                } else {
                    node.observe(sent, outcome)
                }
            };
            let (Some(attempts), Err(status)) = (&mut attempts, &outcome) else {
                break outcome;
            };
            if let Err(status) = back_off(attempts, &node, status, &mut scope).await {
                break Err(attempts.final_status(status));
            }
            (sent, number) = (Instant::now(), retry_id(&node, number));
            envelope.refresh_timeout();
        };
        let _span = scope.enter();
        if outcome.is_ok() {
            scope.record_reply(node.id());
        }
        let result = outcome.as_mut().map_err(|status| &*status);
        if let Err(rejection) = scope.observer.node(node.id(), result) {
            outcome = Err(rejection);
        }
        let outcome = outcome.map_err(|status| node.info().error(status));
        scope.end(
            outcome
                .as_ref()
                .map_or_else(Into::into, |_| CallOutcome::Answered),
        );
        outcome
    }
}

/// Waits for the next attempt after a failure with `status`. If there is none, returns the status
/// that ends the call.
async fn back_off(
    attempts: &mut Attempts,
    node: &Node,
    status: &Status,
    scope: &mut CallScope,
) -> Result<(), Status> {
    if !attempts.schedule(node, status, scope.deadline) {
        return Err(status.clone());
    }
    poll_fn(|cx| {
        if scope.poll_parent_cancelled(cx).is_ready() {
            return Poll::Ready(Err(ParentCancelled::status()));
        }
        attempts.poll_due(cx).map(Ok)
    })
    .await
}

/// Sends the request or request stream over plain gRPC and waits for the reply.
async fn exchange<M: Method>(
    node: &Node,
    stream: Option<RequestStream>,
    request: &M::Request,
    envelope: &Envelope,
) -> Result<M::Reply, Status> {
    let _drain = node.info().drain.track_call();
    let exchange = async {
        let options = node.message_options();
        let Some(requests) = stream else {
            let request = EncodedRequest::new(envelope, request, options);
            return request.send(node.channels(), None).await;
        };
        decode(upload(node.channel(), requests.into_inner(), envelope, options).await?)
    };
    // Unlike a node stream, a plain RPC does not fail by itself when the node closes.
    let outcome = node.tasks().closed().run_until_cancelled(exchange).await;
    outcome.unwrap_or_else(|| Err(node.info().ended()))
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
/// The call runs on the runtime on which its manager was created, whether or not the handle is polled.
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

/// Sends `request` on the node stream, waiting for queue capacity if needed, and returns the reply.
///
/// The caller enforces the deadline and records the outcome.
pub(crate) async fn exchange_on_stream<M: Method>(
    node: &Node,
    number: CallNumber,
    request: &M::Request,
    envelope: &Envelope,
) -> Result<M::Reply, Status> {
    let sent_at = Instant::now();
    let stream = node.stream();
    let options = node.message_options();
    let limit = options.max_message_size;
    let frame = MessageHeader::for_request(number, envelope).encode_request(request, limit)?;
    let (channel, events) = ReplyChannel::new(&M::DESCRIPTOR, 1, options.reply_limit);
    let request = Request::new(&channel, 0, sent_at, false);
    let mut call = Exchange {
        node,
        number,
        sent_at,
        channel: Some(channel),
        events,
        has_ended: false,
    };
    stream
        .send_or_wait(frame, Origin::Call(number, request))
        .map_err(|status| never_sent(&status))?;
    match std::future::poll_fn(|cx| call.poll_event(cx)).await {
        Event::Reply { reply, .. } => {
            limit.check("reply", reply.len())?;
            decode(call.events.payload(&reply))
        }
        Event::Failed(status) => Err(status),
        Event::End => Err(Status::internal("the node sent no reply")),
    }
}

/// A pending request on a node stream. Dropping it cancels the request if it is unanswered.
struct Exchange<'a> {
    node: &'a Node,
    number: CallNumber,
    sent_at: Instant,
    /// `None` only during `drop`.
    channel: Option<Arc<ReplyChannel>>,
    events: EventBatch,
    has_ended: bool,
}

impl Exchange<'_> {
    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Event> {
        let Some(channel) = &self.channel else {
            return Poll::Pending;
        };
        if channel.poll_take(&mut self.events, cx).is_pending() {
            let blocking = BlockingCall::current();
            return if blocking
                .is_some_and(|blocking| self.node.stream().is_blocked_by(blocking, self.sent_at))
            {
                Poll::Ready(Event::Failed(BlockingCall::status()))
            } else {
                Poll::Pending
            };
        }
        self.has_ended = true;
        match self.events.next() {
            Some((_, event)) => Poll::Ready(event),
            None => Poll::Pending,
        }
    }
}

impl Drop for Exchange<'_> {
    fn drop(&mut self) {
        match self.channel.take() {
            Some(channel) if self.has_ended => channel.recycle(std::mem::take(&mut self.events)),
            _ => _ = self.node.stream().cancel(self.number),
        }
    }
}
