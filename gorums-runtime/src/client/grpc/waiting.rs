//! The messages that a stream accepts while it waits for its predecessor.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Body, Frame};

use crate::wire::{MessageSource, Queue, QueueBody};

/// The bytes that the waiting streams of one lane may still accept. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct WaitingBytes(Arc<AtomicUsize>);

impl WaitingBytes {
    pub(super) fn new(limit: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(limit)))
    }

    fn try_take(&self, bytes: usize) -> bool {
        let take = |available: usize| available.checked_sub(bytes);
        self.0
            .try_update(Ordering::Relaxed, Ordering::Relaxed, take)
            .is_ok()
    }
}

/// The first messages of one stream.
#[derive(Debug)]
pub(super) struct Waiting {
    /// `None` once the stream has started.
    buffer: Option<Buffer>,
    accepted: usize,
}

/// Encoded messages, which count against the lane's bytes until they are sent or dropped.
#[derive(Debug)]
struct Buffer {
    /// Whole messages. Small ones share a chunk, so that they also share their HTTP/2 frames.
    chunks: VecDeque<Vec<u8>>,
    available: WaitingBytes,
}

/// The size beyond which a chunk takes no further message.
const CHUNK_BYTES: usize = 16 * 1024;

impl Buffer {
    fn pop(&mut self) -> Option<Bytes> {
        let chunk = self.chunks.pop_front()?;
        self.available.0.fetch_add(chunk.len(), Ordering::Relaxed);
        Some(chunk.into())
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        while self.pop().is_some() {}
    }
}

impl Waiting {
    /// Returns the state of a stream that has no predecessor.
    pub(super) fn not_at_all() -> Self {
        Self {
            buffer: None,
            accepted: 0,
        }
    }

    /// Returns the state of a stream that accepts messages while bytes are `available`.
    pub(super) fn within(available: &WaitingBytes) -> Self {
        let buffer = Buffer {
            chunks: VecDeque::new(),
            available: available.clone(),
        };
        Self {
            buffer: Some(buffer),
            accepted: 0,
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.buffer.is_some()
    }

    /// Returns the number of messages that the stream has accepted while it waited.
    pub(super) fn accepted(&self) -> usize {
        self.accepted
    }

    /// Keeps a copy of `frame`, if the stream waits and the lane has room for it.
    pub(super) fn try_accept(&mut self, frame: &[u8]) -> bool {
        let Some(buffer) = &mut self.buffer else {
            return false;
        };
        if !buffer.available.try_take(frame.len()) {
            return false;
        }

        match buffer.chunks.back_mut() {
            Some(chunk) if chunk.len() < CHUNK_BYTES => chunk.extend_from_slice(frame),
            _ => buffer.chunks.push_back(frame.to_vec()),
        }
        self.accepted += 1;
        true
    }

    /// Ends the wait. Returns a body with the accepted messages, and then those of `queue`.
    pub(super) fn start(&mut self, queue: &Arc<Queue>) -> MessagesBody {
        MessagesBody {
            first: self.buffer.take(),
            rest: QueueBody::new(Arc::clone(queue), queue.stream()),
        }
    }
}

/// The request body of a message stream.
pub(super) struct MessagesBody {
    first: Option<Buffer>,
    rest: QueueBody<Queue>,
}

impl Body for MessagesBody {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        if let Some(chunk) = self.first.as_mut().and_then(Buffer::pop) {
            return Poll::Ready(Some(Ok(Frame::data(chunk))));
        }

        let next = self.rest.poll_messages(cx);
        next.map(|messages| Some(Ok(Frame::data(messages?.into_bytes()))))
    }
}
