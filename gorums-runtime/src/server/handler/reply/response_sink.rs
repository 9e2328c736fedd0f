//! The channel from a streaming handler to its plain gRPC response.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use futures::future::{FusedFuture, select};
use futures::{FutureExt, Stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tonic::Status;

use super::end::{Cause, ReplyStreamEnd, refuse_reply};
use crate::rpc::status::sendable;
use crate::rpc::{AnyMessage, MessageSize, PREFIX_BYTES};
use crate::server::handler::buffer_limit::BufferLimit;
use crate::server::handler::context::Context;
use crate::server::handler::future::HandlerFuture;
use crate::server::handler::run::guarded;
use crate::server::handler::shared::ServerShared;
use crate::server::handler::time_limit::HandlerTimeout;
use crate::server::limits::QuotaGuard;
use crate::util::{ByteBudget, Reservation, delayable};
use crate::wire::{AddressReplies, ReplyBudget, SINK_BUFFER_BYTES};

/// The number of small replies that a call buffers even if memory is short.
pub(super) const SLOTS: usize = 16;

/// The size up to which [`SLOTS`] bounds the replies of a call well enough.
const MAX_UNCHARGED_BYTES: usize = 1024;

/// The sender for the replies of a plain gRPC call.
pub(crate) struct ResponseSink {
    replies: mpsc::UnboundedSender<Buffered>,
    /// The permits for [`SLOTS`] replies. Further ones need plenty of memory.
    slots: Arc<Semaphore>,
    budget: Arc<ReplyBudget>,
    /// The call's part of the budget.
    unread: Arc<ByteBudget>,
    max: MessageSize,
    pub(super) end: ReplyStreamEnd,
}

impl ResponseSink {
    /// Converts this into a sink for the failures of one-way messages. It has a small budget of its
    /// own, because waiting for the client's would hold up the next message.
    pub(crate) fn for_failures(self) -> Self {
        const MAX_UNREAD_BYTES: usize = 8 * 1024;

        let budget = ReplyBudget::new(&AddressReplies::default());
        Self {
            unread: budget.for_call(MAX_UNREAD_BYTES),
            budget,
            ..self
        }
    }

    pub(super) async fn send(
        &self,
        reply: AnyMessage,
        limit: Option<&BufferLimit>,
    ) -> Result<(), Status> {
        if !self.end.accepts_replies() {
            return refuse_reply().await;
        }

        let bytes = reply.encoded_len();
        if let Err(status) = self.max.check("reply", bytes) {
            self.end.close(Cause::Failed(status.clone()));
            return Err(status);
        }

        let permit = match limit {
            Some(limit) => tokio::select! {
                biased;
                permit = limit.acquire(PREFIX_BYTES + bytes) => Some(permit),
                () = self.ended() => return refuse_reply().await,
            },
            None => None,
        };
        let room = tokio::select! {
            biased;
            room = self.reserve(bytes) => room,
            room = self.reserve_spare(bytes) => room,
            () = self.ended() => return refuse_reply().await,
        };

        let buffered = Buffered::Reply {
            reply,
            _room: room,
            _limit_permit: permit,
        };
        if self.replies.send(buffered).is_err() {
            return refuse_reply().await;
        }
        Ok(())
    }

    /// Waits until the call takes no more replies.
    async fn ended(&self) {
        // Few replies wait, and this large future would be moved with each of them.
        let interrupted = Box::pin(self.end.context().interrupted());
        select(pin!(self.replies.closed()), interrupted).await;
    }

    /// Waits for one of the call's slots, and then in line for the budget.
    async fn reserve(&self, bytes: usize) -> Room {
        let slot = Arc::clone(&self.slots).acquire_owned().await.ok();
        let charge = if bytes > MAX_UNCHARGED_BYTES {
            Some(self.budget.reserve_for(&self.unread, bytes).await)
        } else {
            None
        };

        Room {
            _slot: slot,
            _charge: charge,
        }
    }

    /// Waits for room beyond the slots, so that a client's pause does not block the sender at once.
    async fn reserve_spare(&self, bytes: usize) -> Room {
        // The minimum charge bounds the number of replies.
        let bytes = bytes.max(MAX_UNCHARGED_BYTES);
        let max_bytes = SINK_BUFFER_BYTES.saturating_add(bytes.saturating_mul(SLOTS));

        self.unread
            .wait_until(|| self.unread.bytes() + bytes <= max_bytes.min(self.budget.spare_bytes()))
            .await;

        Room {
            _slot: None,
            _charge: Some(Reservation::new(&self.unread, bytes)),
        }
    }
}

/// An item that waits for the response to take it.
enum Buffered {
    /// A reply, with the resources that it holds meanwhile.
    Reply {
        reply: AnyMessage,
        _room: Room,
        _limit_permit: Option<OwnedSemaphorePermit>,
    },
    End(Result<(), Status>),
}

/// A reply's slot in its sink, and its charge to the client's budget.
struct Room {
    _slot: Option<OwnedSemaphorePermit>,
    _charge: Option<Reservation>,
}

/// The replies and final status of a server-streaming plain gRPC call.
pub(crate) struct ReplyStream {
    replies: mpsc::UnboundedReceiver<Buffered>,
    has_ended: bool,
    unread: Arc<ByteBudget>,
    context: Context,
    timeout: Option<HandlerTimeout>,
    shared: Arc<ServerShared>,
    /// Keeps the byte budget of the client's address alive.
    _quota: QuotaGuard,
}

impl ReplyStream {
    /// Spawns the handler that `handle` returns.
    pub(crate) fn start(
        context: Context,
        shared: &Arc<ServerShared>,
        timeout: Option<Duration>,
        handle: impl FnOnce(ResponseSink) -> HandlerFuture,
    ) -> Self {
        let (sender, replies) = mpsc::unbounded_channel();
        let quota = shared.quotas.quota(context.peer_address(), &shared.limits);
        let budget = Arc::clone(&quota.replies);
        let unread = budget.for_call(SINK_BUFFER_BYTES);

        let (sink_end, call_end) = ReplyStreamEnd::pair(context.clone());
        let handler = handle(ResponseSink {
            replies: sender.clone(),
            slots: Arc::new(Semaphore::new(SLOTS)),
            budget: Arc::clone(&budget),
            unread: Arc::clone(&unread),
            max: shared.max_message_size.for_replies(context.method()),
            end: sink_end,
        });
        let handler = shared.count_if_cancelled(&context, handler);
        let handler = guarded(context.method(), handler);

        let task_context = context.clone();
        let call = Arc::clone(&unread);
        // A separate task lets the handler run even while the client is not reading.
        shared.handlers.spawn(delayable(async move {
            // The handler may hold a large reply while it waits to send.
            if !task_context.is_one_way() {
                tokio::select! {
                    biased;
                    () = budget.wait_for_call_room(&call) => {}
                    () = sender.closed() => return,
                }
            }

            let mut handler = pin!(handler.fuse());
            let outcome = call_end.outcome(handler.as_mut()).await;
            // Fails only if the call was cancelled.
            let _ = sender.send(Buffered::End(outcome.map(drop)));

            if !handler.is_terminated() {
                task_context.cancel();
                let _ = handler.await;
            }
        }));

        Self {
            replies,
            has_ended: false,
            unread,
            context,
            timeout: timeout.map(HandlerTimeout::new),
            shared: Arc::clone(shared),
            _quota: quota,
        }
    }

    /// Returns an empty reservation in the call's account.
    pub(crate) fn charge(&self) -> Reservation {
        Reservation::new(&self.unread, 0)
    }
}

impl Stream for ReplyStream {
    type Item = Result<AnyMessage, Status>;

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut std::task::Context<'_>,
    ) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        if let Some(timeout) = &mut self.timeout
            && let Poll::Ready(status) = timeout.poll_expired(cx)
        {
            self.replies.close();
            return Poll::Ready(Some(Err(status)));
        }

        let outcome = match ready!(self.replies.poll_recv(cx)) {
            Some(Buffered::Reply { reply, .. }) => return Poll::Ready(Some(Ok(reply))),
            Some(Buffered::End(outcome)) => outcome,
            None => Err(Status::unavailable("the server's runtime has shut down")),
        };

        self.has_ended = true;
        match outcome {
            Ok(()) => Poll::Ready(None),
            Err(status) => Poll::Ready(Some(Err(sendable(status)))),
        }
    }
}

impl Drop for ReplyStream {
    fn drop(&mut self) {
        let has_departed = false;
        self.context.disconnect(&self.shared.orphans, has_departed);
    }
}
