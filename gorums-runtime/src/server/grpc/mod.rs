//! The server's end of the plain gRPC transport.

mod response_body;

pub(crate) use response_body::limit_response;

use std::future::{Ready, ready};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::HeaderValue;
use tonic::body::Body;
use tonic::codec::EnabledCompressionEncodings;
use tonic::server::Grpc;
use tonic::{Request, Response, Status};
use tower::service_fn;

use self::response_body::{Detached, detach};
use crate::net::io::mark_bulk;
use crate::observe::metrics::HandlerMeter;
use crate::rpc::status::{never_ok, sendable};
use crate::rpc::{AnyCodec, AnyMessage, MessageSize, MethodDescriptor};
use crate::server::handler::{
    AnySink, Context, HandlerFuture, Interceptors, ReplySink, ReplyStream, ResponseSink,
    RunToCompletion, ServerShared,
};
use crate::server::peer::address;
use crate::server::request::{Assembler, CallMemory, ReadAhead, RequestStream};
use crate::wire::{FAILURES, MAX_SMALL_REPLY_BYTES, ReplySize, RpcStatus};

/// Handler of a method with one reply. `I` is the encoded request, or a request stream.
type WithReply<I> = Arc<dyn Fn(Context, I, Option<&Interceptors>) -> HandlerFuture + Send + Sync>;
type WithReplies<I> =
    Arc<dyn Fn(Context, I, Option<&Interceptors>, ResponseSink) -> HandlerFuture + Send + Sync>;

/// Handler of a stream of one-way messages. It reports failed messages to the sink, if there is
/// one. The duration is the handler timeout of each message.
type WithFailures = Arc<
    dyn Fn(
            Context,
            RequestStream,
            &Arc<ServerShared>,
            Option<ReplySink<RpcStatus>>,
            Option<Duration>,
        ) -> HandlerFuture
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
    OneWay(WithReply<Bytes>),
    ServerStreaming(WithReplies<Bytes>),
    ClientStreaming(WithReply<RequestStream>),
    Bidirectional(WithReplies<RequestStream>),
    OneWayStream(WithFailures),
}

impl PlainHandler {
    /// Answers a call of `method`.
    pub(crate) fn answer(
        &self,
        method: &'static MethodDescriptor,
        reply_size: &Arc<ReplySize>,
        mut request: http::Request<Body>,
        mut options: ServiceOptions,
        shared: &Arc<ServerShared>,
    ) -> BoxFuture<'static, http::Response<Body>> {
        let call = PlainCall {
            method,
            reply_size: Arc::clone(reply_size),
            memory: request.extensions().get().cloned(),
            timeout: options.timeout,
            meter: shared.meter.method(method.full_name()),
            shared: Arc::clone(shared),
        };

        let peer = address(request.extensions());
        if let Err(status) = shared.quotas.check_cancelled_handlers(peer) {
            call.meter.refuse(&status);
            return ready(status.into_http()).boxed();
        }

        let mut grpc = Grpc::new(AnyCodec::for_requests(call.request_limit()))
            .apply_compression_config(options.accept_compressed, options.send_compressed)
            // The size of a reply is checked separately, before it is encoded.
            .apply_max_message_size_config(Some(call.request_limit().max_frame_bytes()), None);

