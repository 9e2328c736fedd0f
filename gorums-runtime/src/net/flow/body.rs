//! Ties request bodies to their HTTP/2 streams.
//!
//! hyper 1 does not tell a service a request's stream id, so the filter adds it to the request as a
//! header, the *tag*.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderName, Request};
use http_body::{Frame, SizeHint};
use tonic::Status;
use tonic::body::Body;

use super::LinkInfo;
use super::streams::{Read, Streams};
use crate::util::{ByteBudget, Flag, MemoryBudget, Mutex};

const TAG_NAME: &str = "gorums-h2-stream";
const TAG_VALUE_BYTES: usize = 16;

/// The first byte of an HPACK literal that has a new name and is not indexed (RFC 7541, section
/// 6.2.2).
const LITERAL_WITHOUT_INDEXING: u8 = 0;

/// The size of a tag in a frame. Its type, and the lengths of its name and value, take a byte each.
pub(super) const TAG_BYTES: usize = 3 + TAG_NAME.len() + TAG_VALUE_BYTES;

/// The size of a tag, as the limit on a request's headers counts it. HTTP/2 adds 32 bytes to each
/// header.
pub(crate) const TAG_HEADER_BYTES: u32 = (32 + TAG_NAME.len() + TAG_VALUE_BYTES) as u32;

/// The request bodies of one connection to a server. Clones share the state.
#[derive(Clone, Debug)]
pub(crate) struct InboundStreams {
    pub(super) streams: Arc<Mutex<Streams>>,
    /// Set if the peer is a gorums-rs client, and not an HTTP/2 proxy.
    pub(crate) is_unproxied: Arc<Flag>,
    /// Masks the ids in tags, so that a client cannot forge one.
    secret: u64,
}

impl InboundStreams {
    pub(crate) fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self {
            streams: Arc::new(Mutex::new(Streams::new(memory))),
            is_unproxied: Arc::default(),
            secret: getrandom::u64().unwrap_or(0),
        }
    }

    /// Returns the connection's accounts for unread data and for admitted messages. It is throttled
    /// while either is full.
    pub(crate) fn accounts(&self) -> (Arc<ByteBudget>, Arc<ByteBudget>) {
        let streams = self.streams.lock();
        (
            Arc::clone(streams.memory.unread.budget()),
            Arc::clone(&streams.memory.messages),
        )
    }

    /// Returns how long the readers of [expected](StreamWindow::expect) data have received none.
    /// Only calls of this method measure the time, so it must be called regularly.
    pub(crate) fn stalled_for(&self) -> Duration {
        self.streams.lock().stalled_for()
    }

    pub(crate) fn link(&self) -> LinkInfo {
        let streams = self.streams.lock();
        LinkInfo {
            window: streams.window as usize,
            round_trip: streams.round_trip.filter(|_| self.is_unproxied.is_set()),
        }
    }

    /// Appends the tag of stream `id`, as an HPACK literal that leaves the decoder's table alone.
    pub(super) fn push_tag(&self, output: &mut Vec<u8>, id: u32) {
        output.extend_from_slice(&[LITERAL_WITHOUT_INDEXING, TAG_NAME.len() as u8]);
        output.extend_from_slice(TAG_NAME.as_bytes());

        let masked = u64::from(id) ^ self.secret;
        let hex_digits = (0..TAG_VALUE_BYTES).rev().map(|position| {
            let nibble = (masked >> (4 * position)) & 0xf;
            b"0123456789abcdef"[nibble as usize]
        });
        output.push(TAG_VALUE_BYTES as u8);
        output.extend(hex_digits);
    }

    /// Removes the tag of `request`, and makes its body report what is read. Returns `None` if the
    /// body has arrived whole, and is too small to matter.
    pub(crate) fn attach(&self, request: &mut Request<Body>) -> Option<StreamWindow> {
        const NAME: HeaderName = HeaderName::from_static(TAG_NAME);

        let http::header::Entry::Occupied(entry) = request.headers_mut().entry(NAME) else {
            return None;
        };

        // The filter appends its tag to the header block, so any earlier one is the client's.
        let tag = entry.remove_entry_mult().1.last()?;
        let masked = u64::from_str_radix(tag.to_str().ok()?, 16).ok()?;
        let id = u32::try_from(masked ^ self.secret).ok()?;

        let is_attached = self.streams.lock().attach(id);
        if !is_attached {
            return None;
        }

        let window = StreamWindow {
            streams: Arc::clone(&self.streams),
            id,
        };
        *request.body_mut() = Body::new(MeteredBody {
            body: std::mem::take(request.body_mut()),
            window: window.clone(),
        });
        Some(window)
    }
}

/// The receive window of one request.
#[derive(Clone, Debug)]
pub(crate) struct StreamWindow {
    streams: Arc<Mutex<Streams>>,
    id: u32,
}

impl StreamWindow {
    /// Returns whether the client has sent the whole request.
    pub(crate) fn is_complete(&self) -> bool {
        self.streams.lock().is_ended(self.id)
    }

    /// Lets the client send the body up to the offset `end` at once, even while the connection is
    /// throttled.
    pub(crate) fn expect(&self, end: u64) {
        self.streams.lock().expect(self.id, end);
    }
}

struct MeteredBody {
    body: Body,
    window: StreamWindow,
}

impl http_body::Body for MeteredBody {
    type Data = Bytes;
    type Error = Status;

    #[inline]
    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = Pin::new(&mut self.body).poll_frame(cx);

        let read = match &frame {
            Poll::Ready(Some(Ok(frame))) => Read::Bytes(frame.data_ref().map_or(0, Bytes::len)),
            Poll::Ready(_) => Read::Bytes(0),
            Poll::Pending => Read::Pending,
        };
        let writer = self.window.streams.lock().read(self.window.id, read);
        if let Some(writer) = writer {
            writer.wake();
        }

        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for MeteredBody {
    fn drop(&mut self) {
        self.window.streams.lock().remove(self.window.id);
    }
}
