//! Bounds the memory that h2 keeps for cancelled requests.
//!
//! h2 0.4 frees a cancelled request only at its stream's turn to write. That turn does not come
//! while the socket is full, or while the node is at its stream limit. So once h2 holds many unsent
//! bytes, further requests keep their data until h2 can send it.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use h2::{Reason, SendStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::util::{ByteBudget, Reservation, guarded};

/// The unsent bytes from which a connection is congested.
const MAX_UNSENT_BYTES: usize = 8 * 1024 * 1024;

/// The memory that h2 uses for a stream and its headers, roughly.
const STREAM_BYTES: usize = 2 * 1024;

/// The streams that may wait for a window on a congested connection. Further requests wait outside
/// h2, where a draining server misses them. This is the default stream limit of our server, which
/// would not have accepted those either. tonic's server has no limit, and so misses more.
const MAX_WAITING_STREAMS: usize = 4096;

/// The requests that h2 holds for one connection.
pub(super) struct Unsent {
    bytes: Arc<ByteBudget>,
    waiting_streams: Arc<Semaphore>,
}

impl Unsent {
    pub(super) fn new() -> Self {
        Self {
            bytes: Arc::new(ByteBudget::new(MAX_UNSENT_BYTES)),
            waiting_streams: Arc::new(Semaphore::new(MAX_WAITING_STREAMS)),
        }
    }

    /// Returns whether a new request must wait for its turn, as a [`WaitingStream`].
    pub(super) fn is_congested(&self) -> bool {
        self.bytes.is_full() || self.waiting_streams.available_permits() == 0
    }

    /// Counts `frame` as unsent until h2 drops it.
    pub(super) fn count(&self, frame: Bytes) -> Bytes {
        let reservation = Reservation::new(&self.bytes, frame.len() + STREAM_BYTES);
        guarded(frame, reservation)
    }

    /// Waits until another stream may wait inside h2.
    pub(super) async fn admit_stream(&self) -> Option<OwnedSemaphorePermit> {
        // The semaphore is never closed.
        let permit = Arc::clone(&self.waiting_streams).acquire_owned().await;
        permit.ok()
    }
}

/// A stream on a congested connection. Dropping it before [`finish`](Self::finish) cancels its
/// request, and frees the data at once.
pub(super) struct WaitingStream {
    stream: SendStream<Bytes>,
    phase: Phase,
}

enum Phase {
    /// h2 has only the headers, and may not have opened the stream.
    Waiting(Option<OwnedSemaphorePermit>),
    /// h2 has opened the stream, and has the data.
    Sending,
    Finished,
}

impl WaitingStream {
    pub(super) fn new(stream: SendStream<Bytes>, permit: Option<OwnedSemaphorePermit>) -> Self {
        let phase = Phase::Waiting(permit);
        Self { stream, phase }
    }

    /// Waits until h2 can send some of `bytes`, or the stream has failed.
    pub(super) async fn until_writable(&mut self, bytes: usize) {
        self.stream.reserve_capacity(bytes);
        poll_fn(|cx| self.stream.poll_capacity(cx)).await;
    }

    /// Gives h2 the whole request body.
    pub(super) fn send(&mut self, frame: Bytes) -> Result<(), h2::Error> {
        self.phase = Phase::Sending;
        self.stream.send_data(frame, true)
    }

    /// Leaves the stream to its response.
    pub(super) fn finish(mut self) {
        self.phase = Phase::Finished;
    }
}

impl Drop for WaitingStream {
    fn drop(&mut self) {
        match &mut self.phase {
            // h2 keeps the headers until the stream's turn. It then discards the data, which
            // returns the permit. This fails if the stream has already ended.
            Phase::Waiting(permit) => {
                let first_byte = guarded(Bytes::from_static(&[0]), permit.take());
                let _ = self.stream.send_data(first_byte, false);
            }
            // An explicit reset frees the data of an open stream without waiting for its turn.
            Phase::Sending => self.stream.send_reset(Reason::CANCEL),
            Phase::Finished => {}
        }
    }
}
