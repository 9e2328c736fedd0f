//! The HTTP bodies that carry a stream's messages, including calls from a server to its client.

use std::fmt::Debug;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt;
use http_body::Frame;
use tokio::sync::oneshot;

use super::batch::Batch;
use super::compression::Compressor;
use super::ids::StreamNumber;
use super::send_queue::BatchSource;

/// One or more complete, length-prefixed messages.
///
/// Only a send queue creates this type, and it cannot be split. Code that interleaves these values
/// therefore cannot put one message inside another.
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
    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, !>>> {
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
    batch: Batch,
}

impl<Q> QueueBody<Q> {
    pub(crate) fn new(queue: Arc<Q>, stream: StreamNumber) -> Self {
        Self {
            queue,
            stream,
            batch: Batch::default(),
        }
    }
}

impl<Q: BatchSource> MessageSource for QueueBody<Q> {
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>> {
        while ready!(self.queue.poll_take(self.stream, &mut self.batch, cx)) {
            let bytes = self.batch.send();
            if !bytes.is_empty() {
                return Poll::Ready(Some(WholeMessages(bytes)));
            }
        }
        Poll::Ready(None)
    }
}

impl<Q: BatchSource> http_body::Body for QueueBody<Q> {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        self.poll_data(cx)
    }
}

/// Attaches a message source to a [`ReverseBody`].
pub(crate) type AttachReverse = oneshot::Sender<Box<dyn MessageSource>>;

/// The outgoing messages of reverse calls: requests at the server, replies at the client.
#[derive(Debug)]
pub(crate) struct ReverseBody(Source);

#[derive(Debug)]
enum Source {
    /// There has been no call yet.
    Unopened(oneshot::Receiver<Box<dyn MessageSource>>),
    Open(Box<dyn MessageSource>),
    Ended,
}

impl ReverseBody {
    /// Creates a body that stays empty until the first reverse call attaches a source.
    pub(crate) fn new() -> (AttachReverse, Self) {
        let (sender, receiver) = oneshot::channel();
        (sender, Self(Source::Unopened(receiver)))
    }

    /// Returns the next messages. Stays pending after the last one, because the stream outlives its
    /// reverse calls.
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<WholeMessages> {
        loop {
            self.0 = match &mut self.0 {
                Source::Unopened(receiver) => {
                    ready!(receiver.poll_unpin(cx)).map_or(Source::Ended, Source::Open)
                }
                Source::Open(source) => match ready!(source.poll_messages(cx)) {
                    Some(messages) => return Poll::Ready(messages),
                    None => Source::Ended,
                },
                Source::Ended => return Poll::Pending,
            };
        }
    }
}

/// A stream's own messages, interleaved with those of reverse calls. It ends when the stream's own
/// messages end.
#[derive(Debug)]
pub(crate) struct InterleavedBody<Q> {
    own: QueueBody<Q>,
    reverse: Option<ReverseBody>,
    /// The two sources alternate, so that neither starves.
    is_reverse_first: bool,
    /// Set once the peer has accepted an encoding.
    compressor: Arc<OnceLock<Compressor>>,
}

impl<Q> InterleavedBody<Q> {
    pub(crate) fn new(own: QueueBody<Q>, reverse: Option<ReverseBody>) -> Self {
        Self {
            own,
            reverse,
            is_reverse_first: false,
            compressor: Arc::default(),
        }
    }

    /// Returns the cell that enables compression. A client sets it after it has started to send the
    /// body.
    pub(crate) fn compressor(&self) -> Arc<OnceLock<Compressor>> {
        Arc::clone(&self.compressor)
    }
}

impl<Q: BatchSource> MessageSource for InterleavedBody<Q> {
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>> {
        let messages = ready!(self.poll_sources(cx));
        let Some(compressor) = self.compressor.get() else {
            return Poll::Ready(messages);
        };
        Poll::Ready(messages.map(|batch| WholeMessages(compressor.compress_batch(batch.0))))
    }
}

