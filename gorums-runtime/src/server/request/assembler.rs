//! Reads the messages of a plain gRPC request within the memory budget.
//!
//! tonic 0.14 allocates a message's buffer as soon as it knows the length, and keeps it until the
//! call ends. So the messages are assembled here. tonic sees an empty message in place of each, and
//! the real one bypasses it.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures::FutureExt;
use http::{HeaderMap, HeaderValue};
use http_body::Frame;
use http_body_util::Full;
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::{Status, Streaming};

use super::memory::{Admission, CallMemory};
use crate::rpc::{AnyCodec, MessageSize, PREFIX_BYTES, decode_prefix};
use crate::server::limits::PolledFrame;

pub(super) const EMPTY_MESSAGE: &[u8] = &[0; PREFIX_BYTES];

/// The charge of a compressed message between its admission and its decompression, unless the size
/// limit is lower.
const PROVISIONAL_BYTES: usize = 4 * 1024 * 1024;

/// A reader that takes each message from a request body once its call has memory for it.
pub(crate) struct Assembler {
    /// `None` if no budget applies to the call.
    memory: Option<CallMemory>,
    encoding: Option<CompressionEncoding>,
    limit: MessageSize,
    stage: Stage,
    is_first: bool,
    /// The wait that precedes the current stage.
    admission: Option<Admission>,
    /// The current message so far, with its prefix.
    message: Vec<u8>,
    /// The input after that.
    rest: Bytes,
    /// The offset in the body at which `rest` ends. Further input may be buffered elsewhere.
    offset: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Prefix,
    /// The message has this size with its prefix.
    Payload(usize),
    Decompression,
    /// The handler has the message.
    Delivered,
}

impl Assembler {
    pub(crate) fn new(memory: CallMemory, headers: &HeaderMap, limit: MessageSize) -> Self {
        memory.expect(0);
        let encoding = headers.get("grpc-encoding").and_then(encoding_of);
        Self {
            memory: Some(memory),
            ..Self::without_budget(encoding, limit)
        }
    }

    pub(super) fn without_budget(
        encoding: Option<CompressionEncoding>,
        limit: MessageSize,
    ) -> Self {
        Self {
            memory: None,
            encoding,
            limit,
            stage: Stage::Prefix,
            is_first: true,
            admission: None,
            message: Vec::new(),
            rest: Bytes::new(),
            offset: 0,
        }
    }

    /// Reads the `body` of a call with one request, which stays charged until the [`CallMemory`] is
    /// dropped.
    pub(crate) fn single(self, body: Body) -> Body {
        Body::new(SingleRequest {
            assembler: self,
            body,
        })
    }

    /// Returns the next whole message, or the trailers. `next` polls the body.
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
        mut next: impl FnMut(&mut Context<'_>) -> PolledFrame,
    ) -> PolledFrame {
        loop {
            if let Some(admission) = &mut self.admission {
                let admitted = ready!(admission.poll_unpin(cx));
                self.admission = None;
                admitted.map_err(|_| Status::unavailable("the server is shutting down"))??;
            }

            let len = match self.stage {
                Stage::Prefix => PREFIX_BYTES,
                Stage::Payload(len) => len,
                Stage::Decompression => {
                    let message = self.decompress()?;
                    return Poll::Ready(Some(Ok(self.deliver(message))));
                }
                Stage::Delivered => {
                    self.stage = Stage::Prefix;
                    self.is_first = false;
                    if let Some(memory) = &self.memory {
                        memory.release(self.rest.len());
                    }
                    continue;
                }
            };

            if self.fill(len) {
                if let Some(message) = self.advance() {
                    return Poll::Ready(Some(Ok(self.deliver(message))));
                }
                continue;
            }

            match ready!(next(cx)?).map(Frame::into_data) {
                Some(Ok(data)) => {
                    self.offset += data.len() as u64;
                    self.rest = data;
                }
                Some(Err(trailers)) if self.message.is_empty() => {
                    return Poll::Ready(Some(Ok(trailers)));
                }
                // The caller can tell a reset from a truncated message.
                None => return Poll::Ready(None),
                Some(Err(_)) => return Poll::Ready(Some(Err(truncated()))),
            }
        }
    }

    /// Returns whether the assembler holds input that it has not delivered.
    pub(super) fn has_input(&self) -> bool {
        !self.message.is_empty() || !self.rest.is_empty()
    }

    /// Returns an error if the input has ended within a message.
    pub(crate) fn check_end(&self) -> Result<(), Status> {
        if self.message.is_empty() {
            Ok(())
        } else {
            Err(truncated())
        }
    }

