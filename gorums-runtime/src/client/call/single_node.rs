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

use super::not_a_future::no_future;
use super::stub::NodeCaller;
use super::task::CallTask;
use crate::client::fan_out::{Called, Watched};
use crate::client::grpc::{EncodedRequest, upload};
use crate::client::nested::{KeptTurn, Withdrawal};
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::client::options::{CallOptions, option_methods};
use crate::client::stream::{Event, Inbox, Mail, Request, Sender};
use crate::observe::telemetry::CallSpan;
use crate::rpc::status::never_sent;
use crate::rpc::{AnyMessage, CallOutcome, Deadline, Envelope, Method, Transport, decode};
use crate::util::{Mutex, Panicked, debug_fields};
use crate::wire::{CallNumber, Head};

/// A call to one node that has not started: set it up, then await it.
///
/// The call starts when it is first polled, and ends with the node's reply, or with a [`NodeError`] when the node fails
/// or is removed, the deadline passes or the manager closes. It owns what it needs: it can be spawned, stored, raced
/// and joined.
///
/// # Panics
///
/// When a call with a timeout is polled outside of a tokio runtime.
///
/// # Cancel safety
///
/// Dropping a call before it has ended withdraws it: the server sees the cancellation, unless it has handled the
/// request already.
#[must_use = "a call does nothing until it is awaited"]
pub struct NodeCall<M: Method> {
    node: Node,
    request: M::Request,
    /// What is sent in place of `request` if the method takes a stream. In a lock only because a stream is not `Sync`, and
    /// calls are.
    stream: Option<Requests>,
    options: CallOptions,
}

type Requests = Mutex<BoxStream<'static, AnyMessage>>;

impl<M: Method> NodeCall<M> {
    /// A call of `request` on the node of `caller`. For generated code.
    pub fn new(caller: &NodeCaller, request: M::Request) -> Self {
        Self {
            node: caller.as_node().clone(),
            request,
            stream: None,
            options: caller.options().clone(),
        }
    }

    /// A call whose method takes a stream of requests. For generated code.
    ///
    /// It uses plain gRPC and a connection of its own, so that it holds no other calls up. Interceptors see an empty request.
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

    /// Sends the call now, and returns a handle to await, ask or detach. The call goes on while the handle is not
    /// polled.
    ///
    /// Over node streams, the node receives calls in the order in which they were started. Entries of a log, for
    /// example, can thus be sent to a follower one after the other without a wait for each reply:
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

    /// Sends the call now, in the order of [`start`](Self::start), and returns a future of its reply.
    ///
    /// It costs no task, so it is the faster one for many calls on their way at once. But the call goes on only while the
    /// future is polled: over plain gRPC, its request may not leave before, and on both transports its deadline and its
    /// interceptors wait for that.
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
            node,
            mut request,
            stream,
            mut options,
        } = self;
        let mut span = CallSpan::node_call(M::DESCRIPTOR, &node.info().address(), options.timeout);
        let is_upload = stream.is_some();
        let sent = Instant::now();
        let deadline = options.deadline(sent);
        let mut withdrawal = options.withdrawal();
        let is_withdrawn = options.is_withdrawn();
        let called = Called {
            configuration: None,
            messages: node.message_options(),
            started: sent,
        };
        let id = std::iter::once(node.id());
        let watched =
            span.in_scope(|| Watched::start::<M>(called, id, &mut request, &mut options, deadline));
        let mut watched = match watched {
            Ok(watched) => watched,
            Err(refusal) => {
                let error = node.info().error(refusal);
                span.end((&error).into());
                return Err(error);
            }
        };
        let outcome = if node.tasks().is_closed() {
            Err(node.info().ended())
        } else if deadline.had_passed(sent) {
            Err(Deadline::exceeded())
        } else if is_withdrawn {
            Err(Withdrawal::status())
        } else {
            let envelope = Envelope::of_one_request::<M>(options.metadata, deadline, sent);
            let number = node.stream().numbers().call();
            let is_on_stream = !is_upload && node.transport() == Transport::NodeStream;
            let mut call = pin!(match is_on_stream {
                true => {
                    Either::Left(exchange_on_stream::<M>(&node, number, &request, &envelope))
                }
                // In place, it would make all calls several times as large.
                false => Either::Right(exchange::<M>(&node, stream, &request, &envelope).boxed()),
            });
            let mut alarm = deadline.alarm();
            // `tokio::select!` would not send the request in a task that has used its turn up, and later calls would
            // overtake this one.
            poll_fn(|cx| {
                if let Poll::Ready(outcome) = span.in_scope(|| call.as_mut().poll(cx)) {
                    return Poll::Ready(outcome);
                }
                if alarm.poll_unpin(cx).is_ready() {
                    return Poll::Ready(Err(match is_on_stream {
                        true => node.stream().late(number, sent),
                        false => node.link().late(),
                    }));
                }
                let withdrawn = withdrawal.poll_unpin(cx);
                withdrawn.map(|()| Err(Withdrawal::status()))
            })
            .await
        };
        let outcome = span.in_scope(|| {
            let mut outcome = match is_upload {
                false => node.observe(sent, outcome),
                // How long it takes says nothing about the node.
                true => outcome.map_err(|status| node.info().fail(sent, status)),
            };
            if let Err(rejection) = watched.node(node.id(), outcome.as_mut().map_err(|it| &*it)) {
                outcome = Err(rejection);
            }
            outcome.map_err(|status| node.info().error(status))
        });
        let ended = match &outcome {
            Ok(_) => CallOutcome::Answered,
            Err(error) => error.into(),
        };
        span.in_scope(|| watched.end(ended));
        span.end(ended);
        outcome
    }
}

