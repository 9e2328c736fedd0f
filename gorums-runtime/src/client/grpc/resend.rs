//! Keeps the sent messages of a streaming multicast until the node has reported on them, so that
//! another RPC can send them again.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, Bytes, BytesMut};
use http_body::Frame;
use tonic::body::Body;

use crate::rpc::{PREFIX_BYTES, decode_prefix};
use crate::util::Mutex;
use crate::wire::{MessageSource, Queue, QueueBody};

/// The limit on the copy of a stream's unsettled messages. Other servers than ours settle none.
const MAX_COPY_BYTES: usize = 8 * 1024 * 1024;

/// The source of the request bodies of one message stream.
pub(super) struct Resender(Arc<Mutex<State>>);

struct State {
    queue: QueueBody<Queue>,
    /// The unsettled messages, oldest first. `None` once they have exceeded the limit.
    copy: Option<BytesMut>,
    /// The number of messages that precede those in `copy`.
    settled: usize,
    /// The number of the only body that may read the queue.
    current: u64,
    /// The waker of that body.
    reader: Option<Waker>,
}

impl Resender {
    pub(super) fn new(queue: &Arc<Queue>) -> Self {
        Self(Arc::new(Mutex::new(State {
            queue: QueueBody::new(Arc::clone(queue), queue.stream()),
            copy: Some(BytesMut::new()),
            settled: 0,
            current: 0,
            reader: None,
        })))
    }

    /// Ends the previous body, and returns one that sends the unsettled messages and then the
    /// queued ones. Returns `None` if the unsettled messages were too large to keep.
    pub(super) fn next_body(&self) -> Option<Body> {
        let mut state = self.0.lock();
        let unsettled = Bytes::copy_from_slice(state.copy.as_ref()?);

        state.current += 1;
        if let Some(reader) = state.reader.take() {
            reader.wake();
        }

        Some(Body::new(ResendBody {
            unsettled,
            number: state.current,
            state: Arc::clone(&self.0),
        }))
    }

    /// Discards the stream's first `total` messages.
    pub(super) fn settle(&self, total: usize) {
        let State { copy, settled, .. } = &mut *self.0.lock();
        let Some(copy) = copy else {
            return;
        };

        while *settled < total
            && let Some((_, len)) = decode_prefix(copy)
        {
            copy.advance(PREFIX_BYTES + len);
            *settled += 1;
        }
        if copy.is_empty() {
            // An idle stream keeps no buffer.
            *copy = BytesMut::new();
        }
    }
}

impl State {
    fn keep(&mut self, messages: &[u8]) {
        match &mut self.copy {
            Some(copy) if copy.len() + messages.len() <= MAX_COPY_BYTES => {
                copy.extend_from_slice(messages);
            }
            _ => self.copy = None,
        }
    }
}

struct ResendBody {
    unsettled: Bytes,
    number: u64,
    state: Arc<Mutex<State>>,
}

impl http_body::Body for ResendBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if !self.unsettled.is_empty() {
            let unsettled = std::mem::take(&mut self.unsettled);
            return Poll::Ready(Some(Ok(Frame::data(unsettled))));
        }

        let mut state = self.state.lock();
        if state.current != self.number {
            return Poll::Ready(None);
        }

        state.reader = Some(cx.waker().clone());
        let Some(messages) = ready!(state.queue.poll_messages(cx)) else {
            return Poll::Ready(None);
        };

        let messages = messages.into_bytes();
        state.keep(&messages);
        Poll::Ready(Some(Ok(Frame::data(messages))))
    }
}
