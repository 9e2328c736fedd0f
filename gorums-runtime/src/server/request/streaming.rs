//! Streaming request bodies, with bounded read-ahead.

use std::error::Error;
use std::future::poll_fn;
use std::mem;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use futures::{Stream, stream};
use http::HeaderMap;
use http_body::{Body as _, Frame};
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::{Status, Streaming};

use super::assembler::{Assembler, encoding_of};
use super::memory::CallMemory;
use super::read_ahead::{Overflow, ReadAhead};
use super::relay;
use crate::rpc::status::is_transport_error;
use crate::rpc::{Deadline, DeadlineTimer, MessageSize, Method};
use crate::server::limits::PolledFrame;
use crate::util::{Mutex, debug_fields};

/// The request body of a client-streaming call. Clones share the body.
///
/// tonic 0.14 ends a request stream normally when the client cancels, so a partial upload would
/// look complete. This type yields an error instead.
#[derive(Clone)]
pub(crate) struct RequestStream {
    body: Arc<Mutex<RequestBody>>,
    deadline: Deadline,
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
        /// Whether the assembler of [`Messages`] holds unread input.
        reader_has_input: bool,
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
        let assembler =
            memory.map(|memory| Assembler::new(memory, request.headers(), max_message_size));

        Self {
            deadline,
            encoding: encoding.and_then(encoding_of),
            max_message_size,
            body: Arc::new(Mutex::new(RequestBody::Open {
                ahead: Box::new(ahead),
                assembler: assembler.map(Box::new),
                body: mem::take(request.body_mut()),
                reader: None,
                reader_has_input: false,
                timer: deadline.timer(),
            })),
        }
    }

    /// Returns the client's deadline.
    pub(crate) fn deadline(&self) -> Deadline {
        self.deadline
    }

    /// Ends the stream of an interrupted call, so that a reader in another task cannot go on.
    /// Returns whether the handler has read all requests, even if it has not asked for their end.
    pub(crate) fn finish(&self) -> bool {
        let mut body = self.body.lock();
        let RequestBody::Open {
            reader,
            reader_has_input,
            ..
        } = &mut *body
        else {
            return matches!(*body, RequestBody::Complete);
        };

        let reader = reader.take();
        if !*reader_has_input {
            body.complete_if_drained();
        }
        let is_complete = matches!(*body, RequestBody::Complete);
        if !is_complete {
            *body = RequestBody::Aborted;
        }
        drop(body);

        if let Some(reader) = reader {
            reader.wake();
        }
        is_complete
    }

    /// Returns whether a cancellation or the deadline has cut the stream short.
    pub(crate) fn is_aborted(&self) -> bool {
        matches!(*self.body.lock(), RequestBody::Aborted)
    }

    /// Returns the stream of decoded requests for the handler of `M`.
    pub(crate) fn decode<M: Method>(&self) -> Streaming<M::Request> {
        relay::requests::<M>(self.messages())
    }

    /// Returns the requests without decoding them. Do not poll the stream after an error.
    pub(crate) fn encoded(&self) -> impl Stream<Item = Result<Bytes, Status>> + Unpin + use<> {
        let mut messages = self.messages();
        stream::poll_fn(move |cx| {
            Poll::Ready(match ready!(messages.poll_frame(cx)) {
                // The trailers end the stream.
                Some(Ok(frame)) => frame.into_data().ok().map(Ok),
                Some(Err(status)) => Some(Err(status)),
                None => None,
            })
        })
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
        let _wake_reader = WakeReader(&self.body);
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

        let has_overflowed = match ahead.read(body, cx) {
            Ok(must_wake) if !must_wake => return,
            Ok(_) => false,
            Err(Overflow) => true,
        };

        let reader = reader.take();
        let discarded = if has_overflowed {
            Some(mem::replace(&mut *shared, RequestBody::Overflow))
        } else {
            None
        };
        drop(shared);
        drop(discarded);

        // Polling the body replaced the reader's waker, so wake the reader here.
        if let Some(reader) = reader {
            reader.wake_by_ref();
        }
    }

    /// Drops the body of a cancelled call. HTTP/2 then tells the client to stop sending.
    pub(crate) fn abort(&self) {
        let mut body = self.body.lock();
        if !matches!(*body, RequestBody::Open { .. }) {
            return;
        }
        let aborted = mem::replace(&mut *body, RequestBody::Aborted);
        drop(body);

        if let RequestBody::Open {
            reader: Some(reader),
            ..
        } = aborted
        {
            reader.wake_by_ref();
        }
    }
}

