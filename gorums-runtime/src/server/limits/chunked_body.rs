//! A response body that drops its data when the client stops reading.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use http::{HeaderMap, HeaderValue};
use http_body::{Body, Frame};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::util::{Mutex, Reservation, Unwritten};

/// Consecutive checks without progress after which a client counts as stalled.
const STALL_CHECKS: u32 = 4;

/// The shortest time between two checks, which is the resolution of tokio's timers.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// The result of polling a response body.
pub(crate) type PolledFrame = Poll<Option<Result<Frame<Bytes>, Status>>>;

/// The content of a [`ChunkedBody`].
pub(crate) trait ResponseSource: Send + 'static {
    /// Max size of a chunk. h2 0.4 holds a chunk until the client's window opens, even if the body
    /// is dropped.
    const MAX_CHUNK_BYTES: usize;

    /// Whether the response has many messages. A single one need not wait until its chunks are
    /// written.
    const IS_STREAM: bool = true;

    /// Returns the next data, or the trailers. Called only after all earlier data has been sent, so
    /// chunks of different messages never interleave.
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame;

    /// Returns whether the client has reported progress since the last call. A proxy's buffers hide
    /// that from HTTP/2.
    fn take_progress(&mut self) -> bool {
        false
    }

    /// Drops all unsent data. The source is not polled again.
    fn abort(&mut self, status: &Status);
}

/// A response body that passes large data to HTTP/2 in chunks, and aborts if the client stalls.
///
/// Data inside HTTP/2 cannot be freed, so the unsent part stays here. The trailers of a stream
/// wait until all data is written, so that it counts against its client's limits until then.
pub(crate) struct ChunkedBody<S> {
    state: Arc<Mutex<State<S>>>,
    _watchdog: AbortOnDropHandle<()>,
}

struct State<S> {
    source: S,
    /// The part of the source's last data that HTTP/2 has not taken yet.
    unsent: Bytes,
    /// Charges the buffer of `unsent` to the client's reply budget.
    reservation: Reservation,
    unwritten: Arc<Unwritten>,
    trailers: Option<Frame<Bytes>>,
    has_ended: bool,
    /// The waker of HTTP/2, while it waits for a frame.
    waiter: Option<Waker>,
    checks_without_progress: u32,
}

impl<S: ResponseSource> ChunkedBody<S> {
    /// Creates a body whose unsent data is charged to `reservation`.
    pub(crate) fn new(source: S, reservation: Reservation, stall_timeout: Duration) -> Self {
        let state = Arc::new(Mutex::new(State {
            source,
            unsent: Bytes::new(),
            reservation,
            unwritten: Arc::default(),
            trailers: None,
            has_ended: false,
            waiter: None,
            checks_without_progress: 0,
        }));
        let watchdog = tokio::spawn(abort_on_stall(Arc::downgrade(&state), stall_timeout));
        Self {
            state,
            _watchdog: AbortOnDropHandle::new(watchdog),
        }
    }
}

impl<S: ResponseSource> Body for ChunkedBody<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        let mut state = self.state.lock();
        let Poll::Ready(frame) = state.poll_frame(cx) else {
            state.waiter = Some(cx.waker().clone());
            return Poll::Pending;
        };

        state.waiter = None;
        state.checks_without_progress = 0;
        Poll::Ready(frame)
    }
}

impl<S: ResponseSource> State<S> {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame {
        if self.has_ended {
            return Poll::Ready(None);
        }
        ready!(self.unwritten.poll_room(cx));

        if self.unsent.is_empty() && self.trailers.is_none() {
            match ready!(self.source.poll_frame(cx)?).map(Frame::into_data) {
                None => return Poll::Ready(None),
                Some(Err(trailers)) => self.trailers = Some(trailers),
                Some(Ok(data)) if data.len() <= S::MAX_CHUNK_BYTES => return self.send(data),
                Some(Ok(data)) => {
                    self.reservation.set(data.len());
                    self.unsent = data;
                }
            }
        }

        if self.trailers.is_some() {
            ready!(self.unwritten.poll_at_most(0, cx));
            self.has_ended = true;
            return Poll::Ready(self.trailers.take().map(Ok));
        }

        // A slice would let HTTP/2 keep the whole buffer alive.
        let len = self.unsent.len().min(S::MAX_CHUNK_BYTES);
        let chunk = Bytes::copy_from_slice(&self.unsent[..len]);
        self.unsent.advance(len);
        if self.unsent.is_empty() {
            self.free_unsent();
        }
        self.send(chunk)
    }

    fn send(&self, mut chunk: Bytes) -> PolledFrame {
        if S::IS_STREAM {
            chunk = self.unwritten.count(chunk);
        }
        Poll::Ready(Some(Ok(Frame::data(chunk))))
    }