        match self.clone() {
            Self::Unary(handle) | Self::OneWay(handle) => {
                let is_one_way = matches!(self, Self::OneWay(_));
                call.assemble(&mut request);
                let service = service_fn(move |request| {
                    let (context, request) = call.single_request(request);
                    if is_one_way {
                        context.mark_one_way(call.timeout);
                    }
                    let handler = handle(context.clone(), request, call.interceptors());
                    call.reply(context, handler)
                });
                async move { grpc.unary(service, request).await }.boxed()
            }
            Self::ServerStreaming(handle) => {
                call.assemble(&mut request);
                let service = service_fn(move |request| {
                    let (context, request) = call.single_request(request);
                    call.replies(context.clone(), |sink| {
                        handle(context, request, call.interceptors(), sink)
                    })
                });
                async move { grpc.server_streaming(service, request).await }.boxed()
            }
            Self::ClientStreaming(handle) => {
                let requests = call.take_requests(&mut request);
                let service = service_fn(move |request| {
                    let (context, _) = call.context(request, Some(requests.clone()));
                    let handler = handle(context.clone(), requests.clone(), call.interceptors());
                    let upload = run_upload(context.clone(), requests.clone(), handler);
                    call.reply(context, upload.boxed())
                });
                async move { grpc.client_streaming(service, request).await }.boxed()
            }
            Self::Bidirectional(handle) => {
                let requests = call.take_requests(&mut request);
                let service = service_fn(move |request| {
                    let (context, _) = call.context(request, Some(requests.clone()));
                    call.replies(context.clone(), |sink| {
                        let handler = handle(context, requests.clone(), call.interceptors(), sink);
                        requests.clone().read_ahead_of(handler).boxed()
                    })
                });
                async move { grpc.streaming(service, request).await }.boxed()
            }
            Self::OneWayStream(handle) if request.headers().contains_key(FAILURES) => {
                let reporting = Self::reporting_failures(handle, options.timeout.take(), shared);
                let response = reporting.answer(method, reply_size, request, options, shared);
                Box::pin(response.map(|mut response| {
                    let headers = response.headers_mut();
                    headers.insert(FAILURES, HeaderValue::from_static("1"));
                    response
                }))
            }
            Self::OneWayStream(handle) => {
                let standard = Self::ignoring_failures(handle, options.timeout.take(), shared);
                standard.answer(method, reply_size, request, options, shared)
            }
        }
    }

    /// Serves a stream of one-way messages as a call whose replies are the failures.
    fn reporting_failures(
        handle: WithFailures,
        timeout: Option<Duration>,
        shared: &Arc<ServerShared>,
    ) -> Self {
        let shared = Arc::clone(shared);
        Self::Bidirectional(Arc::new(move |context, requests, _, sink| {
            context.mark_one_way(None);
            let failures = AnySink::Response(sink.for_failures()).into();
            handle(context, requests, &shared, Some(failures), timeout)
        }))
    }

    /// Serves a stream of one-way messages as a call with one reply, as any gRPC client expects.
    fn ignoring_failures(
        handle: WithFailures,
        timeout: Option<Duration>,
        shared: &Arc<ServerShared>,
    ) -> Self {
        let shared = Arc::clone(shared);
        Self::ClientStreaming(Arc::new(move |context, requests, _| {
            context.mark_one_way(None);
            handle(context, requests, &shared, None, timeout)
        }))
    }
}

/// The server state that one plain gRPC call needs.
struct PlainCall {
    method: &'static MethodDescriptor,
    reply_size: Arc<ReplySize>,
    /// `None` for a small request, and in a tonic server of the user's.
    memory: Option<CallMemory>,
    /// The handler timeout, if any.
    timeout: Option<Duration>,
    meter: HandlerMeter,
    shared: Arc<ServerShared>,
}

impl PlainCall {
    /// Splits `request` into a context and a message. `requests` is the request stream of a
    /// client-streaming call.
    fn context<T>(&self, mut request: Request<T>, requests: Option<RequestStream>) -> (Context, T) {
        if self.memory.is_some() {
            // A clone of the context may outlive the handler.
            request.extensions_mut().remove::<CallMemory>();
        }
        Context::of(self.method, request, requests, self.timeout, &self.meter)
    }

    /// Makes a single `request` wait for memory.
    fn assemble(&self, request: &mut http::Request<Body>) {
        if let Some(memory) = self.memory.clone() {
            let assembler = Assembler::new(memory, request.headers(), self.request_limit());
            *request.body_mut() = assembler.single(mem::take(request.body_mut()));
        }
    }

