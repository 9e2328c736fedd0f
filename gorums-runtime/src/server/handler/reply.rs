//! Encodes a handler's replies and streams them to the caller.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use futures::{FutureExt, Stream};
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tonic::Status;

use super::context::Context;
use super::future::HandlerFuture;
use super::run::{guarded, panicked};
use super::shared::ServerShared;
use super::time_limit::HandlerTimeout;
use crate::rpc::status::{sendable, shortened};
use crate::rpc::{AnyMessage, Deadline, Encode, MessageSize, MethodDescriptor};
use crate::server::limits::QuotaGuard;
use crate::util::{ByteBudget, Mutex, Reservation, catch_panic, debug_fields, delayable};
use crate::wire::{CallId, END, GrpcFrame, MessageHeader, MethodName, Queue, ReplyTo, RpcStatus};

/// The sender for the replies of a method that `returns (stream ...)`.
///
/// The stream ends once the handler has returned and the sink is dropped. The sink applies
/// backpressure. Over plain gRPC, it buffers up to [`CAPACITY`](Self::CAPACITY) replies. On a node
/// stream, all calls of a client share the
/// [stream's reply queue](crate::server::StreamLimits::replies).
pub struct ReplySink<T>(AnySink, fn(T) -> AnyMessage);

/// A [`ReplySink`] of any type.
pub(crate) enum AnySink {
    Response(ResponseSink),
    Stream(StreamSink),
}

/// The sender for the replies of a call on a node stream.
pub(crate) struct StreamSink {
    queue: Arc<Queue>,
    encoder: ReplyEncoder,
    context: Context,
    /// Dropping this ends the reply stream, and sending a status fails the call. The receiver is
    /// dropped when the call ends.
    done: Mutex<Option<oneshot::Sender<Status>>>,
}

/// The sender for the replies of a plain gRPC call.
pub(crate) struct ResponseSink {
    replies: mpsc::Sender<BufferedReply>,
    unread: Arc<ByteBudget>,
    max: MessageSize,
}

impl<T: Message + 'static> From<AnySink> for ReplySink<T> {
    fn from(sink: AnySink) -> Self {
        Self(sink, AnyMessage::new)
    }
}

impl<T> ReplySink<T> {
    /// The number of replies that a plain gRPC call buffers before [`send`](Self::send) waits.
    pub const CAPACITY: usize = 16;
}

impl<T: Message> ReplySink<T> {
    /// Waits for capacity, then enqueues the reply.
    ///
    /// # Errors
    ///
    /// `Cancelled` if the call was cancelled; the handler can return it with `?`.
    ///
    /// `OutOfRange` if the reply is larger than
    /// [`max_message_size`](crate::Server::max_message_size). The call ends with this error,
    /// whatever the handler returns.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped before it completes, nothing is sent.
    pub async fn send(&self, reply: T) -> Result<(), Status> {
        match &self.0 {
            AnySink::Response(sink) => sink.send(self.1(reply)).await,
            AnySink::Stream(sink) => sink.send(&reply).await,
        }
    }
}

debug_fields!([T] ReplySink<T>, |_| {});

impl StreamSink {
    /// Returns a sink, and a future that ends when the sink is dropped or fails to send a reply.
    pub(crate) fn new(
        context: Context,
        encoder: ReplyEncoder,
        queue: Arc<Queue>,
    ) -> (Self, impl Future<Output = Result<(), Status>> + Send) {
        let (done, finished) = oneshot::channel();
        let sink = Self {
            queue,
            encoder,
            context,
            done: Mutex::new(Some(done)),
        };
        (sink, finished.map(|failed| failed.map_or(Ok(()), Err)))
    }