impl<Q: BatchSource> InterleavedBody<Q> {
    #[inline]
    fn poll_sources(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>> {
        let Some(reverse) = &mut self.reverse else {
            return self.own.poll_messages(cx);
        };

        if self.is_reverse_first
            && let Poll::Ready(messages) = reverse.poll_messages(cx)
        {
            self.is_reverse_first = false;
            return Poll::Ready(Some(messages));
        }

        if let Poll::Ready(messages) = self.own.poll_messages(cx) {
            self.is_reverse_first = true;
            return Poll::Ready(messages);
        }

        let messages = ready!(reverse.poll_messages(cx));
        self.is_reverse_first = false;
        Poll::Ready(Some(messages))
    }
}

impl<Q: BatchSource> http_body::Body for InterleavedBody<Q> {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        self.poll_data(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;
    use crate::wire::budget::Capacity;
    use crate::wire::encode::MessageHeader;
    use crate::wire::reader::{Deframer, Received};
    use crate::wire::send_queue::Queue;

    const CAPACITY: Capacity = Capacity {
        messages: 1000,
        bytes: 1_000_000,
    };

    fn queue() -> (Arc<Queue>, QueueBody<Queue>) {
        let queue = Arc::new(Queue::new(CAPACITY));
        let body = QueueBody::new(Arc::clone(&queue), queue.stream());
        (queue, body)
    }

    fn push(queue: &Queue, call_id: u64) {
        let header = MessageHeader {
            call_id,
            ..MessageHeader::default()
        };
        let frame = header.encode_empty().expect("it is small");
        assert!(queue.push(&frame));
    }

    /// Returns the call ids of the messages in `bytes`.
    fn call_ids(bytes: Bytes) -> Vec<u64> {
        let mut deframer = Deframer::new(1000);
        deframer.push(bytes);
        let mut call_ids = Vec::new();
        while let Some(received) = deframer.next().expect("they are messages") {
            match received.decode() {
                Received::Message(message) => call_ids.push(message.call_id()),
                other => panic!("{other:?}"),
            }
        }
        call_ids
    }

    fn next(body: &mut InterleavedBody<Queue>) -> Poll<Option<Vec<u64>>> {
        let mut cx = Context::from_waker(Waker::noop());
        let messages = ready!(body.poll_messages(&mut cx));
        Poll::Ready(messages.map(|messages| call_ids(messages.into_bytes())))
    }

    #[test]
    fn reverse_and_own_messages_alternate() {
        let (own, own_body) = queue();
        let (reverse, reverse_queue_body) = queue();
        let (sender, reverse_body) = ReverseBody::new();
        let mut body = InterleavedBody::new(own_body, Some(reverse_body));

        push(&own, 1);
        assert_eq!(next(&mut body), Poll::Ready(Some(vec![1])));
        assert_eq!(next(&mut body), Poll::Pending);

        sender.send(Box::new(reverse_queue_body)).expect("it waits");
        push(&own, 2);
        push(&reverse, 5);
        assert_eq!(next(&mut body), Poll::Ready(Some(vec![5])));
        push(&reverse, 6);
        assert_eq!(next(&mut body), Poll::Ready(Some(vec![2])));
        assert_eq!(next(&mut body), Poll::Ready(Some(vec![6])));
    }

    #[test]
    fn stream_outlives_reverse_source() {
        let (own, own_body) = queue();
        let (reverse, reverse_queue_body) = queue();
        let (sender, reverse_body) = ReverseBody::new();
        let mut body = InterleavedBody::new(own_body, Some(reverse_body));
        sender.send(Box::new(reverse_queue_body)).expect("it waits");

        push(&reverse, 5);
        reverse.close();
        assert_eq!(next(&mut body), Poll::Ready(Some(vec![5])));
        assert_eq!(next(&mut body), Poll::Pending);

        push(&own, 1);
        assert_eq!(next(&mut body), Poll::Ready(Some(vec![1])));
        own.close();
        assert_eq!(next(&mut body), Poll::Ready(None));
    }
}