    /// Moves input to the message until that has `len` bytes. Returns whether it has.
    fn fill(&mut self, len: usize) -> bool {
        let missing = len - self.message.len();
        if self.message.capacity() < len {
            self.message.reserve_exact(missing);
        }

        let moved = missing.min(self.rest.len());
        self.message.extend_from_slice(&self.rest[..moved]);
        self.rest.advance(moved);
        if self.rest.is_empty() {
            // An exhausted `Bytes` still owns its buffer.
            self.rest = Bytes::new();
        }

        if moved < missing
            && self.stage != Stage::Prefix
            && let Some(memory) = &self.memory
        {
            memory.expect(self.offset + (missing - moved) as u64);
        }
        moved == missing
    }

    /// Ends the current stage, whose bytes have arrived. Returns the message if it is ready.
    fn advance(&mut self) -> Option<Bytes> {
        let (flag, len) = decode_prefix(&self.message).unwrap_or_default();
        let is_uncompressed = flag == 0;

        match self.stage {
            // tonic's decoder rejects the oversized message, with its usual error.
            Stage::Prefix if len > self.limit.max_frame_bytes() => {
                self.stage = Stage::Decompression
            }
            Stage::Prefix => {
                self.stage = Stage::Payload(PREFIX_BYTES + len);
                self.reserve_payload(len);
            }
            _ if is_uncompressed && len <= self.limit.max_bytes() => {
                let message = Bytes::from(std::mem::take(&mut self.message));
                return Some(message.slice(PREFIX_BYTES..));
            }
            _ => {
                self.stage = Stage::Decompression;
                let bytes = len.max(PROVISIONAL_BYTES).min(self.limit.max_frame_bytes());
                if let Some(memory) = &self.memory {
                    self.admission = memory.reserve(bytes, self.is_first);
                }
            }
        }
        None
    }

    /// Charges a payload of `len` bytes. It waits for memory only if it has yet to arrive.
    fn reserve_payload(&mut self, len: usize) {
        let Some(memory) = &self.memory else {
            return;
        };

        memory.charge(self.rest.len());
        if len <= self.rest.len() {
            return;
        }

        if memory.has_arrived() {
            memory.charge(len);
        } else {
            self.admission = memory.reserve(len, self.is_first);
        }
    }

    /// Decodes the message with a tonic decoder of its own, so that no buffer outlives it.
    fn decompress(&mut self) -> Result<Bytes, Status> {
        let body = Full::new(Bytes::from(std::mem::take(&mut self.message)));
        let codec = AnyCodec::for_requests(self.limit);
        let max_bytes = self.limit.max_frame_bytes();
        let mut decoder = Streaming::new_request(codec, body, self.encoding, Some(max_bytes));

        let message = decoder.message().now_or_never().transpose()?;
        message.flatten().ok_or_else(truncated)
    }

    fn deliver(&mut self, message: Bytes) -> Frame<Bytes> {
        self.stage = Stage::Delivered;
        if let Some(memory) = &self.memory {
            memory.charge(message.len() + self.rest.len());
        }
        Frame::data(message)
    }
}

fn truncated() -> Status {
    Status::internal("the request ended in the middle of a message")
}

fn several_requests() -> Status {
    Status::internal(
        "the method takes one request, but the call has more; check that both ends use the same proto",
    )
}

/// Parses `grpc-encoding`. tonic has already rejected unsupported values.
pub(crate) fn encoding_of(name: &HeaderValue) -> Option<CompressionEncoding> {
    match name.as_bytes() {
        #[cfg(feature = "gzip")]
        b"gzip" => Some(CompressionEncoding::Gzip),
        #[cfg(feature = "zstd")]
        b"zstd" => Some(CompressionEncoding::Zstd),
        _ => None,
    }
}

/// The body of a call with one request. Any data after that is an error.
struct SingleRequest {
    assembler: Assembler,
    body: Body,
}

impl http_body::Body for SingleRequest {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        let Self { assembler, body } = self.get_mut();
        if assembler.stage == Stage::Delivered {
            if assembler.has_input() {
                return Poll::Ready(Some(Err(several_requests())));
            }

            let frame = ready!(Pin::new(body).poll_frame(cx)?);
            return Poll::Ready(frame.map(|frame| match frame.data_ref() {
                Some(data) if !data.is_empty() => Err(several_requests()),
                _ => Ok(frame),
            }));
        }

        let polled = assembler.poll_frame(cx, |cx| Pin::new(&mut *body).poll_frame(cx));
        let Some(frame) = ready!(polled?) else {
            assembler.check_end()?;
            return Poll::Ready(None);
        };

        let placeholder = frame.map_data(|message| {
            if let Some(memory) = &assembler.memory {
                memory.put_message(message);
            }
            Bytes::from_static(EMPTY_MESSAGE)
        });
        Poll::Ready(Some(Ok(placeholder)))
    }
}
