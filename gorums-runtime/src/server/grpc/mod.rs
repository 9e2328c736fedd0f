//! The server's end of the plain gRPC transport.

mod response_body;

pub(crate) use response_body::pace;

use std::future::{Ready, ready};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use http::HeaderValue;
use tonic::body::Body;
use tonic::codec::EnabledCompressionEncodings;
use tonic::server::Grpc;
use tonic::{Request, Response, Status};
use tower::service_fn;

use crate::net::io::begin_large;
use crate::observe::metrics::HandlerMeter;
use crate::rpc::status::sendable;
use crate::rpc::{AnyCodec, AnyMessage, MethodDescriptor};
use crate::server::handler::{
    Attended, Context, Interceptors, ReplySink, ReplyStream, ResponseSink, Terms,
};
use crate::server::peer::address;
use crate::server::request::{ReadAhead, Requests};
use crate::wire::{FAILURES, RpcStatus};

type Handled<T> = BoxFuture<'static, Result<T, Status>>;

/// Handler of a method with one reply. `I` is the encoded request, or a request stream.
type WithReply<I> =
    Arc<dyn Fn(Context, I, Option<&Interceptors>) -> Handled<AnyMessage> + Send + Sync>;
type WithReplies<I> =
    Arc<dyn Fn(Context, I, Option<&Interceptors>, ResponseSink) -> Handled<()> + Send + Sync>;

/// Handler of a stream of one-way messages. It reports failed messages to the sink, if there is one.
type WithFailures = Arc<
    dyn Fn(
            Context,
            Requests,
            Option<&Interceptors>,
            Option<ReplySink<RpcStatus>>,
        ) -> Handled<AnyMessage>
        + Send
        + Sync,
>;

/// Per-service timeout and compression settings.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ServiceOptions {
    /// The handler timeout, if any.
    pub(crate) timeout: Option<Duration>,
    pub(crate) accept_compressed: EnabledCompressionEncodings,
    pub(crate) send_compressed: EnabledCompressionEncodings,
}

/// The plain gRPC handler of one method.
#[derive(Clone)]
pub(crate) enum PlainHandler {
    Unary(WithReply<Bytes>),
    ServerStreaming(WithReplies<Bytes>),
    ClientStreaming(WithReply<Requests>),
    Bidirectional(WithReplies<Requests>),
    OneWayStream(WithFailures),
}

impl PlainHandler {
    /// Answers a call of `method`.
    pub(crate) fn answer(
        &self,
        method: &'static MethodDescriptor,
        mut request: http::Request<Body>,
        options: ServiceOptions,
        terms: &Arc<Terms>,
    ) -> BoxFuture<'static, http::Response<Body>> {
        let calls = PlainCalls {
            method,
            timeout: options.timeout,
            meter: terms.meter.method(method.full_name()),
            terms: Arc::clone(terms),
        };
        if let Err(status) = terms
            .peers
            .check_cancelled_handlers(address(request.extensions()))
        {
            calls.meter.refuse(&status);
            return ready(status.into_http()).boxed();
        }
        let mut grpc = Grpc::new(AnyCodec)
            .apply_compression_config(options.accept_compressed, options.send_compressed)
            // The size of a reply is checked separately, before it is encoded.
            .apply_max_message_size_config(Some(terms.max_message_size.most()), None);
        match self.clone() {
            Self::Unary(handle) => {
                let service = service_fn(move |request| {
                    let (context, request) = calls.context(request, None);
                    let handling = handle(context.clone(), request, calls.interceptors());
                    calls.reply(context, handling)
                });
                async move { grpc.unary(service, request).await }.boxed()
            }
            Self::ServerStreaming(handle) => {
                let service = service_fn(move |request| {
                    let (context, request) = calls.context(request, None);
                    calls.replies(context.clone(), |sink| {
                        handle(context, request, calls.interceptors(), sink)
                    })
                });
                async move { grpc.server_streaming(service, request).await }.boxed()
            }
            Self::ClientStreaming(handle) => {
                let requests = calls.take_requests(&mut request);
                let service = service_fn(move |request| {
                    let (context, _) = calls.context(request, Some(requests.clone()));
                    let handling = handle(context.clone(), requests.clone(), calls.interceptors());
                    calls.reply(context, requests.clone().read_ahead_of(handling).boxed())
                });
                async move { grpc.client_streaming(service, request).await }.boxed()
            }
            Self::Bidirectional(handle) => {
                let requests = calls.take_requests(&mut request);
                let service = service_fn(move |request| {
                    let (context, _) = calls.context(request, Some(requests.clone()));
                    calls.replies(context.clone(), |sink| {
                        let handling =
                            handle(context, requests.clone(), calls.interceptors(), sink);
                        requests.clone().read_ahead_of(handling).boxed()
                    })
                });
                async move { grpc.streaming(service, request).await }.boxed()
            }
            Self::OneWayStream(handle) if request.headers().contains_key(FAILURES) => {
                let reporting =
                    Self::Bidirectional(Arc::new(move |context, requests, around, sink| {
                        handle(context, requests, around, Some(sink.into()))
                            .map_ok(drop)
                            .boxed()
                    }));
                let response = reporting.answer(method, request, options, terms);
                Box::pin(response.map(|mut response| {
                    response
                        .headers_mut()
                        .insert(FAILURES, HeaderValue::from_static("1"));
                    response
                }))
            }
            Self::OneWayStream(handle) => {
                let standard = Self::ClientStreaming(Arc::new(move |context, requests, around| {
                    handle(context, requests, around, None)
                }));
                standard.answer(method, request, options, terms)
            }
        }
    }
}

/// The server state that one plain gRPC call needs.
struct PlainCalls {
    method: &'static MethodDescriptor,
    /// The handler timeout, if any.
    timeout: Option<Duration>,
    meter: HandlerMeter,
    terms: Arc<Terms>,
}

impl PlainCalls {
    /// Splits `request` into a context and a message. `requests` is the request stream of a client-streaming call.
    fn context<T>(&self, request: Request<T>, requests: Option<Requests>) -> (Context, T) {
        Context::of(self.method, request, requests, self.timeout, &self.meter)
    }

    fn interceptors(&self) -> Option<&Interceptors> {
        self.terms.interceptors.as_ref()
    }

    /// Takes the body of a client-streaming `request`.
    fn take_requests(&self, request: &mut http::Request<Body>) -> Requests {
        begin_large(request.extensions_mut());
        let Terms { peers, limits, .. } = &*self.terms;
        let visit = peers.visit(address(request.extensions()), limits);
        let ahead = ReadAhead::new(*limits, visit);
        Requests::take(request, ahead, self.terms.max_message_size)
    }

    /// Waits for the handler's reply and checks its size.
    fn reply(
        &self,
        context: Context,
        handling: Handled<AnyMessage>,
    ) -> impl Future<Output = Result<Response<AnyMessage>, Status>> + Send + use<> {
        let most = self.terms.max_message_size;
        let handling = self.terms.count_if_cancelled(&context, handling);
        let tracked = self.terms.handlers.token();
        Attended::new(context, self.timeout, handling, tracked).map(move |reply| {
            let reply = reply.map_err(sendable)?;
            most.check("reply", reply.encoded_len())?;
            Ok(Response::new(reply))
        })
    }

    /// Starts the handler and returns its reply stream.
    fn replies(
        &self,
        context: Context,
        start: impl FnOnce(ResponseSink) -> Handled<()>,
    ) -> Ready<Result<Response<ReplyStream>, Status>> {
        let replies = ReplyStream::start(context, &self.terms, self.timeout, start);
        ready(Ok(Response::new(replies)))
    }
}
