//! The handlers of a service's methods.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::{FutureExt, TryFutureExt};
use prost::Message;
use tonic::{Status, Streaming};

use super::groups::{Groups, Replicas};
use crate::observe::telemetry::handler_failed;
use crate::rpc::{AnyMessage, Method, MethodDescriptor};
use crate::server::grpc::{PlainHandler, WithReply};
use crate::server::handler::{
    Context, Interceptors, ReplySink, guarded, intercepted, intercepted_decoded,
    intercepted_streaming,
};
use crate::server::stream::{MakeHandler, one_way_factory, streaming_factory, two_way_factory};
use crate::util::debug_fields;
use crate::wire::RpcStatus;

/// The handlers of plain gRPC calls, by path.
pub(crate) type PlainHandlers = HashMap<&'static str, (&'static MethodDescriptor, PlainHandler)>;

/// The handlers of calls on node streams.
pub(crate) type StreamHandlers = Vec<(&'static MethodDescriptor, Arc<MakeHandler>)>;

/// The table that maps a service's methods to functions of the replica `T`. Generated code fills
/// it.
pub struct Handlers<T> {
    replicas: Replicas<T>,
    plain: PlainHandlers,
    on_stream: StreamHandlers,
}

impl<T: Send + Sync + 'static> Handlers<T> {
    /// Creates an empty table for `replica`.
    pub fn new(replica: Arc<T>) -> Self {
        Self::of(Replicas::One(replica))
    }

    /// Creates an empty table for the replicas in `groups`.
    pub(crate) fn of_groups(groups: Groups<T>) -> Self {
        Self::of(Replicas::Groups(groups))
    }

    fn of(replicas: Replicas<T>) -> Self {
        Self {
            replicas,
            plain: HashMap::new(),
            on_stream: Vec::new(),
        }
    }

    /// Handles a method with one request and one reply.
    pub fn unary<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, (M::Request,), Output = Result<M::Reply, Status>>,
    {
        let replicas = self.replicas.clone();
        let handler = move |context, request| {
            handle(replicas.clone(), context, function, (request,), log_failure)
        };
        self.streamed::<M>(two_way_factory::<M, _>(handler.clone()))
            .plain::<M>(PlainHandler::Unary(one_request::<M, M::Reply, _>(
                handler,
                |reply| reply,
            )))
    }

    /// Handles a one-way method with one request.
    pub fn one_way<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, (M::Request,), Output = ()>,
    {
        let replicas = self.replicas.clone();
        let handler =
            move |context, request| handle(replicas.clone(), context, function, (request,), Ok);
        // gRPC requires a reply: an empty message.
        let plain = one_request::<M, (), _>(handler.clone(), |()| M::Reply::default());
        self.streamed::<M>(one_way_factory::<M, _>(handler))
            .plain::<M>(PlainHandler::OneWay(plain))
    }

    /// Handles a client-streaming one-way method. Each request is a separate call, and the calls
    /// run in order.
    pub fn one_way_stream<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, (M::Request,), Output = ()>,
    {
        let replicas = self.replicas.clone();
        let handler =
            move |context, request| handle(replicas.clone(), context, function, (request,), Ok);
        let make_handler = one_way_factory::<M, _>(handler.clone());
        let upload =
            PlainHandler::OneWayStream(Arc::new(move |context, input, interceptors, failures| {
                let (handler, interceptors) = (handler.clone(), interceptors.cloned());
                async move {
                    if let Err(refusal) = Interceptors::admit(interceptors.as_ref(), &context) {
                        // The interceptors see the refusal as one call.
                        let (chain, request) = (interceptors.as_ref(), Err(refusal.clone()));
                        let refused = intercepted_decoded::<M, _>(chain, context, request, handler);
                        return Err(refused.await.err().unwrap_or(refusal));
                    }
                    let mut requests = input.decode::<M>();
                    while let Some(request) = requests.message().await? {
                        let (interceptors, context) = (interceptors.as_ref(), context.clone());
                        let future = intercepted_decoded::<M, _>(
                            interceptors,
                            context,
                            Ok(request),
                            handler.clone(),
                        );
                        // A panic or rejection must not lose the following requests.
                        let result = guarded(&M::DESCRIPTOR, future).await;
                        if let Err(report) = result.map_err(|it| RpcStatus::from_status(&it))
                            && let Some(failures) = &failures
                        {
                            // This fails only if the stream has ended, which the client reports.
                            let _ = failures.send(report).await;
                        }
                    }
                    Ok(AnyMessage::new(M::Reply::default()))
                }
                .boxed()
            }));
        self.streamed::<M>(make_handler).plain::<M>(upload)
    }

    /// Handles a method with one request and a stream of replies.
    pub fn server_streaming<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, (M::Request, ReplySink<M::Reply>), Output = Result<(), Status>>,
    {
        let replicas = self.replicas.clone();
        let handler = move |context, request, replies| {
            handle(
                replicas.clone(),
                context,
                function,
                (request, replies),
                log_failure,
            )
        };
        let make_handler = streaming_factory::<M, _>(handler.clone());
        let plain =
            PlainHandler::ServerStreaming(Arc::new(move |context, input, interceptors, sink| {
                let handler = handler.clone();
                let handler = move |context, request| handler(context, request, sink.into());
                intercepted::<M, (), _>(interceptors, context, input, handler)
            }));
        self.streamed::<M>(make_handler).plain::<M>(plain)
    }

    /// Handles a method with a stream of requests and one reply.
    pub fn client_streaming<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, (Streaming<M::Request>,), Output = Result<M::Reply, Status>>,
    {
        let replicas = self.replicas.clone();
        self.plain::<M>(PlainHandler::ClientStreaming(Arc::new(
            move |context, input, interceptors| {
                let (replicas, requests) = (replicas.clone(), input.decode::<M>());
                let handler =
                    move |context| handle(replicas, context, function, (requests,), log_failure);
                let future = intercepted_streaming(interceptors, context, handler);
                future.map_ok(AnyMessage::new).boxed()
            },
        )))
    }

    /// Handles a method with streams of requests and replies.
    pub fn bidirectional<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<
                'a,
                T,
                (Streaming<M::Request>, ReplySink<M::Reply>),
                Output = Result<(), Status>,
            >,
    {
        let replicas = self.replicas.clone();
        self.plain::<M>(PlainHandler::Bidirectional(Arc::new(
            move |context, input, interceptors, sink| {
                let (replicas, arguments) = (replicas.clone(), (input.decode::<M>(), sink.into()));
                let handler =
                    move |context| handle(replicas, context, function, arguments, log_failure);
                intercepted_streaming(interceptors, context, handler)
            },
        )))
    }

    /// Returns the handlers, for both transports.
    pub(crate) fn into_parts(self) -> (PlainHandlers, StreamHandlers) {
        (self.plain, self.on_stream)
    }

    fn streamed<M: Method>(&mut self, make_handler: Arc<MakeHandler>) -> &mut Self {
        self.on_stream.push((&M::DESCRIPTOR, make_handler));
        self
    }

    fn plain<M: Method>(&mut self, handler: PlainHandler) -> &mut Self {
        self.plain
            .insert(M::DESCRIPTOR.path(), (&M::DESCRIPTOR, handler));
        self
    }
}

