//! The read loop of a node stream.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::driver::Driver;
use super::failures::StreamEnd;
use super::keepalive::{KeepaliveMonitor, KeepaliveSender};
use super::request::BatchArrival;
use super::reverse::ReverseCalls;
use crate::net::channel::ConnectionHandle;
use crate::rpc::ServerId;
use crate::rpc::status::is_local;
use crate::wire::{
    CallId, Control, FROM_SERVER, Grant, INITIAL_CREDIT_BYTES, MessageHeader, MessageReader,
    MethodName, RECEIPTS, Received, RpcStatus, StreamMessage, StreamNumber, Usage, Waiting,
};

/// The reader yields after this many reads or bytes, so that callers can consume replies before
/// they reach the reply limit.
const READS_PER_YIELD: u32 = 64;
const BYTES_PER_YIELD: u64 = 256 * 1024;

/// The maximum number of wake-ups deferred to the end of a batch.
const MAX_DEFERRED_WAKES: usize = 64;

/// Delivers the messages that arrive on one stream.
pub(super) struct Reader<'a> {
    pub(super) driver: &'a Driver,
    pub(super) stream: StreamNumber,
    pub(super) messages: MessageReader,
    pub(super) keepalive: KeepaliveMonitor,
    pub(super) own_keepalive: Option<KeepaliveSender>,
    /// Cancelled when the server announces a GOAWAY inside the stream.
    pub(super) goaway_notice: CancellationToken,
    pub(super) connection: ConnectionHandle,
    pub(super) server: Option<ServerId>,
    /// When the stream started sending requests.
    pub(super) opened: Instant,
    /// The node's reverse calls, if this client accepts them.
    pub(super) reverse: Option<Arc<ReverseCalls>>,
    /// Whether a request was answered. A node can send other messages at will, so they do not reset
    /// the back-off.
    pub(super) replied: bool,
    /// The calls to wake.
    pub(super) woken: Vec<Waker>,
}

impl Reader<'_> {
    /// Delivers messages until the stream ends, and returns the reason.
    pub(super) async fn read(mut self) -> StreamEnd {
        let status = self.until_end().await;
        let action = self.driver.failures.action(self.opened, self.replied);
        StreamEnd::new(self.driver.opener.broken(status), action)
    }

    async fn until_end(&mut self) -> Status {
        let mut reads_since_yield = 0;
        let mut bytes_at_yield = 0;

        loop {
            let mut is_silent = false;
            let more = poll_fn(|cx| {
                self.send_keepalive_if_due(cx);
                let received_at = self.messages.received_at();
                if let Poll::Ready(more) = self.messages.poll_more(cx) {
                    return Poll::Ready(more);
                }

                let status = ready!(self.keepalive.poll(received_at, cx));
                // Another stream on this connection would be just as silent.
                self.connection.abort();
                is_silent = true;
                Poll::Ready(Err(status))
            })
            .await;

            match more {
                Ok(true) => {}
                Ok(false) => {
                    self.mark_departed();
                    self.driver.state.lock().complete(self.stream);
                    return Status::unavailable("the node ended the stream");
                }
                Err(status) => {
                    let is_from_trailers = !is_silent && !is_local(&status);
                    if is_from_trailers {
                        self.mark_departed();
                    }
                    return status;
                }
            }

            let delivered = self.deliver_all();
            // Even after an error: the end of the stream wakes only unanswered calls.
            self.woken.drain(..).for_each(Waker::wake);
            if let Err(status) = delivered {
                return status;
            }

            reads_since_yield += 1;
            if reads_since_yield == READS_PER_YIELD
                || self.messages.bytes() - bytes_at_yield >= BYTES_PER_YIELD
            {
                reads_since_yield = 0;
                bytes_at_yield = self.messages.bytes();
                // A node that sends continuously must not monopolize the thread.
                tokio::task::yield_now().await;
            }
        }
    }

    /// Tells the reverse calls that the node ended the stream itself.
    fn mark_departed(&self) {
        if let Some(reverse) = &self.reverse {
            reverse.mark_departed();
        }
    }

    #[inline]
    fn send_keepalive_if_due(&mut self, cx: &mut Context<'_>) {
        let Some(sender) = &mut self.own_keepalive else {
            return;
        };
        if let Some(frame) = sender.poll(self.messages.bytes(), cx) {
            self.driver.state.lock().notify(self.stream, &frame);
        }
    }

    /// Delivers the messages that have arrived. The caller must wake the calls left in `woken`.
    fn deliver_all(&mut self) -> Result<(), Status> {
        let Self {
            driver,
            stream,
            messages,
            reverse,
            replied,
            woken,
            goaway_notice,
            ..
        } = self;
        let mut arrival = BatchArrival {
            opened: self.opened,
            at: messages.received_at(),
            is_first: true,
            measures_each: driver.info.health.measures_every_reply(),
            server: self.server,
        };

        while let Some(raw) = messages.next()? {
            let received = raw.decode();
            let Received::Message(message) = &received else {
                handle_invalid(driver, *stream, received, reverse.is_some(), &arrival);
                continue;
            };

            if let Some(reverse) = reverse
                && is_reverse_call(message)
            {
                handle_reverse(driver, *stream, reverse, message, raw.bytes);
                continue;
            }

            match Control::from_callee(message) {
                Some(Control::GoAway) => goaway_notice.cancel(),
                Some(Control::Grant(grant)) => driver.state.grant(*stream, grant),
                _ => {
                    let is_answer = driver.deliver(*stream, message, &arrival, woken);
                    if is_answer {
                        *replied = true;
                        arrival.is_first = false;
                    }
                }
            }

            if woken.len() == MAX_DEFERRED_WAKES {
                woken.drain(..).for_each(Waker::wake);
            }
        }

        // An incomplete message may be the start of a reverse call.
        if let Some(reverse) = reverse
            && !messages.is_between_messages()
        {
            reverse.mark_active();
        }
        Ok(())
    }
}

