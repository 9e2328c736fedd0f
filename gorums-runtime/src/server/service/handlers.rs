//! The handlers of a service's methods.

use std::any::TypeId;
use std::sync::Arc;

use prost::Message;
use tonic::{Status, Streaming};

use super::groups::{Groups, Replicas};
use super::table::HandlerTable;
use crate::observe::telemetry;
use crate::rpc::{AnyMessage, Method};
use crate::server::grpc::PlainHandler;
use crate::server::handler::{
    AnyHandler, AnySink, Context, HandlerSink, ReplySink, erase, run_streaming,
};
use crate::server::node_stream::UnaryHandler;
use crate::util::debug_fields;
use crate::wire::Receipt;

/// The table that maps a service's methods to functions of the replica `T`. Generated code fills
/// it.
pub struct Handlers<T> {
    replicas: Replicas<T>,
    pub(super) table: HandlerTable,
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
            table: HandlerTable::default(),
        }
    }

    /// Handles a method with one request and one reply.
    pub fn unary<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, M::Request, (), Output = Result<M::Reply, Status>>,
    {
        let handler = self.unary_handler(function, log_failure);
        self.table.unary(&M::DESCRIPTOR, handler);
        self
    }

    /// Handles a one-way method with one request.
    pub fn one_way<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, M::Request, (), Output = ()>,
    {
        let handler = self.unary_handler(function, |_, ()| Ok(()));
        self.table
            .one_way(&M::DESCRIPTOR, handler, empty_reply::<M>);
        self
    }

    /// Handles a client-streaming one-way method. Each request is a separate call, and the calls
    /// run in order.
    pub fn one_way_stream<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, M::Request, (), Output = ()>,
    {
        let handler = self.unary_handler(function, |_, ()| Ok(()));
        self.table
            .one_way_stream(&M::DESCRIPTOR, handler, empty_reply::<M>);
        self
    }

    /// Handles a method with one request and a stream of replies.
    pub fn server_streaming<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, M::Request, ReplySink<M::Reply>, Output = Result<(), Status>>,
    {
        let replicas = self.replicas.clone();
        let handler = AnyHandler::new(move |context, request, sink: AnySink| {
            let arguments = (request, sink.into());
            handle(replicas.clone(), context, function, arguments, log_failure)
        });

        self.table.server_streaming(&M::DESCRIPTOR, handler);
        self
    }

    /// Handles a method with a stream of requests and one reply.
    pub fn client_streaming<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<'a, T, Streaming<M::Request>, (), Output = Result<M::Reply, Status>>,
    {
        let replicas = self.replicas.clone();
        let handler = PlainHandler::ClientStreaming(Arc::new(move |context, input, chain| {
            let requests = input.decode::<M>();
            let replicas = replicas.clone();
            let arguments = (requests, ());
            let start = Box::new(move |context| {
                erase(handle(replicas, context, function, arguments, log_failure))
            });
            run_streaming(chain, context, TypeId::of::<M::Reply>(), start)
        }));

        self.table.add_plain(&M::DESCRIPTOR, handler);
        self
    }

    /// Handles a method with streams of requests and replies.
    pub fn bidirectional<M, F>(&mut self, _: M, function: F) -> &mut Self
    where
        M: Method,
        F: for<'a> Function<
                'a,
                T,
                Streaming<M::Request>,
                ReplySink<M::Reply>,
                Output = Result<(), Status>,
            >,
    {
        let replicas = self.replicas.clone();
        let handler = PlainHandler::Bidirectional(Arc::new(move |context, input, chain, sink| {
            let requests = input.decode::<M>();
            let replicas = replicas.clone();
            let arguments = (requests, AnySink::Response(sink).into());
            let start = Box::new(move |context| {
                erase(handle(replicas, context, function, arguments, log_failure))
            });
            run_streaming(chain, context, TypeId::of::<()>(), start)
        }));

        self.table.add_plain(&M::DESCRIPTOR, handler);
        self
    }

    fn unary_handler<Request: Message + Default + 'static, O: 'static, R: Message + 'static>(
        &self,
        function: impl for<'a> Function<'a, T, Request, (), Output = O>,
        outcome: impl FnOnce(&Context, O) -> Result<R, Status> + Copy + Send + Sync + 'static,
    ) -> UnaryHandler {
        let replicas = self.replicas.clone();
        UnaryHandler::new(move |context, request, ()| {
            handle(replicas.clone(), context, function, (request, ()), outcome)
        })
    }
}

