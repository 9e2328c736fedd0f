//! Streaming request bodies, with bounded read-ahead.

use std::error::Error;
use std::future::poll_fn;
use std::mem;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::HeaderMap;
use http_body::{Body as _, Frame};
use tokio::time::{Sleep, sleep};
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::{Status, Streaming};

use super::assembler::{Assembler, encoding_of};
use super::memory::CallMemory;
use super::relay;
use crate::rpc::status::is_transport_error;
use crate::rpc::{Deadline, DeadlineTimer, MessageSize, Method};
use crate::server::limits::{QuotaGuard, StreamLimits};
use crate::util::{ByteBudget, Mutex, Reservation, debug_fields};

/// The request body of a client-streaming call. Clones share the body.
///
/// tonic 0.14 ends a request stream normally when the client cancels, so a partial upload would
/// look complete. This type yields an error instead.
#[derive(Clone)]
pub(crate) struct RequestStream {
    body: Arc<Mutex<RequestBody>>,
    encoding: Option<CompressionEncoding>,
    max_message_size: MessageSize,
}

enum RequestBody {
    Open {
        body: Body,
        ahead: Box<ReadAhead>,
        assembler: Option<Box<Assembler>>,
        /// The handler's waker, while it waits for a request.
        reader: Option<Waker>,
        /// Expires at the client's deadline.
        timer: DeadlineTimer,
    },
    /// The client has finished sending.
    Complete,
    Aborted,
    /// The read-ahead buffer overflowed.
    Overflow,
}

impl RequestStream {
    /// Takes the body out of `request`.
    pub(crate) fn take(
        request: &mut http::Request<Body>,
        ahead: ReadAhead,
        memory: Option<CallMemory>,
        max_message_size: MessageSize,
    ) -> Self {
        let encoding = request.headers().get("grpc-encoding");
        let deadline = Deadline::received(request.headers());
        let assembler = memory.map(|it| Assembler::new(it, request.headers(), max_message_size));
        Self {
            encoding: encoding.and_then(encoding_of),
            max_message_size,
            body: Arc::new(Mutex::new(RequestBody::Open {
                ahead: Box::new(ahead),
                assembler: assembler.map(Box::new),
                body: mem::take(request.body_mut()),
                reader: None,
                timer: deadline.timer(),
            })),
        }
    }

    /// Returns the stream of decoded requests for the handler of `M`.
    pub(crate) fn decode<M: Method>(&self) -> Streaming<M::Request> {
        relay::requests::<M>(self.messages())
    }

    fn messages(&self) -> Messages {
        let is_raw = matches!(
            *self.body.lock(),
            RequestBody::Open {
                assembler: None,
                ..
            }
        );
        Messages {
            body: Arc::clone(&self.body),
            assembler: is_raw
                .then(|| Assembler::without_budget(self.encoding, self.max_message_size)),
        }
    }

    /// Runs `handler` while buffering the requests that it has not read yet. h2 0.4 closes a
    /// connection that has too many small unread frames.
    pub(crate) async fn read_ahead_of<F: Future>(self, handler: F) -> F::Output {
        let mut handler = pin!(handler);
        poll_fn(|cx| {
            let polled = handler.as_mut().poll(cx);
            if polled.is_pending() {
                self.read_ahead(cx);
            }
            polled
        })
        .await
    }

    fn read_ahead(&self, cx: &mut Context<'_>) {
        let mut shared = self.body.lock();
        let RequestBody::Open {
            body,
            ahead,
            reader,
            ..
        } = &mut *shared
        else {
            return;
        };
        let read = ahead.read(body, cx);
        if let Ok(false) = read {
            return;
        }
        let reader = reader.take();
        let overflow = read.is_err();
        let dropped = overflow.then(|| mem::replace(&mut *shared, RequestBody::Overflow));
        drop(shared);
        drop(dropped);
        // Polling the body replaced the reader's waker, so wake the reader here.
        reader.inspect(Waker::wake_by_ref);
    }

