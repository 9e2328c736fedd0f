//! The response of a node stream.

use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::keepalive::KeepAlive;
use super::signals::Signals;
use crate::net::io::MAX_FRAME_BYTES;
use crate::server::limits::{PolledFrame, QuotaGuard, ResponseSource, trailers};
use crate::wire::{InterleavedBody, MessageSource, Queue, WholeMessages, legacy};

/// The transport's end of a session: its replies and the server's reverse calls. Dropping it aborts
/// the session.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) messages: InterleavedBody<Queue>,
    pub(super) queue: Arc<Queue>,
    /// The error that ends the stream, if any.
    pub(super) error: Arc<OnceLock<Status>>,
    /// Cancelling this token aborts the session.
    pub(super) ended: CancellationToken,
    /// Counts the stream against its client's limits.
    pub(super) _quota: QuotaGuard,
    /// Set if the stream is direct or behind a proxy, and its client supports the signals for that.
    pub(super) signals: Option<Signals>,
    /// Counts the stream as open, for shutdown and metrics.
    pub(super) _open: TaskTrackerToken,
}

impl Outgoing {
    /// Drops the unsent replies, and aborts the session.
    fn abort(&self, status: &Status) {
        self.queue.close();
        self.queue.fail(status);
        self.ended.cancel();
    }
}

impl MessageSource for Outgoing {
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>> {
        self.messages.poll_messages(cx)
    }
}

impl Drop for Outgoing {
    fn drop(&mut self) {
        // A stored sink can keep the queue alive for any time.
        self.abort(&Status::cancelled("the stream has ended"));
    }
}

/// A session's messages, interleaved with keepalives and followed by its status.
pub(super) struct StreamResponse {
    outgoing: Outgoing,
    keep_alive: Option<KeepAlive>,
    /// Whether the client uses the framing of Gorums v0.7 to v0.11.
    is_legacy: bool,
}

impl StreamResponse {
    pub(super) fn new(outgoing: Outgoing, keep_alive: Option<KeepAlive>, is_legacy: bool) -> Self {
        Self {
            outgoing,
            keep_alive,
            is_legacy,
        }
    }

    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let signals = self.outgoing.signals.as_mut();
        let data = match signals.and_then(|signals| signals.poll_notice(cx)) {
            Some(notice) => Poll::Ready(Some(notice)),
            None => self
                .outgoing
                .poll_messages(cx)
                .map(|messages| messages.map(WholeMessages::into_bytes)),
        };

        let Some(keep_alive) = &mut self.keep_alive else {
            return data;
        };
        let data = match data {
            Poll::Ready(Some(data)) => data,
            Poll::Ready(None) => return Poll::Ready(None),
            Poll::Pending => ready!(keep_alive.poll_message(cx)),
        };
        keep_alive.record_sent();
        Poll::Ready(Some(data))
    }
}

impl ResponseSource for StreamResponse {
    const MAX_CHUNK_BYTES: usize = MAX_FRAME_BYTES as usize;

    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame {
        let data = ready!(self.poll_data(cx));
        if let Some(signals) = &self.outgoing.signals
            && let Some(data) = &data
        {
            signals.progress.record_sent(data.len());
        }

        let frame = match data {
            Some(data) if self.is_legacy => Frame::data(legacy::encode(&data)?),
            Some(data) => Frame::data(data),
            None => trailers(self.outgoing.error.get().unwrap_or(&Status::ok(""))),
        };
        Poll::Ready(Some(Ok(frame)))
    }

    fn take_progress(&mut self) -> bool {
        let signals = self.outgoing.signals.as_ref();
        signals.is_some_and(|signals| signals.progress.take())
    }

    fn abort(&mut self, status: &Status) {
        self.outgoing.abort(status);
    }
}
