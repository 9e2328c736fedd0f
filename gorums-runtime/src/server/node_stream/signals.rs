//! The signals inside a node stream that stand in for those of HTTP/2.
//!
//! A proxy answers pings itself, keeps a GOAWAY to itself, and hides a slow reader's progress
//! behind its buffers. A direct stream has no HTTP/2 at all, so it uses the same signals.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use http::HeaderValue;
use http_body::Frame;
use tokio::time::Instant;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::Status;
use tonic::body::Body;

use crate::net::io::{MAX_FRAME_BYTES, SilenceTimer};
use crate::server::peer::Hop;
use crate::util::{Flag, PollOnWake};
use crate::wire::{Control, MAX_KEEP_ALIVE, MIN_CLIENT_KEEP_ALIVE, keep_alive_header};

/// The number of keepalives that a client sends within each timeout.
const KEEPALIVES_PER_TIMEOUT: u32 = 3;

/// The least progress that restarts the stall timeout. Without a proxy, a client must accept a
/// chunk of this size too.
const MIN_PROGRESS_BYTES: u64 = MAX_FRAME_BYTES as u64;

/// The response's state for a stream that is direct or passes through a proxy.
#[derive(Debug)]
pub(super) struct Signals {
    /// `None` once the notice is sent.
    goaway: Option<PollOnWake<Pin<Box<WaitForCancellationFutureOwned>>>>,
    silence_timeout: Option<Duration>,
    pub(super) progress: Arc<Progress>,
}

impl Signals {
    /// Returns `None` if one HTTP/2 connection joins the two ends.
    pub(super) fn new(hop: &Hop) -> Option<Self> {
        if hop.is_unproxied.is_set() {
            return None;
        }

        let goaway = Box::pin(hop.goaway.clone().cancelled_owned());
        Some(Self {
            goaway: Some(PollOnWake::new(goaway)),
            silence_timeout: hop.silence_timeout,
            progress: Arc::new(Progress {
                connection: Arc::clone(&hop.progress),
                ..Progress::default()
            }),
        })
    }

    /// Returns the header value that tells the client how often to send a keepalive.
    pub(super) fn header(&self, stall_timeout: Duration) -> HeaderValue {
        let timeout = stall_timeout.min(self.silence_timeout.unwrap_or(Duration::MAX));
        keep_alive_header(interval(timeout).min(MAX_KEEP_ALIVE))
    }

    /// Returns the GOAWAY notice when it is due.
    pub(super) fn poll_notice(&mut self, cx: &mut Context<'_>) -> Option<Bytes> {
        if self.goaway.as_mut()?.poll_unpin(cx).is_pending() {
            return None;
        }

        self.goaway = None;
        Some(Control::GoAway.encode().share())
    }
}

/// Makes a request `body` fail when its client has been silent for `timeout`.
pub(crate) fn monitor_silence(body: Body, timeout: Option<Duration>) -> Body {
    match timeout {
        Some(timeout) => Body::new(MonitoredBody {
            body,
            timer: SilenceTimer::new(interval(timeout)),
            received_at: Instant::now(),
        }),
        None => body,
    }
}

/// A timeout for a direct stream that the session refuses to read. Nothing else reads its
/// connection, so the server could not tell whether the client is alive.
pub(super) struct UnreadLimit(SilenceTimer);

impl UnreadLimit {
    /// Returns `None` unless the stream is direct, and has a timeout.
    pub(super) fn new(hop: &Hop) -> Option<Self> {
        let timeout = hop.direct_link.and(hop.silence_timeout)?;
        Some(Self(SilenceTimer::new(interval(timeout))))
    }

    /// Returns an error once the timeout has passed since the last read, at `received_at`.
    pub(super) fn poll(&mut self, received_at: Instant, cx: &mut Context<'_>) -> Poll<Status> {
        ready!(self.0.poll(received_at, cx));
        Poll::Ready(Status::aborted(format!(
            "the server has had no room to read the stream for {:?}; look for a handler that blocks, or raise Server::memory_budget",
            self.0.timeout()
        )))
    }
}

fn interval(timeout: Duration) -> Duration {
    (timeout / KEEPALIVES_PER_TIMEOUT).max(MIN_CLIENT_KEEP_ALIVE)
}

/// The part of a response that has reached the client, according to its keepalives.
#[derive(Debug, Default)]
pub(super) struct Progress {
    sent: AtomicU64,
    received: AtomicU64,
    stream: Flag,
    connection: Arc<Flag>,
}

impl Progress {
    pub(super) fn record_sent(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Records the count in a client's keepalive. A client cannot gain time by claiming more than
    /// was sent.
    pub(super) fn record(&self, claimed: u64) {
        let received = claimed.min(self.sent.load(Ordering::Relaxed));
        if received >= self.received.load(Ordering::Relaxed) + MIN_PROGRESS_BYTES {
            self.received.store(received, Ordering::Relaxed);
            self.stream.set();
            self.connection.set();
        }
    }

    /// Returns whether the client has made progress since the last call.
    pub(super) fn take(&self) -> bool {
        self.stream.take()
    }
}

/// A request body with a timeout. That runs only while the session waits for input, so backpressure
/// cannot trigger it.
struct MonitoredBody {
    body: Body,
    timer: SilenceTimer,
    received_at: Instant,
}

impl http_body::Body for MonitoredBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = &mut *self;
        let frame = Pin::new(&mut this.body).poll_frame(cx);
        if frame.is_ready() {
            this.received_at = Instant::now();
            return frame;
        }

        ready!(this.timer.poll(this.received_at, cx));
        let message = format!("the client sent nothing for {:?}", this.timer.timeout());
        // With this code, the session also drops the queued replies.
        Poll::Ready(Some(Err(Status::aborted(message))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_chunk_of_sent_bytes_counts_as_progress() {
        let progress = Progress::default();
        progress.record_sent(3 * MIN_PROGRESS_BYTES as usize);
        for (claimed, counts) in [
            (MIN_PROGRESS_BYTES - 1, false),
            (MIN_PROGRESS_BYTES, true),
            (MIN_PROGRESS_BYTES + 1, false),
            (0, false),
            (u64::MAX / 2, true),
            (u64::MAX, false),
        ] {
            progress.record(claimed);
            assert_eq!(progress.take(), counts, "{claimed}");
        }
    }
}
