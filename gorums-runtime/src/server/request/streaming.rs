//! Streaming request bodies, with bounded read-ahead.

use std::error::Error;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::mem;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::{HeaderMap, HeaderValue, StatusCode, Version};
use http_body::{Body as _, Frame};
use tokio::time::{Instant, Sleep, sleep};
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::{Status, Streaming};

use super::decode::RequestDecoder;
use crate::rpc::status::is_of_transport;
use crate::rpc::{Alarm, Deadline, GRPC_TIMEOUT, MessageSize, Method};
use crate::server::limits::{Counted, StreamLimits, Visit};
use crate::util::{Mutex, debug_fields};

/// The requests of a call that takes a stream of them, until the call ends. Clones share them.
///
/// tonic's streams of requests also end when the client cancels the call. Half an upload would look like a whole one.
#[derive(Clone)]
pub(crate) struct Requests {
    body: Arc<Mutex<RequestBody>>,
    encoding: Option<CompressionEncoding>,
    max_message_size: MessageSize,
}

enum RequestBody {
    Open {
        body: Body,
        /// What was read of it already.
        ahead: Box<ReadAhead>,
        /// Whether an end that the body does not announce may be a reset of HTTP/2.
        can_be_reset: bool,
        /// The handler, while it waits for a request.
        reader: Option<Waker>,
        /// The client's deadline.
        late: Alarm,
    },
    /// The client has sent all of it.
    Whole,
    BrokenOff,
    /// The handler has left too much of it unread.
    Overrun,
}

impl Requests {
    /// Takes the requests out of the HTTP request that carries them. `ahead` reads them before the handler does.
    pub(crate) fn take(
        request: &mut http::Request<Body>,
        ahead: ReadAhead,
        max_message_size: MessageSize,
    ) -> Self {
        let encoding = request.headers().get("grpc-encoding");
        let timeout = request.headers().get(GRPC_TIMEOUT);
        let timeout = timeout.and_then(|timeout| timeout.to_str().ok());
        let deadline = Deadline::received(Instant::now(), timeout);
        Self {
            encoding: encoding.and_then(encoding_of),
            max_message_size,
            body: Arc::new(Mutex::new(RequestBody::Open {
                ahead: Box::new(ahead),
                body: mem::take(request.body_mut()),
                can_be_reset: request.version() == Version::HTTP_2,
                reader: None,
                late: deadline.alarm(),
            })),
        }
    }

    /// Decodes them for the handler of `M`.
    pub(crate) fn decode<M: Method>(&self) -> Streaming<M::Request> {
        // tonic takes it for a response, because it hides from handlers that a request was cancelled.
        Streaming::new_response(
            RequestDecoder::<M>(PhantomData),
            self.clone(),
            StatusCode::OK,
            self.encoding,
            Some(self.max_message_size.most()),
        )
    }

