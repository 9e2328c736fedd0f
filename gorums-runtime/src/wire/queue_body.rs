//! Sources of outgoing messages, and the HTTP body that sends them.

use std::convert::Infallible;
use std::fmt::Debug;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;

use super::pending::Burst;
use super::queue::Bursts;
use super::stream_number::StreamNumber;

/// One or more complete, length-prefixed messages.
///
/// Only a send queue creates this type, and it cannot be split. Code that interleaves these values therefore cannot
/// put one message inside another.
#[derive(Debug)]
pub(crate) struct WholeMessages(Bytes);

impl WholeMessages {
    /// Returns the bytes for HTTP/2. They may be split into chunks, but no longer interleaved.
    pub(crate) fn into_bytes(self) -> Bytes {
        self.0
    }
}

/// A stream of outgoing messages.
pub(crate) trait MessageSource: Debug + Send {
    /// Returns the next messages, or `None` at the end of the stream.
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>>;

    /// Polls the source as an HTTP body.
    fn poll_data(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let messages = ready!(self.poll_messages(cx));
        Poll::Ready(messages.map(|messages| Ok(Frame::data(messages.into_bytes()))))
    }
}

/// The messages that a send queue holds for one stream.
#[derive(Debug)]
pub(crate) struct QueueBody<Q> {
    queue: Arc<Q>,
    stream: StreamNumber,
    /// Reused buffer, empty between polls.
    burst: Burst,
}

impl<Q> QueueBody<Q> {
    pub(crate) fn new(queue: Arc<Q>, stream: StreamNumber) -> Self {
        Self {
            queue,
            stream,
            burst: Burst::default(),
        }
    }
}

impl<Q: Bursts> MessageSource for QueueBody<Q> {
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>> {
        while ready!(self.queue.poll_take(self.stream, &mut self.burst, cx)) {
            let bytes = self.burst.send();
            if !bytes.is_empty() {
                return Poll::Ready(Some(WholeMessages(bytes)));
            }
        }
        Poll::Ready(None)
    }
}

impl<Q: Bursts> http_body::Body for QueueBody<Q> {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        self.poll_data(cx)
    }
}
