//! Runs the handler of one call on a node stream, and encodes the call's final message.

use std::marker::PhantomData;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{self, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::FusedFuture;
use pin_project_lite::pin_project;
use prost::{DecodeError, Message};
use tonic::Status;

use crate::rpc::Encode;
use crate::server::handler::{
    AnyHandler, AnySink, Context, HandlerFuture, HandlerTimeout, Interceptors, ReplyEncoder,
    ReplyStreamEnd, StreamSink, failed, panicked,
};
use crate::server::request::undecodable;
use crate::util::catch_panic;
use crate::wire::{CallId, GrpcFrame, MethodName, Payload, Queue, Receipt};

/// The node stream handler of one method.
#[derive(Clone)]
pub(crate) enum StreamHandler {
    TwoWay(Arc<UnaryHandler>),
    OneWay(Arc<UnaryHandler>),
    Streaming(Arc<AnyHandler<AnySink>>),
    /// Rejects a call, after running the interceptors. It expects the method name as the payload.
    Unknown,
}

/// The handler of a method with one request and at most one reply.
pub(crate) struct UnaryHandler {
    pub(crate) any: Arc<AnyHandler>,
    make_direct: Box<dyn Fn() -> Pin<Box<dyn Direct>> + Send + Sync>,
}

impl UnaryHandler {
    pub(crate) fn new<Request, Output, F>(
        handler: impl Fn(Context, Request, ()) -> F + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Request: Message + Default + 'static,
        Output: Message + 'static,
        F: Future<Output = Result<Output, Status>> + Send + 'static,
    {
        Self {
            any: AnyHandler::new(handler.clone()),
            make_direct: Box::new(move || {
                Box::pin(DirectHandler {
                    handler: handler.clone(),
                    running: None,
                    request: PhantomData,
                })
            }),
        }
    }
}

/// A call on a node stream that is about to be handled.
pub(super) struct Call<'a> {
    pub(super) context: Context,
    pub(super) request: Payload<'a>,
    pub(super) encoder: &'a ReplyEncoder,
    /// The handler timeout, if any.
    pub(super) timeout: Option<Duration>,
    /// The server's interceptors, if it has any.
    pub(super) interceptors: Option<&'a Interceptors>,
    /// The stream's reply queue.
    pub(super) queue: &'a Arc<Queue>,
}

/// Reusable storage for the calls of one method.
#[derive(Default)]
pub(super) struct HandlerSlot {
    direct: Option<Pin<Box<dyn Direct>>>,
    /// The future of a call that does not use `direct`.
    boxed: Option<HandlerFuture>,
    answer: Answer,
    limit: Option<Box<TimeoutState>>,
}

/// The final message of a call.
#[derive(Default)]
enum Answer {
    #[default]
    Reply,
    /// A one-way call is answered only if it was rejected or has panicked.
    OnlyFailure,
    EndOfStream,
    /// The rejection of a call to the method with this name.
    Unknown(Box<[u8]>),
}

/// The state needed to fail a call when its handler times out.
struct TimeoutState {
    time: HandlerTimeout,
    context: Context,
    queue: Arc<Queue>,
}

impl HandlerSlot {
    /// Decodes the request and creates the handler future. A custom `Message` impl may panic.
    #[inline]
    pub(super) fn start(&mut self, handler: &StreamHandler, call: Call<'_>) {
        if let Some(time) = call.timeout {
            call.context.set_handler_timeout(time);
            self.limit = Some(Box::new(TimeoutState {
                time: HandlerTimeout::new(time),
                context: call.context.clone(),
                queue: Arc::clone(call.queue),
            }));
        }

        let handler = match handler {
            StreamHandler::TwoWay(handler) => handler,
            StreamHandler::OneWay(handler) => {
                call.context.mark_one_way(call.timeout);
                self.answer = Answer::OnlyFailure;
                handler
            }
            StreamHandler::Streaming(handler) => {
                self.start_streaming(handler, call);
                return;
            }
            StreamHandler::Unknown => {
                self.start_unknown(call);
                return;
            }
        };

        if call.interceptors.is_some() {
            let future = handler
                .any
                .run(call.interceptors, call.context, call.request, ());
            self.boxed = Some(future);
            return;
        }

        let direct = self.direct.get_or_insert_with(&handler.make_direct);
        if let Err(status) = direct.as_mut().start(call.context, call.request) {
            self.boxed = Some(failed(status));
        }
    }

    fn start_streaming(&mut self, handler: &Arc<AnyHandler<AnySink>>, call: Call<'_>) {
        let context = call.context.clone();
        let queue = Arc::clone(call.queue);
        let encoder = *call.encoder;
        let (sink_end, call_end) = ReplyStreamEnd::pair(context.clone());
        let sink = AnySink::Stream(StreamSink::new(sink_end, encoder, Arc::clone(&queue)));
        let future = handler.run(call.interceptors, call.context, call.request, sink);

        self.answer = Answer::EndOfStream;
        self.boxed = Some(Box::pin(async move {
            let mut handler = pin!(future.fuse());
            let outcome = call_end.outcome(handler.as_mut()).await;
            if handler.is_terminated() {
                return outcome;
            }

            // The sink has failed, and the caller need not wait for the handler. A cancelled call
            // gets no second answer.
            if let Err(status) = &outcome
                && !context.is_interrupted()
            {
                context.cancel();
                encoder.refuse(status, &queue);
            }
            let _ = handler.await;
            outcome
        }));
    }

    #[cold]
    fn start_unknown(&mut self, call: Call<'_>) {
        const MAX_SHOWN_NAME_BYTES: usize = 256;

        let name = call.request.bytes();
        // Truncate first, because lossy conversion expands invalid UTF-8.
        let shown = String::from_utf8_lossy(name.get(..MAX_SHOWN_NAME_BYTES).unwrap_or(name));
        let rejection = Status::unimplemented(format!("there is no method {shown:?} here"));
        let full_name = match shown.rsplit_once('.') {
            Some((service, method)) => format!("{service}/{method}"),
            None => shown.into_owned(),
        };

        let interceptors = call.interceptors.cloned();
        let refused = Interceptors::refuse(interceptors, call.context, full_name, rejection);
        self.answer = Answer::Unknown(name.into());
        self.boxed = Some(refused.map(Err).boxed());
    }

    /// Polls the handler. On completion, encodes the call's final message, if any, into `frame`.
    #[inline(always)]
    pub(super) fn poll(
        &mut self,
        cx: &mut task::Context<'_>,
        context: &Context,
        encoder: &ReplyEncoder,
        frame: &mut GrpcFrame,
    ) -> Poll<()> {
        // Encoding can run user code, so it can panic too.
        let polled = catch_panic(|| match (&mut self.boxed, &mut self.direct) {
            (Some(future), _) => {
                let output = ready!(future.poll_unpin(cx))?;
                Poll::Ready(self.answer.encode(output.as_encode(), encoder, frame))
            }
            (None, Some(direct)) => direct.as_mut().poll(cx, &self.answer, encoder, frame),
            (None, None) => Poll::Ready(Ok(())),
        });

        match polled {
            Ok(Poll::Ready(Ok(()))) => {
                // The handler settles the call itself, unless an interceptor has taken its place.
                context.settle(Receipt::STARTED);
            }
            Ok(Poll::Ready(Err(status))) => {
                context.settle(Receipt::REFUSED);
                *frame = self.answer.failure(&status, encoder);
            }
            Ok(Poll::Pending) => {
                if let Some(limit) = &mut self.limit {
                    limit.check(cx, encoder);
                }
                return Poll::Pending;
            }
            Err(panic) => {
                let had_started = !context.settle(Receipt::REFUSED);
                if had_started && CallId::is_one_way(encoder.call_id) {
                    context.add_receipt(Receipt::FAILED);
                }

                let status = panicked(encoder.method, &panic);
                *frame = self.answer.failure(&status, encoder);
                self.direct = None;
            }
        }

        self.boxed = None;
        let has_timed_out = self
            .limit
            .take()
            .is_some_and(|limit| limit.time.has_expired());
        if has_timed_out {
            // The timeout error was already sent.
            frame.clear();
        }
        Poll::Ready(())
    }
}

impl TimeoutState {
    /// Fails the call if its timeout has just expired.
    fn check(&mut self, cx: &mut task::Context<'_>, encoder: &ReplyEncoder) {
        let Poll::Ready(status) = self.time.poll_expired(cx) else {
            return;
        };

        if !self.context.is_abandoned() {
            encoder.refuse(&status, &self.queue);
        }
    }
}

impl Answer {
    /// Encodes the answer of a handler that has returned `output`.
    fn encode(
        &self,
        output: &dyn Encode,
        encoder: &ReplyEncoder,
        frame: &mut GrpcFrame,
    ) -> Result<(), Status> {
        match self {
            Self::Reply => encoder.reply(output, frame)?,
            Self::EndOfStream => *frame = encoder.end().unwrap_or_default(),
            Self::OnlyFailure | Self::Unknown(_) => {}
        }
        Ok(())
    }

    #[cold]
    fn failure(&mut self, status: &Status, encoder: &ReplyEncoder) -> GrpcFrame {
        let frame = match self {
            Self::Unknown(name) => {
                // The name may be large, and the slot outlives the call.
                let name = std::mem::take(name);
                encoder.failure_of(MethodName::Received(&name), status)
            }
            _ => encoder.failure(status),
        };
        frame.unwrap_or_default()
    }
}

/// A handler with storage for its future. It bypasses the interceptor chain, so that consecutive
/// calls need no allocation.
trait Direct: Send {
    fn start(self: Pin<&mut Self>, context: Context, request: Payload<'_>) -> Result<(), Status>;

    fn poll(
        self: Pin<&mut Self>,
        cx: &mut task::Context<'_>,
        answer: &Answer,
        encoder: &ReplyEncoder,
        frame: &mut GrpcFrame,
    ) -> Poll<Result<(), Status>>;
}

pin_project! {
    struct DirectHandler<H, Request, F> {
        handler: H,
        #[pin]
        running: Option<F>,
        request: PhantomData<fn(Request)>,
    }
}

impl<H, Request, Output, F> Direct for DirectHandler<H, Request, F>
where
    H: Fn(Context, Request, ()) -> F + Send,
    Request: Message + Default,
    Output: Message,
    F: Future<Output = Result<Output, Status>> + Send,
{
    fn start(self: Pin<&mut Self>, context: Context, request: Payload<'_>) -> Result<(), Status> {
        let mut this = self.project();
        match Request::decode(request) {
            Ok(request) => this.running.set(Some((this.handler)(context, request, ()))),
            Err(error) => return Err(refuse(context, error)),
        }
        Ok(())
    }

    fn poll(
        self: Pin<&mut Self>,
        cx: &mut task::Context<'_>,
        answer: &Answer,
        encoder: &ReplyEncoder,
        frame: &mut GrpcFrame,
    ) -> Poll<Result<(), Status>> {
        let mut running = self.project().running;
        let Some(future) = running.as_mut().as_pin_mut() else {
            return Poll::Ready(Ok(()));
        };

        let encoded = match ready!(future.poll(cx)) {
            Ok(output) => answer.encode(&output, encoder, frame),
            Err(status) => Err(status),
        };
        running.set(None);
        Poll::Ready(encoded)
    }
}

/// Records a request that does not decode, and returns the status of its call.
#[cold]
fn refuse(context: Context, error: DecodeError) -> Status {
    let status = undecodable(&error);
    context.timer().refuse(&status);
    status
}