    /// Runs `handling`, and reads the requests that it leaves unread. HTTP/2 closes connections on which too many small ones
    /// wait.
    pub(crate) async fn read_ahead_of<F: Future>(self, handling: F) -> F::Output {
        let mut handling = pin!(handling);
        poll_fn(|cx| {
            let polled = handling.as_mut().poll(cx);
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
        let overrun = read.is_err();
        let dropped = overrun.then(|| mem::replace(&mut *shared, RequestBody::Overrun));
        drop(shared);
        drop(dropped);
        // The body wakes only who asked last, and that was not the reader.
        reader.inspect(Waker::wake_by_ref);
    }

    /// Ends them, because nobody waits for the handler any more. HTTP/2 then tells the client to send no others.
    pub(crate) fn break_off(&self) {
        let mut body = self.body.lock();
        if let RequestBody::Open { .. } = *body {
            let broken = mem::replace(&mut *body, RequestBody::BrokenOff);
            drop(body);
            if let RequestBody::Open { reader, .. } = broken {
                reader.inspect(Waker::wake_by_ref);
            }
        }
    }
}

/// tonic has refused other encodings before.
fn encoding_of(name: &HeaderValue) -> Option<CompressionEncoding> {
    match name.as_bytes() {
        #[cfg(feature = "gzip")]
        b"gzip" => Some(CompressionEncoding::Gzip),
        #[cfg(feature = "zstd")]
        b"zstd" => Some(CompressionEncoding::Zstd),
        _ => None,
    }
}

impl RequestBody {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Result<Frame<Bytes>, Status>> {
        let Self::Open {
            body,
            ahead,
            can_be_reset,
            reader,
            late,
        } = self
        else {
            return Poll::Ready(self.end(HeaderMap::new()));
        };
        let polled = match ahead.take() {
            Some(next) => Poll::Ready(next),
            None => Pin::new(&mut *body).poll_frame(cx),
        };
        let (next, trailers) = match polled {
            Poll::Pending => {
                *reader = Some(cx.waker().clone());
                ready!(Pin::new(late).poll(cx));
                (Self::BrokenOff, HeaderMap::new())
            }
            Poll::Ready(Some(Ok(frame))) => match frame.into_trailers() {
                Ok(trailers) => (Self::Whole, trailers),
                Err(frame) => return Poll::Ready(Ok(frame)),
            },
            // hyper hides a reset without an error code, as some proxies send it.
            Poll::Ready(None) if *can_be_reset && !body.is_end_stream() => {
                (Self::BrokenOff, HeaderMap::new())
            }
            Poll::Ready(None) => (Self::Whole, HeaderMap::new()),
            Poll::Ready(Some(Err(status))) => match status.source() {
                Some(source) if is_of_transport(source) => (Self::BrokenOff, HeaderMap::new()),
                _ => return Poll::Ready(Err(status)),
            },
        };
        *self = next;
        Poll::Ready(self.end(trailers))
    }

    /// How the requests have ended, as trailers of a response would say it.
    fn end(&self, mut trailers: HeaderMap) -> Result<Frame<Bytes>, Status> {
        match self {
            Self::Whole => {
                trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
                Ok(Frame::trailers(trailers))
            }
            Self::Overrun => Err(Status::resource_exhausted(
                "the handler has left more requests unread than its client may have waiting (StreamLimits::backlog)",
            )),
            _ => Err(Status::cancelled(
                "the stream of requests broke off before its end: the caller gave up, or its connection is lost",
            )),
        }
    }
}

impl http_body::Body for Requests {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        self.body.lock().poll_frame(cx).map(Some)
    }
}

debug_fields!(Requests, |_| {});

/// The bytes from which on h2 does not count a frame as small. What unread frames lack counts against their connection, which
/// is closed in the end, whatever its other calls do.
const SMALL: usize = 256;

/// How many bytes of frames that are not small are read ahead at once, because small ones may follow them. HTTP/2's flow control
/// holds the client back after that.
const LARGE: usize = 1024 * 1024;

/// How long a handler reads nothing before as many of them are read again: the next small ones may be behind those.
const PAUSE: Duration = Duration::from_millis(100);

/// The most bytes that a handler gets at once.
const PIECE: usize = 64 * 1024;

/// The most frames that are read in one go.
const FRAMES: usize = 1024;

/// What a body yields.
type Next = Option<Result<Frame<Bytes>, Status>>;

/// What was read of a stream of requests before its handler asked for it, so that small frames do not stay in HTTP/2.
pub(crate) struct ReadAhead {
    bytes: BytesMut,
    /// How many of the bytes came in frames that are not small.
    large: usize,
    /// How many of those may be read.
    most_large: usize,
    /// Until more of them may.
    pause: Option<Pin<Box<Sleep>>>,
    /// How the body ended behind them.
    end: Option<Next>,
    limits: StreamLimits,
    /// Counts the bytes among the peer's waiting requests.
    counted: Counted,
    _visit: Visit,
}

/// The handler has left more unread than its client may have waiting.
pub(crate) struct Overrun;

impl ReadAhead {
    /// Reads ahead within `limits`. What it reads counts as that of the peer who has the `visit`.
    pub(crate) fn new(limits: StreamLimits, visit: Visit) -> Self {
        Self {
            bytes: BytesMut::new(),
            large: 0,
            most_large: LARGE,
            pause: None,
            end: None,
            limits,
            counted: Counted::new(&visit.backlog, 0),
            _visit: visit,
        }
    }

    /// Reads what has arrived of `body`. Returns whether that was anything.
    ///
    /// # Errors
    ///
    /// If too much waits.
    pub(crate) fn read(&mut self, body: &mut Body, cx: &mut Context<'_>) -> Result<bool, Overrun> {
        for read in 0..FRAMES {
            // Small frames are read even if that fails their stream: in HTTP/2, they would cost the client its connection.
            let has_only_small = !self.bytes.is_empty() && self.large == 0;
            let may_read = has_only_small || !self.counted.is_full();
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

    /// What the handler gets next, if anything was read ahead.
    pub(crate) fn take(&mut self) -> Option<Next> {
        if self.bytes.is_empty() {
            return self.end.take();
        }
        let piece = self.bytes.split_to(self.bytes.len().min(PIECE)).freeze();
        self.counted.set(self.bytes.len());
        if self.bytes.is_empty() {
            self.bytes = BytesMut::new();
            self.large = 0;
            self.most_large = LARGE;
        }
        self.pause = None;
        Some(Some(Ok(Frame::data(piece))))
    }

    /// Whether the next frame may be a large one.
    fn may_read_large(&mut self, cx: &mut Context<'_>) -> bool {
        if self.large < self.most_large {
            return true;
        }
        if self.bytes.len() + LARGE > self.limits.backlog_bytes {
            return false;
        }
        let pause = self.pause.get_or_insert_with(|| Box::pin(sleep(PAUSE)));
        let is_over = pause.as_mut().poll(cx).is_ready();
        if is_over {
            self.pause = None;
            self.most_large += LARGE;
        }
        is_over
    }

    fn push(&mut self, data: &[u8]) -> Result<(), Overrun> {
        let is_full = self.bytes.len() + data.len() > self.limits.backlog_bytes;
        if !self.bytes.is_empty() && (is_full || self.counted.is_full()) {
            return Err(Overrun);
        }
        self.bytes.extend_from_slice(data);
        if data.len() >= SMALL {
            self.large += data.len();
        }
        self.counted.set(self.bytes.len());
        Ok(())
    }
}