/// A guard that wakes a reader in another task when the handler ends, because reading ahead has
/// replaced the reader's waker.
struct WakeReader<'a>(&'a Mutex<RequestBody>);

impl Drop for WakeReader<'_> {
    fn drop(&mut self) {
        let reader = match &mut *self.0.lock() {
            RequestBody::Open { reader, .. } => reader.take(),
            _ => None,
        };
        if let Some(reader) = reader {
            reader.wake();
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
            ..
        } = self
        else {
            return Poll::Ready(self.end(HeaderMap::new()));
        };

        let mut poll_input = |cx: &mut Context<'_>| match ahead.take() {
            Some(buffered) => Poll::Ready(buffered),
            None => Pin::new(&mut *body).poll_frame(cx),
        };
        let polled = match assembler {
            Some(assembler) => assembler.poll_frame(cx, poll_input),
            None => poll_input(cx),
        };

        let (final_state, trailers) = match polled {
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
                if let Some(assembler) = assembler {
                    assembler.check_end()?;
                }
                (Self::Complete, HeaderMap::new())
            }
            Poll::Ready(Some(Err(status))) => match status.source() {
                Some(source) if is_transport_error(source) => (Self::Aborted, HeaderMap::new()),
                _ => return Poll::Ready(Err(status)),
            },
        };

        *self = final_state;
        Poll::Ready(self.end(trailers))
    }

    /// Completes the body if only its end is left, which may be an empty frame. Otherwise, this
    /// can discard a request.
    fn complete_if_drained(&mut self) {
        let mut cx = Context::from_waker(Waker::noop());
        // An assembler skips empty frames itself, and returns an empty request as one.
        let is_raw = matches!(
            self,
            Self::Open {
                assembler: None,
                ..
            }
        );

        let Poll::Ready(Ok(frame)) = self.poll_frame(&mut cx) else {
            return;
        };
        if is_raw && frame.data_ref().is_some_and(Bytes::is_empty) {
            let _ = self.poll_frame(&mut cx);
        }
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
    pub(super) fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame {
        let poll_input = |cx: &mut Context<'_>| self.body.lock().poll_frame(cx).map(Some);
        let Some(assembler) = &mut self.assembler else {
            return poll_input(cx);
        };

        let polled = assembler.poll_frame(cx, poll_input);
        if let RequestBody::Open {
            reader_has_input, ..
        } = &mut *self.body.lock()
        {
            *reader_has_input = assembler.has_input();
        }
        polled
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::time::Duration;

    use tokio::sync::oneshot;
    use tokio::task::yield_now;
    use tokio::time::timeout;

    use super::*;
    use crate::server::limits::{AddressQuotas, StreamLimits};
    use crate::util::{ByteBudget, Reservation};

    /// A body that ends when its sender is dropped.
    struct OpenBody(oneshot::Receiver<()>);

    impl http_body::Body for OpenBody {
        type Data = Bytes;
        type Error = Status;

        fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
            Pin::new(&mut self.0).poll(cx).map(|_| None)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn spawned_reader_is_woken_while_memory_stops_the_read_ahead() {
        let limits = StreamLimits::new();
        let account = Arc::new(ByteBudget::new(1));
        let quota = AddressQuotas::default().quota(None, &limits);
        let ahead = ReadAhead::new(limits, quota, Some(&account));
        let (sender, receiver) = oneshot::channel();
        let mut request = http::Request::new(Body::new(OpenBody(receiver)));
        let requests = RequestStream::take(&mut request, ahead, None, MessageSize::default());

        let mut messages = requests.messages();
        let reader = tokio::spawn(poll_fn(move |cx| messages.poll_frame(cx)));
        tokio::spawn(requests.read_ahead_of(pending::<()>()));
        yield_now().await;

        let _all_memory = Reservation::new(&account, 1);
        drop(sender);
        assert!(timeout(Duration::from_secs(1), reader).await.is_ok());
    }
}