    async fn send(&self, reply: &dyn Encode) -> Result<(), Status> {
        let Self {
            queue,
            encoder,
            context,
            done,
        } = self;
        let has_ended = done.lock().as_ref().is_none_or(oneshot::Sender::is_closed);
        if has_ended || context.is_cancelled() {
            return Err(cancelled());
        }
        // This may run in a spawned task, so a panic while encoding must be reported to the
        // call explicitly.
        let mut frame = GrpcFrame::spare();
        catch_panic(|| encoder.reply(reply, &mut frame))
            .unwrap_or_else(|it| Err(panicked(encoder.method, &it)))
            .inspect_err(|status| {
                let mut done = done.lock();
                // Fails only if the call has ended.
                let _ = done.take().map(|done| done.send(status.clone()));
            })?;
        tokio::select! {
            biased;
            () = queue.push_with_backpressure(frame, encoder.reply_to()) => Ok(()),
            () = context.cancelled() => Err(cancelled()),
        }
    }
}

impl ResponseSink {
    /// Converts this into a sink for the failures of one-way messages. It has a small budget of its
    /// own, because waiting for the client's would hold up the next message.
    pub(crate) fn for_failures(self) -> Self {
        const MAX_UNREAD_BYTES: usize = 8 * 1024;
        Self {
            unread: Arc::new(ByteBudget::new(MAX_UNREAD_BYTES, 1)),
            ..self
        }
    }

    async fn send(&self, reply: AnyMessage) -> Result<(), Status> {
        tokio::select! {
            biased;
            () = self.unread.wait_for_capacity() => {}
            () = self.replies.closed() => return Err(cancelled()),
        }
        let permit = self.replies.reserve().await.map_err(|_| cancelled())?;
        let bytes = reply.encoded_len();
        let checked = self.max.check("reply", bytes);
        permit.send(match &checked {
            Ok(()) => (Ok(reply), Some(Reservation::new(&self.unread, bytes))),
            Err(status) => (Err(status.clone()), None),
        });
        checked
    }
}

fn cancelled() -> Status {
    Status::cancelled("the call was cancelled or has ended")
}

/// A buffered reply or status. A reply reserves its size in the client's byte budget.
type BufferedReply = (Result<AnyMessage, Status>, Option<Reservation>);

/// The replies and final status of a server-streaming plain gRPC call.
pub(crate) struct ReplyStream {
    replies: mpsc::Receiver<BufferedReply>,
    context: Context,
    limit: Option<HandlerTimeout>,
    shared: Arc<ServerShared>,
    /// Keeps the byte budget of the client's address alive.
    _quota: QuotaGuard,
}

impl ReplyStream {
    /// Spawns the handler that `handle` returns. `limit` is the handler timeout.
    pub(crate) fn start(
        context: Context,
        shared: &Arc<ServerShared>,
        limit: Option<Duration>,
        handle: impl FnOnce(ResponseSink) -> HandlerFuture,
    ) -> Self {
        let (sender, replies) = mpsc::channel(ReplySink::<()>::CAPACITY);
        let quota = shared.quotas.quota(context.peer_address(), &shared.limits);
        let handler = handle(ResponseSink {
            replies: sender.clone(),
            unread: Arc::clone(&quota.unread),
            max: shared.max_message_size.for_replies(context.method()),
        });
        let handler = shared.count_if_cancelled(&context, handler);
        let handler = guarded(context.method(), handler);
        // A separate task lets the handler run even while the client is not reading.
        shared.handlers.spawn(delayable(async move {
            if let Err(status) = handler.await {
                // Fails only if the call was cancelled.
                let _ = sender.send((Err(status), None)).await;
            }
        }));
        Self {
            replies,
            context,
            limit: limit.map(HandlerTimeout::new),
            shared: Arc::clone(shared),
            _quota: quota,
        }
    }
}

impl Stream for ReplyStream {
    type Item = Result<AnyMessage, Status>;

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut std::task::Context<'_>,
    ) -> Poll<Option<Self::Item>> {
        if let Some(limit) = &mut self.limit
            && let Poll::Ready(status) = limit.poll_expired(cx)
        {
            self.replies.close();
            return Poll::Ready(Some(Err(status)));
        }
        let next = ready!(self.replies.poll_recv(cx));
        Poll::Ready(next.map(|(reply, _)| reply.map_err(sendable)))
    }
}

impl Drop for ReplyStream {
    fn drop(&mut self) {
        self.context.disconnect(&self.shared.orphans, false);
    }
}

