//! A response body that drops its data when the client stops reading.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use http::{HeaderMap, HeaderValue};
use http_body::{Body, Frame};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::util::{ByteBudget, Mutex, Reservation};

/// Data up to this size is passed to HTTP/2 whole, and is not charged to the reply budget.
pub(crate) const MAX_UNCHUNKED_BYTES: usize = 16 * 1024;

/// Consecutive checks without progress after which a client counts as stalled.
const STALL_CHECKS: u32 = 4;

/// The result of polling a response body.
pub(crate) type PolledFrame = Poll<Option<Result<Frame<Bytes>, Status>>>;

/// The content of a [`ChunkedBody`].
pub(crate) trait ResponseSource: Send + 'static {
    /// Max size of a chunk. h2 0.4 holds a chunk until the client's window opens, even if the body
    /// is dropped.
    const MAX_CHUNK_BYTES: usize;

    /// Returns the next data, or the trailers. Called only after all earlier data has been sent, so
    /// chunks of different messages never interleave.
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame;

    /// Returns whether the source follows large data with a small message, when idle and before the
    /// trailers. That message reveals a stall just as a separate last byte would, so the client can
    /// receive the data in one piece.
    fn probes_client(&self) -> bool {
        false
    }

    /// Returns whether the client has reported progress since the last call. A proxy's buffers hide
    /// that from HTTP/2.
    fn take_progress(&mut self) -> bool {
        false
    }

    /// Drops all unsent data. The next frame must be the trailers, because a message may have been
    /// cut off.
    fn abort(&mut self, status: Status);
}

/// A response body that passes large data to HTTP/2 in chunks, and aborts if the client stalls.
///
/// Data inside HTTP/2 can be neither counted nor freed, so the unsent part stays here. hyper 1
/// polls a body again as soon as the window has capacity for the first byte of the previous chunk.
/// The last chunk is therefore a single byte: a poll after it proves that the client has accepted
/// everything.
pub(crate) struct ChunkedBody<S> {
    state: Arc<Mutex<State<S>>>,
    _watchdog: AbortOnDropHandle<()>,
}

struct State<S> {
    source: S,
    /// The part of the source's last data that HTTP/2 has not taken yet.
    unsent: Bytes,
    /// Charges `unsent` to the client's reply budget.
    reservation: Reservation,
    /// Checks since HTTP/2 last polled the body. `None` while HTTP/2 is waiting for the source.
    checks_without_progress: Option<u32>,
}

impl<S: ResponseSource> ChunkedBody<S> {
    pub(crate) fn new(source: S, budget: &Arc<ByteBudget>, stall_timeout: Duration) -> Self {
        let state = Arc::new(Mutex::new(State {
            source,
            unsent: Bytes::new(),
            reservation: Reservation::new(budget, 0),
            checks_without_progress: Some(0),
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
        let frame = state.poll_frame(cx);
        state.checks_without_progress = frame.is_ready().then_some(0);
        frame
    }
}

impl<S: ResponseSource> State<S> {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame {
        if !self.unsent.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(self.copy_chunk()))));
        }
        let frame = ready!(self.source.poll_frame(cx)?);
        Poll::Ready(frame.map(|frame| Ok(frame.map_data(|data| self.first_chunk(data)))))
    }

    fn first_chunk(&mut self, mut data: Bytes) -> Bytes {
        if data.len() <= MAX_UNCHUNKED_BYTES {
            return data;
        }
        if data.len() > S::MAX_CHUNK_BYTES {
            self.unsent = data;
            return self.copy_chunk();
        }
        // HTTP/2 may hold a buffer of this size, so no copy is needed.
        if !self.source.probes_client() {
            self.unsent = data.split_off(data.len() - 1);
            self.reservation.set(self.unsent.len());
        }
        data
    }

    /// Copies the next chunk, because a slice would let HTTP/2 keep the whole buffer alive.
    fn copy_chunk(&mut self) -> Bytes {
        let len = (self.unsent.len() - 1).clamp(1, S::MAX_CHUNK_BYTES);
        self.reservation.set(self.unsent.len() - len);
        let chunk = Bytes::copy_from_slice(&self.unsent[..len]);
        self.unsent.advance(len);
        if self.unsent.is_empty() {
            // An exhausted `Bytes` still owns its buffer.
            self.unsent = Bytes::new();
        }
        chunk
    }
}

/// Aborts the response once the client has accepted nothing for `timeout`, or up to a quarter
/// longer.
async fn abort_on_stall<S: ResponseSource>(state: Weak<Mutex<State<S>>>, timeout: Duration) {
    let interval = (timeout / STALL_CHECKS).max(Duration::from_millis(1));
    loop {
        tokio::time::sleep(interval).await;
        let Some(state) = state.upgrade() else { return };
        let mut state = state.lock();
        let has_progressed = state.source.take_progress();
        match &mut state.checks_without_progress {
            None => {}
            Some(checks) if has_progressed => *checks = 1,
            Some(checks @ ..STALL_CHECKS) => *checks += 1,
            Some(_) => {
                state.unsent = Bytes::new();
                state.reservation.set(0);
                let message = format!("the client has not read its replies for {timeout:?}");
                return state.source.abort(Status::resource_exhausted(message));
            }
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
    use std::task::Waker;

    use tokio::time::sleep;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(4);
    const CHUNK: usize = 2 * MAX_UNCHUNKED_BYTES;

    /// Yields one frame, and then stays pending.
    struct OneFrame(Option<Frame<Bytes>>);

    impl ResponseSource for OneFrame {
        const MAX_CHUNK_BYTES: usize = CHUNK;

        fn poll_frame(&mut self, _: &mut Context<'_>) -> PolledFrame {
            self.0
                .take()
                .map_or(Poll::Pending, |frame| Poll::Ready(Some(Ok(frame))))
        }

        fn abort(&mut self, status: Status) {
            self.0 = Some(trailers(&status));
        }
    }

    /// Returns a body of `len` bytes, its buffer, and a budget that is full while any byte is
    /// charged to it.
    fn body(len: usize) -> (ChunkedBody<OneFrame>, Bytes, Arc<ByteBudget>) {
        let (data, budget) = (Bytes::from(vec![7; len]), Arc::new(ByteBudget::new(1, 1)));
        let source = OneFrame(Some(Frame::data(data.clone())));
        (ChunkedBody::new(source, &budget, TIMEOUT), data, budget)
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
            chunks.push(frame.into_data().expect("not aborted"));
            sleep(TIMEOUT - Duration::from_millis(1)).await;
        }
        assert!(chunks.iter().map(Bytes::len).eq([CHUNK, CHUNK, 9, 1]));
        assert!(data.is_unique() && !budget.is_full());
        sleep(10 * TIMEOUT).await;
        assert!(next(&mut body).is_none(), "an idle body does not stall");
    }

    #[tokio::test(start_paused = true)]
    async fn stall_frees_unsent_data_and_ends_the_response() {
        let (mut body, data, budget) = body(3 * CHUNK);
        let _held_by_http2 = next(&mut body);
        assert!(budget.is_full());
        sleep(TIMEOUT * 4 / 3).await;
        assert!(data.is_unique() && !budget.is_full());
        assert!(next(&mut body).is_some_and(|frame| frame.is_trailers()));
    }

    #[tokio::test]
    async fn data_that_fits_one_chunk_is_not_copied() {
        let (mut body, data, _) = body(CHUNK);
        let chunk = next(&mut body).and_then(|frame| frame.into_data().ok());
        assert_eq!(chunk.map(|chunk| chunk.as_ptr()), Some(data.as_ptr()));
    }
}