/// Calls `function` on the call's replica. `outcome` converts its output to the call's result.
#[inline]
fn handle<T, I, S, O, R>(
    replicas: Replicas<T>,
    context: Context,
    function: impl for<'a> Function<'a, T, I, S, Output = O>,
    (input, sink): (I, S),
    outcome: impl FnOnce(&Context, O) -> Result<R, Status> + Send + 'static,
) -> impl Future<Output = Result<R, Status>> + Send + 'static
where
    T: Send + Sync + 'static,
    I: Send + 'static,
    S: HandlerSink + Send + Sync + 'static,
    O: 'static,
    R: 'static,
{
    context.serve(|context| async move {
        if context.is_gated() {
            context.pass_gate().await?;
        }

        let is_guarded = context.enter_view(|| sink.stream())?;
        let replica = replicas.of(&context)?;
        context.settle(Receipt::STARTED);
        let output = function.call(&*replica, &context, input, &sink).await;
        context.record_return();
        // Unless a detached sink remains, this completes the stream.
        drop(sink);

        if is_guarded {
            leave_view(&context)?;
        }
        outcome(&context, output)
    })
}

/// Fails if the call's view has been replaced, because a copy may have missed the handler's work.
fn leave_view(context: &Context) -> Result<(), Status> {
    context.check_view().inspect_err(|_| {
        if context.is_one_way() {
            context.add_receipt(Receipt::FAILED);
        }
    })
}

/// Returns the reply that gRPC requires of a one-way method.
fn empty_reply<M: Method>() -> AnyMessage {
    AnyMessage::new(M::Reply::default())
}

/// Logs the error, if `outcome` is one.
#[inline]
fn log_failure<R>(context: &Context, outcome: Result<R, Status>) -> Result<R, Status> {
    if let Err(status) = &outcome {
        log_error(context, status);
    }
    outcome
}

#[cold]
#[inline(never)]
fn log_error(context: &Context, status: &Status) {
    telemetry::record_handler_error(status);
    telemetry::handler_failed(context.method(), status);
}

debug_fields!([T] Handlers<T>, |handlers| (handlers.table.plain.keys()));

/// An async method of a replica trait. It takes the context and `Input`, and borrows `Sink` unless
/// that is `()`.
///
/// The blanket impls let generated code pass a method as `T::read`.
pub trait Function<'a, T: 'a, Input, Sink: 'a>: Copy + Send + Sync + 'static {
    /// The method's result.
    type Output;
    /// The future that the method returns.
    type Future: Future<Output = Self::Output> + Send;

    /// Calls the method on `replica`.
    fn call(
        self,
        replica: &'a T,
        context: &'a Context,
        input: Input,
        sink: &'a Sink,
    ) -> Self::Future;
}

impl<'a, T: 'a, Input, F, Fut> Function<'a, T, Input, ()> for F
where
    F: Fn(&'a T, &'a Context, Input) -> Fut + Copy + Send + Sync + 'static,
    Fut: Future + Send,
{
    type Output = Fut::Output;
    type Future = Fut;

    #[inline]
    fn call(self, replica: &'a T, context: &'a Context, input: Input, (): &'a ()) -> Fut {
        self(replica, context, input)
    }
}

impl<'a, T: 'a, Input, Reply: 'a, F, Fut> Function<'a, T, Input, ReplySink<Reply>> for F
where
    F: Fn(&'a T, &'a Context, Input, &'a ReplySink<Reply>) -> Fut + Copy + Send + Sync + 'static,
    Fut: Future + Send,
{
    type Output = Fut::Output;
    type Future = Fut;

    #[inline]
    fn call(
        self,
        replica: &'a T,
        context: &'a Context,
        input: Input,
        sink: &'a ReplySink<Reply>,
    ) -> Fut {
        self(replica, context, input, sink)
    }
}