/// Encoder for the replies and errors of one node stream call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplyEncoder {
    pub(crate) call_id: u64,
    /// The caller's deadline, without the handler timeout.
    pub(crate) deadline: Deadline,
    pub(crate) method: &'static MethodDescriptor,
    pub(crate) max_message_size: MessageSize,
    /// Whether the client supports the protocol extensions.
    pub(crate) extended: bool,
}

impl ReplyEncoder {
    /// Returns the details that the queue needs to drop this call's replies.
    #[inline]
    pub(crate) fn reply_to(&self) -> ReplyTo {
        let call_id = CallId::received(self.call_id);
        // The client reports the failure of a one-way call whenever it arrives.
        let is_two_way = || call_id.and_then(CallId::one_way_index).is_none();
        ReplyTo {
            call_id,
            deadline: self.deadline.instant().filter(|_| is_two_way()),
            is_streamed: self.method.streams_replies(),
        }
    }

    /// Encodes `reply` into `frame` and checks its size.
    #[inline(always)]
    pub(crate) fn reply(&self, reply: &dyn Encode, frame: &mut GrpcFrame) -> Result<(), Status> {
        self.head().write(reply, frame)?;
        if frame.as_slice().len() > self.max_message_size.max_bytes() {
            self.max_message_size.check("reply", reply.encoded_len())?;
        }
        Ok(())
    }

    /// Encodes an error reply. Returns `None` if it is too large to send.
    pub(crate) fn failure(self, status: &Status) -> Option<GrpcFrame> {
        let shorter = shortened(status);
        let status = shorter.as_ref().unwrap_or(status);
        let encoded = RpcStatus::from_status(status);
        let head = MessageHeader {
            status: Some(&encoded),
            metadata: self.extended.then(|| status.metadata()),
            ..self.last()
        };
        let frame = head.encode_empty().or_else(|_| {
            // The status metadata cannot be encoded. Send the code and message without it.
            let metadata = None;
            MessageHeader { metadata, ..head }.encode_empty()
        });
        frame.ok()
    }

    /// Enqueues an error reply.
    #[cold]
    pub(crate) fn refuse(self, status: &Status, queue: &Queue) -> Result<(), Status> {
        let failure = self.failure(status);
        failure.map_or(Ok(()), |frame| reply(queue, &frame, self.reply_to()))
    }

    /// Encodes the end-of-stream marker. Returns `None` if the client does not support it.
    pub(crate) fn end(self) -> Option<GrpcFrame> {
        self.extended
            .then(|| self.last().encode_empty().ok())
            .flatten()
    }

    /// Returns the header of the call's final message.
    fn last(self) -> MessageHeader<'static> {
        let ends = self.extended && self.method.streams_replies();
        MessageHeader {
            entry: ends.then_some((END, b"")),
            ..self.head()
        }
    }

    fn head(self) -> MessageHeader<'static> {
        MessageHeader {
            call_id: self.call_id,
            method: Some(MethodName::Descriptor(self.method)),
            ..MessageHeader::default()
        }
    }
}

/// Encodes an error reply for a request that has no handler.
pub(crate) fn failure(
    call_id: u64,
    method: MethodName<'_>,
    status: &Status,
) -> Result<GrpcFrame, Status> {
    let status = RpcStatus::from_status(status);
    let head = MessageHeader {
        call_id,
        method: Some(method),
        status: Some(&status),
        ..MessageHeader::default()
    };
    head.encode_empty()
}

/// Enqueues a reply without waiting. Fails if the client's reply budget is exhausted.
#[inline]
pub(crate) fn reply(queue: &Queue, frame: &GrpcFrame, call: ReplyTo) -> Result<(), Status> {
    if queue.push_reply(frame, call) {
        Ok(())
    } else {
        Err(reply_budget_exceeded())
    }
}

/// Returns the error for a reply that exceeds the client's reply budget.
pub(crate) fn reply_budget_exceeded() -> Status {
    Status::resource_exhausted(
        "the client has too many unread replies; read them sooner, or make fewer calls at once",
    )
}