/// Returns the plain gRPC handler of a method with one request. `reply` converts the handler's
/// output to the reply.
fn one_request<M, R, Fut>(
    handler: impl Fn(Context, M::Request) -> Fut + Clone + Send + Sync + 'static,
    reply: fn(R) -> M::Reply,
) -> WithReply<Bytes>
where
    M: Method,
    R: Message + 'static,
    Fut: Future<Output = Result<R, Status>> + Send + 'static,
{
    Arc::new(move |context, input, interceptors| {
        let future = intercepted::<M, R, _>(interceptors, context, input, handler.clone());
        future.map_ok(move |it| AnyMessage::new(reply(it))).boxed()
    })
}

/// Calls `function` on the call's replica. `outcome` converts its output to the call's result.
#[inline(always)]
fn handle<T, A, O, R>(
    replicas: Replicas<T>,
    context: Context,
    function: impl for<'a> Function<'a, T, A, Output = O>,
    arguments: A,
    outcome: impl FnOnce(O) -> Result<R, Status> + Send + 'static,
) -> impl Future<Output = Result<R, Status>> + Send + 'static
where
    T: Send + Sync + 'static,
    A: Send + 'static,
    O: 'static,
    R: 'static,
{
    context.serve(|context| async move {
        let replica = replicas.of(&context)?;
        let output = function.call(&*replica, &context, arguments).await;
        context.record_return();
        outcome(output)
    })
}

/// Logs the error, if `outcome` is one.
#[inline]
fn log_failure<R>(outcome: Result<R, Status>) -> Result<R, Status> {
    if let Err(status) = &outcome {
        handler_failed(status);
    }
    outcome
}

debug_fields!([T] Handlers<T>, |it| (it.plain.keys()));

/// An async method of a replica trait. It takes the context and `Arguments`, which is `(request,)`
/// or `(request, sink)`.
///
/// The blanket impls let generated code pass a method as `T::read`.
pub trait Function<'a, T: 'a, Arguments>: Copy + Send + Sync + 'static {
    /// The method's result.
    type Output;
    /// The future that the method returns.
    type Future: Future<Output = Self::Output> + Send;

    /// Calls the method on `replica`.
    fn call(self, replica: &'a T, context: &'a Context, arguments: Arguments) -> Self::Future;
}

impl<'a, T: 'a, Input, F, Fut> Function<'a, T, (Input,)> for F
where
    F: Fn(&'a T, &'a Context, Input) -> Fut + Copy + Send + Sync + 'static,
    Fut: Future + Send,
{
    type Output = Fut::Output;
    type Future = Fut;

    #[inline]
    fn call(self, replica: &'a T, context: &'a Context, (input,): (Input,)) -> Fut {
        self(replica, context, input)
    }
}

impl<'a, T: 'a, Input, Sink, F, Fut> Function<'a, T, (Input, Sink)> for F
where
    F: Fn(&'a T, &'a Context, Input, Sink) -> Fut + Copy + Send + Sync + 'static,
    Fut: Future + Send,
{
    type Output = Fut::Output;
    type Future = Fut;

    #[inline]
    fn call(self, replica: &'a T, context: &'a Context, (input, sink): (Input, Sink)) -> Fut {
        self(replica, context, input, sink)
    }
}
