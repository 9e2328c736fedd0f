//! Buffers the requests that a client-streaming handler has not read yet.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http_body::{Body as _, Frame};
use tokio::time::{Sleep, sleep};
use tonic::Status;
use tonic::body::Body;

use crate::server::limits::{QuotaGuard, StreamLimits};
use crate::util::{ByteBudget, Reservation};

/// h2 0.4 charges `256 - len` bytes for each unread DATA frame shorter than this, and closes the
/// whole connection when the total is too high.
const SMALL_FRAME_BYTES: usize = 256;

/// The fewest bytes of large frames per small frame in a bulk upload. Its small frames are only the
/// ends of messages and windows, and too few for h2 to close the connection.
const MIN_BULK_BYTES_PER_SMALL_FRAME: usize = 4096;

/// Bytes of large frames to read ahead in one step, to reach any small frames behind them. Beyond
/// that, HTTP/2 flow control applies backpressure.
const READ_AHEAD_STEP_BYTES: usize = 1024 * 1024;

/// Time that the handler must be idle before the next read-ahead step.
const READ_AHEAD_INTERVAL: Duration = Duration::from_millis(100);

/// Max bytes passed to the assembler at once.
const MAX_CHUNK_BYTES: usize = 64 * 1024;

/// Max frames read before yielding.
const MAX_FRAMES_PER_POLL: usize = 1024;

/// An item of a body. `None` is its end.
type Next = Option<Result<Frame<Bytes>, Status>>;

/// A buffer that moves request data out of h2 before the handler asks for it.
pub(crate) struct ReadAhead {
    bytes: BytesMut,
    /// The bytes of large frames since the buffer was last empty.
    large: usize,
    /// The number of small frames in that time.
    small_frames: usize,
    /// The current limit on `large`.
    max_large: usize,
    /// Expires when `max_large` may be raised.
    pause: Option<Pin<Box<Sleep>>>,
    /// The trailers, error or end that followed the buffered bytes.
    end: Option<Next>,
    /// Whether the last read has left its waker with the body, in place of the reader's.
    is_registered: bool,
    limits: StreamLimits,
    /// Charges the buffer to the address's backlog budget.
    reservation: Reservation,
    /// Charges the buffer to the account of its connection, if that can be throttled.
    memory: Reservation,
    _quota: QuotaGuard,
}

/// The read-ahead buffer exceeded the backlog limit.
pub(crate) struct Overflow;

impl ReadAhead {
    pub(crate) fn new(
        limits: StreamLimits,
        quota: QuotaGuard,
        account: Option<&Arc<ByteBudget>>,
    ) -> Self {
        Self {
            bytes: BytesMut::new(),
            large: 0,
            small_frames: 0,
            max_large: READ_AHEAD_STEP_BYTES,
            pause: None,
            end: None,
            is_registered: false,
            limits,
            reservation: Reservation::new(&quota.backlog, 0),
            memory: account
                .map(|account| Reservation::new(account, 0))
                .unwrap_or_default(),
            _quota: quota,
        }
    }

    /// Buffers the available frames of `body`. Returns whether a waiting reader must poll again:
    /// either there were frames, or this buffer has stopped watching for them.
    pub(crate) fn read(&mut self, body: &mut Body, cx: &mut Context<'_>) -> Result<bool, Overflow> {
        let was_registered = std::mem::take(&mut self.is_registered);
        for frames_read in 0..MAX_FRAMES_PER_POLL {
            let has_read = frames_read > 0;

            // Read small frames even if that overflows this stream. Left in h2, they would close
            // the whole connection.
            let has_only_small = !self.bytes.is_empty() && self.large == 0;
            // A throttled connection brings no further frames.
            let may_read =
                (has_only_small || !self.reservation.is_full()) && !self.memory.is_full();
            if self.end.is_some() || !may_read {
                return Ok(has_read || was_registered);
            }

            let has_room = self.poll_room_for_large(cx);
            if !has_room {
                return Ok(has_read || was_registered);
            }

            let Poll::Ready(next) = Pin::new(&mut *body).poll_frame(cx) else {
                self.is_registered = true;
                return Ok(has_read);
            };
            match next.map(|next| next.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => self.push(&data)?,
                Some(Ok(Err(trailers))) => self.end = Some(Some(Ok(trailers))),
                Some(Err(status)) => self.end = Some(Some(Err(status))),
                None => self.end = Some(None),
            }
        }

        cx.waker().wake_by_ref();
        Ok(true)
    }

    /// Returns the next buffered item, if any.
    pub(crate) fn take(&mut self) -> Option<Next> {
        if self.bytes.is_empty() {
            return self.end.take();
        }

        let len = self.bytes.len().min(MAX_CHUNK_BYTES);
        let chunk = self.bytes.split_to(len).freeze();

        self.reservation.set(self.bytes.len());
        if self.bytes.is_empty() {
            self.bytes = BytesMut::new();
            self.memory.set(0);
            self.large = 0;
            self.small_frames = 0;
            self.max_large = READ_AHEAD_STEP_BYTES;
        }
        self.pause = None;

        Some(Some(Ok(Frame::data(chunk))))
    }

    /// Returns whether another large frame may be read. At the limit, it raises the limit by one
    /// step once the handler has been idle for [`READ_AHEAD_INTERVAL`].
    fn poll_room_for_large(&mut self, cx: &mut Context<'_>) -> bool {
        if self.is_bulk() && self.bytes.len() >= self.limits.backlog_bytes {
            return false;
        }
        if self.large < self.max_large {
            return true;
        }
        if self.bytes.len() + READ_AHEAD_STEP_BYTES > self.limits.backlog_bytes {
            return false;
        }

        let pause = self
            .pause
            .get_or_insert_with(|| Box::pin(sleep(READ_AHEAD_INTERVAL)));
        let is_over = pause.as_mut().poll(cx).is_ready();
        if is_over {
            self.pause = None;
            self.max_large += READ_AHEAD_STEP_BYTES;
        }
        is_over
    }

    /// Returns whether the rest of the upload can wait in h2 when the buffer is full.
    fn is_bulk(&self) -> bool {
        self.large / MIN_BULK_BYTES_PER_SMALL_FRAME >= self.small_frames
    }

    fn push(&mut self, data: &[u8]) -> Result<(), Overflow> {
        if data.len() >= SMALL_FRAME_BYTES {
            self.large += data.len();
        } else {
            self.small_frames += 1;
        }

        // A bulk upload may exceed the limit by one frame, and then waits.
        let is_full = self.bytes.len() + data.len() > self.limits.backlog_bytes;
        if !self.bytes.is_empty() && !self.is_bulk() && (is_full || self.reservation.is_full()) {
            return Err(Overflow);
        }

        let capacity = self.bytes.capacity();
        self.bytes.extend_from_slice(data);

        self.reservation.set(self.bytes.len());
        // The part that the handler has read is freed only when the buffer moves.
        if self.bytes.capacity() != capacity {
            self.memory.set(self.bytes.capacity());
        }
        Ok(())
    }
}
