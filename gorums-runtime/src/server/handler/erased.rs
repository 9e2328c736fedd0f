//! Handlers without their message types, so that admission, decoding errors and the interceptor
//! chain are compiled once instead of once per method.

use std::any::TypeId;
use std::sync::Arc;

use futures::FutureExt;
use prost::{DecodeError, Message};
use tonic::Status;

use super::context::Context;
use super::future::{HandlerFuture, erase, failed};
use super::interceptor::{Interceptors, RequestRejection, ServerCall, wrong_type};
use super::per_identity::acquire;
use super::semaphore::Semaphore;
use crate::rpc::{AnyMessage, MethodDescriptor};
use crate::server::request::decode_request;
use crate::wire::Payload;

/// The handler of a method that handles one request per call. `S` is its reply sink, if it has one.
pub(crate) struct AnyHandler<S = ()> {
    /// Both transports pass a `Payload`, because prost compiles a decoder for each type of buffer.
    decode: fn(Payload<'_>) -> Result<AnyMessage, DecodeError>,
    /// The type that the handler returns: the reply, or `()`.
    output: TypeId,
    call: Box<dyn Fn(Context, AnyMessage, S) -> HandlerFuture + Send + Sync>,
}

impl<S: Send + 'static> AnyHandler<S> {
    pub(crate) fn new<Request, Output, F>(
        handler: impl Fn(Context, Request, S) -> F + Send + Sync + 'static,
    ) -> Arc<Self>
    where
        Request: Message + Default + 'static,
        Output: Message + 'static,
        F: Future<Output = Result<Output, Status>> + Send + 'static,
    {
        Arc::new(Self {
            decode: |request| Ok(AnyMessage::new(Request::decode(request)?)),
            output: TypeId::of::<Output>(),
            call: Box::new(move |context, request, sink| match request.downcast() {
                Ok(request) => erase(handler(context, request, sink)),
                Err(_) => wrong_request(&context),
            }),
        })
    }

    /// Runs the handler inside the interceptor chain, if there is one. `request` is decoded only
    /// once the chain has admitted the call, and its identity may run another handler.
    pub(crate) fn run(
        self: &Arc<Self>,
        interceptors: Option<&Interceptors>,
        context: Context,
        request: Payload<'_>,
        sink: S,
    ) -> HandlerFuture {
        let admitted = Interceptors::admit(interceptors, &context);
        let semaphore = interceptors.and_then(|chain| chain.semaphore(&context));
        if admitted.is_ok()
            && let Some(interceptors) = interceptors
            && let Some(semaphore) = semaphore
        {
            return self.run_limited(interceptors.clone(), semaphore, context, request, sink);
        }

        let request = admitted.and_then(|()| self.decode(request, &context));
        self.run_chain(interceptors, context, request, sink)
    }

    /// Runs an admitted call while it holds a permit of its identity's `semaphore`.
    fn run_limited(
        self: &Arc<Self>,
        interceptors: Interceptors,
        semaphore: Arc<Semaphore>,
        context: Context,
        request: Payload<'_>,
        sink: S,
    ) -> HandlerFuture {
        let this = Arc::clone(self);
        let bytes = request.share();

        Box::pin(async move {
            let permit = acquire(semaphore, &context).await;
            let request = match &permit {
                Ok(_) => this.decode(Payload::whole(&bytes), &context),
                Err(status) => Err(status.clone().into()),
            };
            drop(bytes);

            this.run_chain(Some(&interceptors), context, request, sink)
                .await
        })
    }

    fn decode(
        &self,
        request: Payload<'_>,
        context: &Context,
    ) -> Result<AnyMessage, RequestRejection> {
        self.decode_message(context.method(), request)
            .inspect_err(|status| context.timer().refuse(status))
            .map_err(RequestRejection::from)
    }

    /// Decodes a request, and records no failure in the metrics.
    pub(crate) fn decode_message(
        &self,
        method: &MethodDescriptor,
        request: Payload<'_>,
    ) -> Result<AnyMessage, Status> {
        decode_request(method, || (self.decode)(request))
    }

    fn run_chain(
        self: &Arc<Self>,
        interceptors: Option<&Interceptors>,
        context: Context,
        request: Result<AnyMessage, RequestRejection>,
        sink: S,
    ) -> HandlerFuture {
        let Some(interceptors) = interceptors.cloned() else {
            return match request {
                Ok(request) => (self.call)(context, request, sink),
                Err(rejection) => failed(rejection.status),
            };
        };

        let this = Arc::clone(self);
        let handler = move |context, request| match request {
            Some(request) => (this.call)(context, request, sink),
            None => wrong_request(&context),
        };
        let call = ServerCall::new(context, request.map(Some));
        interceptors.around(call, self.output, handler).boxed()
    }
}

impl AnyHandler {
    /// Like [`run`](Self::run), for one request of a stream that was already admitted or refused.
    pub(crate) async fn run_decoded(
        self: Arc<Self>,
        interceptors: Option<Interceptors>,
        context: Context,
        request: Result<AnyMessage, RequestRejection>,
    ) -> Result<AnyMessage, Status> {
        let interceptors = interceptors.as_ref();
        let _permit = match interceptors.and_then(|chain| chain.semaphore(&context)) {
            Some(semaphore) if request.is_ok() => Some(acquire(semaphore, &context).await?),
            _ => None,
        };
        self.run_chain(interceptors, context, request, ()).await
    }
}

fn wrong_request(context: &Context) -> HandlerFuture {
    failed(wrong_type("request", context.method()))
}

/// Like [`AnyHandler::run`], for a client-streaming call. `handler` owns the request stream, and
/// returns a message of the type `output`.
pub(crate) fn run_streaming(
    interceptors: Option<&Interceptors>,
    context: Context,
    output: TypeId,
    handler: Box<dyn FnOnce(Context) -> HandlerFuture + Send>,
) -> HandlerFuture {
    let Some(interceptors) = interceptors.cloned() else {
        return handler(context);
    };

    let admitted = Interceptors::admit(Some(&interceptors), &context);
    Box::pin(async move {
        let permit = match (admitted, interceptors.semaphore(&context)) {
            (Ok(()), Some(semaphore)) => {
                let acquired = acquire(semaphore, &context).await;
                acquired.map(Some).map_err(RequestRejection::from)
            }
            (Ok(()), None) => Ok(None),
            (Err(rejection), _) => Err(rejection),
        };

        let request = match &permit {
            // Interceptors do not see the requests of a stream.
            Ok(_) => Ok(None),
            Err(rejection) => Err(rejection.clone()),
        };
        let call = ServerCall::new(context, request);
        interceptors
            .around(call, output, |context, _| handler(context))
            .await
    })
}
