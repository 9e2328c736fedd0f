//! Streams the replies of a handler to its caller.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, Stream};
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tonic::Status;

use super::attended::{guarded, panicked};
use super::context::Context;
use super::framing::Framing;
use super::peers::{Counted, Visit};
use super::terms::Terms;
use super::time_limit::TimeLimit;
use crate::call::{AnyMessage, MessageSize};
use crate::status::sendable;
use crate::support::{Mutex, debug_fields, guard};
use crate::wire::{Account, Frame, Queue};

/// Where a handler sends the replies of a method that `returns (stream ...)`.
///
/// The stream ends once the handler has returned and the sink is dropped. Sending exerts back-pressure. Over plain gRPC
/// it waits once [`CAPACITY`](Self::CAPACITY) replies wait for HTTP/2 to take them. On a node stream, which all calls
/// of a client share, it waits for room within the [stream's limit](crate::server::StreamLimits::replies).
pub struct ReplySink<T>(SinkTarget<T>);

enum SinkTarget<T> {
    Response(ResponseSink, fn(T) -> AnyMessage),
    /// A node stream. Dropping `more` reports that no replies follow; sending on it reports why none can. It is closed when the
    /// call has ended.
    Stream {
        queue: Arc<Queue>,
        framing: Framing,
        context: Context,
        more: Mutex<Option<oneshot::Sender<Status>>>,
    },
}

/// The response to a plain gRPC call.
pub(crate) struct ResponseSink {
    replies: mpsc::Sender<Unsent>,
    unread: Arc<Account>,
    most: MessageSize,
}

impl<T: Message + 'static> From<ResponseSink> for ReplySink<T> {
    fn from(response: ResponseSink) -> Self {
        Self(SinkTarget::Response(response, AnyMessage::new))
    }
}

impl<T> ReplySink<T> {
    /// How many replies of a plain gRPC call wait until HTTP/2 takes them.
    pub const CAPACITY: usize = 16;

    /// Returns a sink on a node stream, and a future that ends when the sink is dropped or fails to send a reply.
    pub(super) fn on_stream(
        context: Context,
        framing: Framing,
        queue: Arc<Queue>,
    ) -> (
        Self,
        impl Future<Output = Result<(), Status>> + Send + use<T>,
    ) {
        let (more, emptied) = oneshot::channel();
        let sink = Self(SinkTarget::Stream {
            queue,
            framing,
            context,
            more: Mutex::new(Some(more)),
        });
        (sink, emptied.map(|failed| failed.map_or(Ok(()), Err)))
    }
}

impl<T: Message> ReplySink<T> {
    /// Waits until there is room for the reply, and enqueues it.
    ///
    /// # Errors
    ///
    /// `Cancelled` if the caller no longer waits; the handler can return it with `?`.
    ///
    /// `OutOfRange` if the reply is larger than [`max_message_size`](crate::Server::max_message_size). The call ends
    /// with this error, whatever the handler returns.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped before it completes, nothing is sent.
    pub async fn send(&self, reply: T) -> Result<(), Status> {
        match &self.0 {
            SinkTarget::Response(response, any) => response.send(any(reply)).await,
            SinkTarget::Stream {
                queue,
                framing,
                context,
                more,
            } => {
                let has_ended = more.lock().as_ref().is_none_or(oneshot::Sender::is_closed);
                if has_ended || context.is_cancelled() {
                    return Err(cancelled());
                }
                // A task that the handler spawned may send the reply. The call has to hear of a panic even then.
                let mut frame = Frame::default();
                guard(|| framing.reply(&reply, &mut frame))
                    .unwrap_or_else(|it| Err(panicked(framing.method, &it)))
                    .inspect_err(|status| {
                        let mut more = more.lock();
                        // Fails only if the call has ended.
                        let _ = more.take().map(|more| more.send(status.clone()));
                    })?;
                tokio::select! {
                    biased;
                    () = queue.push_with_patience(frame) => Ok(()),
                    () = context.cancelled() => Err(cancelled()),
                }
            }
        }
    }
}

debug_fields!([T] ReplySink<T>, |_| {});

impl ResponseSink {
    async fn send(&self, reply: AnyMessage) -> Result<(), Status> {
        tokio::select! {
            biased;
            () = self.unread.until_room() => {}
            () = self.replies.closed() => return Err(cancelled()),
        }
        let room = self.replies.reserve().await.map_err(|_| cancelled())?;
        let bytes = reply.encoded_len();
        let checked = self.most.check("reply", bytes);
        room.send(match &checked {
            Ok(()) => (Ok(reply), Some(Counted::new(&self.unread, bytes))),
            Err(status) => (Err(status.clone()), None),
        });
        checked
    }
}

fn cancelled() -> Status {
    Status::cancelled("the caller no longer waits for replies")
}

/// A reply or a status that HTTP/2 has not taken yet. Replies count as unread.
type Unsent = (Result<AnyMessage, Status>, Option<Counted>);

/// The replies of a handler, and the status that it ends with.
pub(super) struct ReplyStream {
    replies: mpsc::Receiver<Unsent>,
    context: Context,
    limit: Option<TimeLimit>,
    /// Counts the unread replies of the client while this stream exists.
    _visit: Visit,
}

impl ReplyStream {
    /// Starts the handler that `handle` makes from a sink. `limit` bounds its time.
    pub(super) fn start(
        context: Context,
        terms: &Terms,
        limit: Option<Duration>,
        handle: impl FnOnce(ResponseSink) -> BoxFuture<'static, Result<(), Status>>,
    ) -> Self {
        let (sender, replies) = mpsc::channel(ReplySink::<()>::CAPACITY);
        let visit = terms.peers.visit(context.peer_address(), &terms.limits);
        let handler = handle(ResponseSink {
            replies: sender.clone(),
            unread: Arc::clone(&visit.unread),
            most: terms.max_message_size,
        });
        let handler = terms.abandoned.counting(&context, handler);
        let handler = guarded(context.method(), handler);
        // A task of its own keeps the handler independent of how fast its caller reads.
        terms.handlers.spawn(async move {
            if let Err(status) = handler.await {
                // Fails only if the caller no longer waits.
                let _ = sender.send((Err(status), None)).await;
            }
        });
        Self {
            replies,
            context,
            limit: limit.map(TimeLimit::new),
            _visit: visit,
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
            && let Poll::Ready(status) = limit.poll_over(cx)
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
        self.context.abandon();
    }
}