/// Sends the request, or the stream of them, over plain gRPC, and waits for the reply.
async fn exchange<M: Method>(
    node: &Node,
    stream: Option<Requests>,
    request: &M::Request,
    envelope: &Envelope,
) -> Result<M::Reply, Status> {
    let _drain = node.info().drain.track_call();
    let exchange = async {
        let options = node.message_options();
        let Some(requests) = stream else {
            let request = EncodedRequest::new(envelope, request, options);
            return request.send(node.link(), None).await;
        };
        decode(upload(node.channel(), requests.into_inner(), envelope, options).await?)
    };
    // Node streams end by themselves.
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

no_future!(NodeCall<M>, M: Method);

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

/// The handle of a call to one node that has been sent, and a future of its reply.
///
/// The call runs on the runtime on which its manager was created, whether or not the handle is polled.
///
/// # Panics
///
/// When it is polled after it was ready.
///
/// # Cancel safety
///
/// The handle may be polled, left and polled again. Dropping it before the call has ended withdraws the call, unless
/// [`detach`](Self::detach) is used.
#[must_use = "dropping the handle of a call withdraws it; `detach` lets it go on"]
pub struct NodeCallHandle<M: Method> {
    node: Node,
    task: CallTask<Result<M::Reply, NodeError>>,
}

impl<M: Method> NodeCallHandle<M> {
    /// Whether the call has ended, so that the handle is ready.
    pub fn is_done(&self) -> bool {
        self.task.is_done()
    }

    /// Lets the call go on in the background and discards its reply. The call keeps its node connected until it ends, so
    /// give it a timeout: otherwise a node that never answers makes it last for ever.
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
                // The manager's runtime has ended.
                None => info.ended(),
            };
            Err(info.error(status))
        }))
    }
}

impl<M: Method> Drop for NodeCallHandle<M> {
    fn drop(&mut self) {
        self.task.withdraw();
    }
}

debug_fields!([M: Method] NodeCallHandle<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    node: it.node.id(),
});

/// Sends `request` to one node, once there is room for it in the node's queue, and waits for the reply. The caller
/// observes it.
///
/// The caller waits until the deadline, and then drops this.
pub(crate) async fn exchange_on_stream<M: Method>(
    node: &Node,
    number: CallNumber,
    request: &M::Request,
    envelope: &Envelope,
) -> Result<M::Reply, Status> {
    let made = Instant::now();
    let stream = node.stream();
    let options = node.message_options();
    let limit = options.max_message_size;
    let frame = Head::of_request(number, envelope).with_request(request, limit)?;
    let (inbox, mail) = Inbox::new(&M::DESCRIPTOR, 1, options.reply_limit);
    let request = Request::new(&inbox, 0, made, false);
    let mut call = Exchange {
        node,
        number,
        made,
        inbox: Some(inbox),
        mail,
        has_ended: false,
    };
    stream
        .send_or_wait(frame, Sender::Call(number, request))
        .map_err(|status| never_sent(&status))?;
    match std::future::poll_fn(|cx| call.poll_event(cx)).await {
        Event::Reply { reply, .. } => {
            limit.check("reply", reply.len())?;
            decode(call.mail.payload(&reply))
        }
        Event::Failed(status) => Err(status),
        Event::End => Err(Status::internal("the node sent no reply")),
    }
}

/// A call to one node. Dropping it withdraws the call, unless the node has answered.
struct Exchange<'a> {
    node: &'a Node,
    number: CallNumber,
    made: Instant,
    /// `None` only while it is dropped.
    inbox: Option<Arc<Inbox>>,
    mail: Mail,
    has_ended: bool,
}

impl Exchange<'_> {
    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Event> {
        let Some(inbox) = &self.inbox else {
            return Poll::Pending;
        };
        if inbox.poll_take(&mut self.mail, cx).is_pending() {
            let turn = KeptTurn::current();
            return match turn.is_some_and(|turn| self.node.stream().is_behind(turn, self.made)) {
                true => Poll::Ready(Event::Failed(KeptTurn::status())),
                false => Poll::Pending,
            };
        }
        self.has_ended = true;
        match self.mail.next() {
            Some((_, event)) => Poll::Ready(event),
            None => Poll::Pending,
        }
    }
}

impl Drop for Exchange<'_> {
    fn drop(&mut self) {
        match self.inbox.take() {
            Some(inbox) if self.has_ended => inbox.recycle(std::mem::take(&mut self.mail)),
            _ => _ = self.node.stream().cancel(self.number),
        }
    }
}