    /// Drops the body of a cancelled call. HTTP/2 then tells the client to stop sending.
    pub(crate) fn abort(&self) {
        let mut body = self.body.lock();
        if let RequestBody::Open { .. } = *body {
            let broken = mem::replace(&mut *body, RequestBody::Aborted);
            drop(body);
            if let RequestBody::Open { reader, .. } = broken {
                reader.inspect(Waker::wake_by_ref);
            }
        }
    }
}

impl RequestBody {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Result<Frame<Bytes>, Status>> {
        let Self::Open {
            body,
            ahead,
            assembler,
            reader,
            timer,
        } = self
        else {
            return Poll::Ready(self.end(HeaderMap::new()));
        };
        let mut next = |cx: &mut Context<'_>| match ahead.take() {
            Some(next) => Poll::Ready(next),
            None => Pin::new(&mut *body).poll_frame(cx),
        };
        let polled = match assembler {
            Some(assembler) => assembler.poll_frame(cx, next),
            None => next(cx),
        };
        let (next, trailers) = match polled {
            Poll::Pending => {
                *reader = Some(cx.waker().clone());
                ready!(Pin::new(timer).poll(cx));
                (Self::Aborted, HeaderMap::new())
            }
            Poll::Ready(Some(Ok(frame))) => match frame.into_trailers() {
                Ok(trailers) => (Self::Complete, trailers),
                Err(frame) => return Poll::Ready(Ok(frame)),
            },
            Poll::Ready(None) => {
                assembler.as_deref().map_or(Ok(()), Assembler::check_end)?;
                (Self::Complete, HeaderMap::new())
            }
            Poll::Ready(Some(Err(status))) => match status.source() {
                Some(source) if is_transport_error(source) => (Self::Aborted, HeaderMap::new()),
                _ => return Poll::Ready(Err(status)),
            },
        };
        *self = next;
        Poll::Ready(self.end(trailers))
    }

    /// Returns the body's final frame: its trailers if it is complete, or an error.
    fn end(&self, trailers: HeaderMap) -> Result<Frame<Bytes>, Status> {
        match self {
            Self::Complete => Ok(Frame::trailers(trailers)),
            Self::Overflow => Err(Status::resource_exhausted(
                "the handler has left too many requests unread (StreamLimits::backlog)",
            )),
            _ => Err(Status::cancelled(
                "the request stream ended early: the call was cancelled, or its connection was lost",
            )),
        }
    }
}

debug_fields!(RequestStream, |_| {});

/// A reader of the encoded messages in a [`RequestStream`].
pub(super) struct Messages {
    body: Arc<Mutex<RequestBody>>,
    /// The assembler of a call without a memory budget. It outlives an aborted body, so that the
    /// handler still gets the other messages of the current frame.
    assembler: Option<Assembler>,
}

impl Messages {
    /// Polls for the next whole message, or for the trailers of a complete stream.
    pub(super) fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Next> {
        let next = |cx: &mut Context<'_>| self.body.lock().poll_frame(cx).map(Some);
        match &mut self.assembler {
            Some(assembler) => assembler.poll_frame(cx, next),
            None => next(cx),
        }
    }
}

/// h2 0.4 charges `256 - len` bytes for each unread DATA frame shorter than this, and closes the
/// whole connection when the total is too high.
const SMALL_FRAME_BYTES: usize = 256;

/// Bytes of large frames to read ahead in one step, to reach any small frames behind them. Beyond
/// that, HTTP/2 flow control applies backpressure.
const READ_AHEAD_STEP_BYTES: usize = 1024 * 1024;

/// Time that the handler must be idle before the next read-ahead step.
const READ_AHEAD_INTERVAL: Duration = Duration::from_millis(100);

/// Max bytes passed to the assembler at once.
const MAX_CHUNK_BYTES: usize = 64 * 1024;

/// Max frames read before yielding.
const MAX_FRAMES_PER_POLL: usize = 1024;

type Next = Option<Result<Frame<Bytes>, Status>>;