    /// Splits a request that has gone through [`assemble`](Self::assemble).
    fn single_request(&self, request: Request<Bytes>) -> (Context, Bytes) {
        let (context, message) = self.context(request, None);
        let assembled = self.memory.as_ref().and_then(CallMemory::take_message);
        (context, assembled.unwrap_or(message))
    }

    /// Keeps the request charged until `handler` ends.
    fn charged(&self, handler: HandlerFuture) -> HandlerFuture {
        match self.memory.clone() {
            Some(memory) => handler.inspect(|_| drop(memory)).boxed(),
            None => handler,
        }
    }

    fn request_limit(&self) -> MessageSize {
        self.shared.max_message_size.for_requests(self.method)
    }

    fn interceptors(&self) -> Option<&Interceptors> {
        self.shared.interceptors.as_ref()
    }

    /// Takes the body of a client-streaming `request`.
    fn take_requests(&self, request: &mut http::Request<Body>) -> RequestStream {
        mark_bulk(request.extensions_mut());

        let ServerShared { quotas, limits, .. } = &*self.shared;
        let quota = quotas.quota(address(request.extensions()), limits);
        let ahead = ReadAhead::new(*limits, quota, self.memory.as_ref().map(CallMemory::unread));
        RequestStream::take(request, ahead, self.memory.clone(), self.request_limit())
    }

    /// Runs the handler once there is room for its reply, and checks the reply's size.
    fn reply(
        &self,
        context: Context,
        handler: HandlerFuture,
    ) -> impl Future<Output = Result<Response<AnyMessage>, Status>> + Send + use<> {
        let shared = Arc::clone(&self.shared);
        let reply_size = Arc::clone(&self.reply_size);
        let size_limit = shared.max_message_size.for_replies(self.method);
        let timeout = self.timeout;
        let peer = context.peer_address();
        let handler = self.charged(handler);

        async move {
            // The guard keeps the address's accounts alive for as long as the reservation.
            let expects_large = reply_size.get().is_some();
            let quota_in_use = expects_large.then(|| shared.quotas.quota(peer, &shared.limits));
            let mut reserved = None;
            if let Some(quota) = &quota_in_use {
                // The expected size may change while the call waits.
                let _room = quota.replies.reserve(reply_size.get().unwrap_or(0)).await;
                reserved = quota.replies.charge_expected(&reply_size);
            }

            let handler = shared.count_if_cancelled(&context, handler);
            let handler = RunToCompletion::new(context, timeout, handler, &shared);
            let (reply, bytes) = reply_size.observe(handler, reply_len, &mut reserved).await;

            let reply = reply.map_err(never_ok).map_err(sendable)?;
            size_limit.check("reply", bytes)?;
            if bytes > MAX_SMALL_REPLY_BYTES {
                let quota = shared.quotas.quota(peer, &shared.limits);
                quota.replies.admit(bytes, reserved)?;
            }
            Ok(Response::new(reply))
        }
    }

    /// Starts the handler and returns its reply stream.
    fn replies(
        &self,
        context: Context,
        start: impl FnOnce(ResponseSink) -> HandlerFuture,
    ) -> Ready<Result<Detached, Status>> {
        let replies = ReplyStream::start(context, &self.shared, self.timeout, |sink| {
            self.charged(start(sink))
        });
        ready(Ok(detach(replies)))
    }
}

/// Runs the `handler` of an upload. An interrupted one succeeds only if all its requests were read.
async fn run_upload(
    context: Context,
    requests: RequestStream,
    handler: HandlerFuture,
) -> Result<AnyMessage, Status> {
    let result = requests.read_ahead_of(handler).await;
    context.check_result(result)
}

fn reply_len(reply: &Result<AnyMessage, Status>) -> usize {
    reply.as_ref().map_or(0, AnyMessage::encoded_len)
}