/// Passes a reverse call or its control message to the session. `encoded` holds the bytes of
/// `message`.
#[inline]
fn handle_reverse(
    driver: &Driver,
    stream: StreamNumber,
    reverse: &ReverseCalls,
    message: &StreamMessage<'_>,
    encoded: &[u8],
) {
    match Control::from_caller(message) {
        Some(Ok(Control::Cancel(_))) => {
            reverse.pass_control(encoded);
        }
        Some(Ok(Control::Usage(usage))) => {
            reverse.set_waiting(usage.waiting != Waiting::Nothing);
            let has_session = reverse.pass_control(encoded);
            if !has_session {
                grant_for_rejections(driver, stream, usage);
            }
        }
        _ => {
            if let Err(status) = reverse.enqueue(encoded) {
                reject(driver, stream, message, &status);
            }
        }
    }
}

/// Handles an oversized or malformed message.
#[cold]
fn handle_invalid(
    driver: &Driver,
    stream: StreamNumber,
    received: Received<'_>,
    accepts_calls: bool,
    arrival: &BatchArrival,
) {
    let limit = driver.opener.max_message_size();
    match received {
        Received::TooLarge(message, bytes) if accepts_calls && is_reverse_call(&message) => {
            reject(driver, stream, &message, &limit.exceeded("request", bytes));
        }
        Received::TooLarge(message, bytes) => {
            let status = limit.exceeded("reply", bytes);
            fail(driver, stream, message, &status, arrival);
        }
        Received::Message(_) | Received::Malformed(_) => driver.call_ids.ignore(1),
    }
}

/// Returns `true` if the message belongs to a reverse call.
fn is_reverse_call(message: &StreamMessage<'_>) -> bool {
    message.call_id() & FROM_SERVER != 0
}

/// Fails the call whose reply is too large.
#[cold]
fn fail(
    driver: &Driver,
    stream: StreamNumber,
    reply: StreamMessage<'_>,
    status: &Status,
    arrival: &BatchArrival,
) {
    let mut woken = Vec::new();
    driver.deliver(stream, &reply.failed(status), arrival, &mut woken);
    woken.into_iter().for_each(Waker::wake);
}

/// Grants credit for reverse calls while no session handles them, so that they fail instead of
/// waiting.
#[cold]
fn grant_for_rejections(driver: &Driver, stream: StreamNumber, usage: Usage) {
    let grant = Grant(usage.used.saturating_add(INITIAL_CREDIT_BYTES));
    let frame = Control::Grant(grant).encode_for(FROM_SERVER);
    driver.state.lock().notify(stream, &frame);
}

/// Rejects a reverse call. The rejection is dropped if the node has stopped reading.
#[cold]
fn reject(driver: &Driver, stream: StreamNumber, request: &StreamMessage<'_>, status: &Status) {
    let status = RpcStatus::from_status(status);
    let header = MessageHeader {
        call_id: request.call_id(),
        method: Some(MethodName::Received(request.method())),
        status: Some(&status),
        // The call never reaches the session, which sends the receipts.
        entry: CallId::is_one_way(request.call_id()).then_some((RECEIPTS, b"")),
        ..MessageHeader::default()
    };

    if let Ok(frame) = header.encode_empty() {
        driver.state.lock().notify(stream, &frame);
    }
}