/// A buffer that moves request data out of h2 before the handler asks for it.
pub(crate) struct ReadAhead {
    bytes: BytesMut,
    /// Buffered bytes that arrived in large frames.
    large: usize,
    /// The current limit on `large`.
    max_large: usize,
    /// Expires when `max_large` may be raised.
    pause: Option<Pin<Box<Sleep>>>,
    /// The trailers, error or end that followed the buffered bytes.
    end: Option<Next>,
    limits: StreamLimits,
    /// Charges the buffer to the address's backlog budget.
    reservation: Reservation,
    /// Charges the buffer to the account of its connection, if that can be throttled.
    memory: Reservation,
    _quota: QuotaGuard,
}

/// The read-ahead buffer exceeded the backlog limit.
pub(crate) struct Overflow;

impl ReadAhead {
    pub(crate) fn new(
        limits: StreamLimits,
        quota: QuotaGuard,
        account: Option<&Arc<ByteBudget>>,
    ) -> Self {
        Self {
            bytes: BytesMut::new(),
            large: 0,
            max_large: READ_AHEAD_STEP_BYTES,
            pause: None,
            end: None,
            limits,
            reservation: Reservation::new(&quota.backlog, 0),
            memory: account
                .map(|it| Reservation::new(it, 0))
                .unwrap_or_default(),
            _quota: quota,
        }
    }

    /// Buffers the available frames of `body`, and returns whether there were any.
    pub(crate) fn read(&mut self, body: &mut Body, cx: &mut Context<'_>) -> Result<bool, Overflow> {
        for read in 0..MAX_FRAMES_PER_POLL {
            // Read small frames even if that overflows this stream. Left in h2, they would close
            // the whole connection.
            let has_only_small = !self.bytes.is_empty() && self.large == 0;
            // A throttled connection brings no further frames.
            let may_read =
                (has_only_small || !self.reservation.is_full()) && !self.memory.is_full();
            if self.end.is_some() || !may_read || !self.may_read_large(cx) {
                return Ok(read > 0);
            }
            let Poll::Ready(next) = Pin::new(&mut *body).poll_frame(cx) else {
                return Ok(read > 0);
            };
            match next.map(|next| next.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => self.push(&data)?,
                Some(Ok(Err(frame))) => self.end = Some(Some(Ok(frame))),
                Some(Err(status)) => self.end = Some(Some(Err(status))),
                None => self.end = Some(None),
            }
        }
        cx.waker().wake_by_ref();
        Ok(true)
    }

    /// Returns the next buffered item, if any.
    pub(crate) fn take(&mut self) -> Option<Next> {
        if self.bytes.is_empty() {
            return self.end.take();
        }
        let chunk = self
            .bytes
            .split_to(self.bytes.len().min(MAX_CHUNK_BYTES))
            .freeze();
        self.reservation.set(self.bytes.len());
        if self.bytes.is_empty() {
            self.bytes = BytesMut::new();
            self.memory.set(0);
            self.large = 0;
            self.max_large = READ_AHEAD_STEP_BYTES;
        }
        self.pause = None;
        Some(Some(Ok(Frame::data(chunk))))
    }

    /// Returns whether there is allowance for another large frame.
    fn may_read_large(&mut self, cx: &mut Context<'_>) -> bool {
        if self.large < self.max_large {
            return true;
        }
        if self.bytes.len() + READ_AHEAD_STEP_BYTES > self.limits.backlog_bytes {
            return false;
        }
        let pause = self
            .pause
            .get_or_insert_with(|| Box::pin(sleep(READ_AHEAD_INTERVAL)));
        let is_over = pause.as_mut().poll(cx).is_ready();
        if is_over {
            self.pause = None;
            self.max_large += READ_AHEAD_STEP_BYTES;
        }
        is_over
    }

    fn push(&mut self, data: &[u8]) -> Result<(), Overflow> {
        let is_full = self.bytes.len() + data.len() > self.limits.backlog_bytes;
        if !self.bytes.is_empty() && (is_full || self.reservation.is_full()) {
            return Err(Overflow);
        }
        let capacity = self.bytes.capacity();
        self.bytes.extend_from_slice(data);
        if data.len() >= SMALL_FRAME_BYTES {
            self.large += data.len();
        }
        self.reservation.set(self.bytes.len());
        // The part that the handler has read is freed only when the buffer moves.
        if self.bytes.capacity() != capacity {
            self.memory.set(self.bytes.capacity());
        }
        Ok(())
    }
}