    fn free_unsent(&mut self) {
        self.unsent = Bytes::new();
        self.reservation.set(0);
    }
}

/// Aborts the response once the client has accepted nothing for `timeout`, or up to a quarter
/// longer.
async fn abort_on_stall<S: ResponseSource>(state: Weak<Mutex<State<S>>>, timeout: Duration) {
    let interval = (timeout / STALL_CHECKS).max(MIN_CHECK_INTERVAL);
    loop {
        tokio::time::sleep(interval).await;
        let Some(state) = state.upgrade() else { return };
        let mut state = state.lock();

        if state.source.take_progress() {
            state.checks_without_progress = 0;
        }
        if state.waiter.is_some() && state.unwritten.bytes() == 0 {
            // HTTP/2 is waiting for the source.
            state.checks_without_progress = 0;
        } else if state.checks_without_progress < STALL_CHECKS {
            state.checks_without_progress += 1;
        } else {
            let message = format!("the client has not read its replies for {timeout:?}");
            let status = Status::resource_exhausted(message);
            state.free_unsent();
            state.trailers = Some(trailers(&status));
            state.source.abort(&status);

            // HTTP/2 may be waiting for the source, which will not wake it any more.
            let waiter = state.waiter.take();
            drop(state);
            if let Some(waiter) = waiter {
                waiter.wake();
            }
            return;
        }
    }
}

/// Returns the trailers that end a response with `status`.
pub(crate) fn trailers(status: &Status) -> Frame<Bytes> {
    let mut trailers = HeaderMap::new();
    if status.add_header(&mut trailers).is_err() {
        trailers.insert(
            Status::GRPC_STATUS,
            HeaderValue::from(tonic::Code::Internal as i32),
        );
    }
    Frame::trailers(trailers)
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::util::ByteBudget;

    const TIMEOUT: Duration = Duration::from_secs(4);
    const CHUNK: usize = 32 * 1024;

    /// Yields one frame, and then stays pending.
    struct OneFrame(Option<Frame<Bytes>>);

    impl ResponseSource for OneFrame {
        const MAX_CHUNK_BYTES: usize = CHUNK;

        fn poll_frame(&mut self, _: &mut Context<'_>) -> PolledFrame {
            self.0
                .take()
                .map_or(Poll::Pending, |frame| Poll::Ready(Some(Ok(frame))))
        }

        fn abort(&mut self, _: &Status) {}
    }

    /// Returns a body of `len` bytes, its buffer, and a budget that is full while any byte is
    /// charged to it.
    fn body(len: usize) -> (ChunkedBody<OneFrame>, Bytes, Arc<ByteBudget>) {
        let data = Bytes::from(vec![7; len]);
        let budget = Arc::new(ByteBudget::new(1));
        let source = OneFrame(Some(Frame::data(data.clone())));
        (
            ChunkedBody::new(source, Reservation::new(&budget, 0), TIMEOUT),
            data,
            budget,
        )
    }

    fn next(body: &mut ChunkedBody<OneFrame>) -> Option<Frame<Bytes>> {
        match Pin::new(body).poll_frame(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(frame) => frame.and_then(Result::ok),
            Poll::Pending => None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_client_gets_every_chunk_and_the_buffer_is_freed() {
        let (mut body, data, budget) = body(2 * CHUNK + 10);
        let mut chunks = Vec::new();
        while let Some(frame) = next(&mut body) {
            chunks.push(frame.into_data().expect("not aborted").len());
            sleep(TIMEOUT - Duration::from_millis(1)).await;
        }
        assert_eq!(chunks, [CHUNK, CHUNK, 10]);
        assert!(data.is_unique() && !budget.is_full());

        sleep(10 * TIMEOUT).await;
        assert!(next(&mut body).is_none(), "an idle body does not stall");
    }

    #[tokio::test(start_paused = true)]
    async fn stall_frees_unsent_data_and_ends_the_response() {
        let (mut body, data, budget) = body(3 * CHUNK);
        let held_by_http2 = next(&mut body);
        assert!(budget.is_full());

        sleep(TIMEOUT * 4 / 3).await;
        assert!(data.is_unique() && !budget.is_full());

        drop(held_by_http2);
        assert!(next(&mut body).is_some_and(|frame| frame.is_trailers()));
    }

    #[tokio::test]
    async fn data_that_fits_one_chunk_is_not_copied() {
        let (mut body, data, _) = body(CHUNK);
        let chunk = next(&mut body).and_then(|frame| frame.into_data().ok());
        assert_eq!(chunk.map(|chunk| chunk.as_ptr()), Some(data.as_ptr()));
    }
}
