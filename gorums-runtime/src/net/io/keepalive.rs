//! Tells a slow connection from a dead one.
//!
//! hyper 1 closes a connection whose ping is not acknowledged in time, even if the ping is only
//! queued behind data. So hyper still sends the pings, but a [`Watchdog`] enforces their timeout
//! and extends it while the peer shows progress. A sender cannot see data drain from kernel or
//! proxy buffers, so the receiver reports progress with a [`Heartbeat`].

use std::io;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;

use super::BoxedConnection;
use super::frames::FrameKind;
use crate::rpc::{Deadline, DeadlineTimer};

/// The settings for HTTP/2 keepalive pings, which are also sent on idle connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// The idle time before a ping is sent.
    pub(crate) interval: Duration,
    /// The time to wait for the ping's acknowledgement.
    pub(crate) timeout: Duration,
}

/// A timer that fails a connection whose peer owes a response and makes no progress.
pub(super) struct Watchdog {
    settings: KeepAlive,
    /// `None` until the peer's first byte, because handshakes have their own timeout.
    last_progress: Option<Instant>,
    /// The time since which a ping has been unacknowledged or a write has been blocked.
    waiting_since: Option<Instant>,
    /// May fire early: progress moves the deadline without resetting the timer.
    timer: Option<DeadlineTimer>,
}

impl Watchdog {
    pub(super) fn new(settings: KeepAlive) -> Self {
        Self {
            settings,
            last_progress: None,
            waiting_since: None,
            timer: None,
        }
    }

    #[inline]
    pub(super) fn record_progress(&mut self) {
        self.last_progress = Some(Instant::now());
        self.waiting_since = None;
    }

    /// Fails once the wait has lasted `timeout`, and the last progress is `interval + timeout` old.
    /// Call it only while waiting for the peer.
    pub(super) fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let Some(last_progress) = self.last_progress else {
            return Ok(());
        };
        let KeepAlive { interval, timeout } = self.settings;
        let waiting_since = *self.waiting_since.get_or_insert_with(Instant::now);
        let deadline = Deadline::at(waiting_since.max(last_progress + interval) + timeout);
        while self
            .timer
            .get_or_insert_with(|| deadline.timer())
            .poll_unpin(cx)
            .is_ready()
        {
            self.timer = None;
            if deadline.has_passed() {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    "keep-alive timed out",
                ));
            }
        }
        Ok(())
    }
}

/// An empty frame that the peer ignores. A PING would count against the ping limit of gRPC servers.
const HEARTBEAT_FRAME: &[u8] = &[0, 0, 0, FrameKind::UNASSIGNED.0, 0, 0, 0, 0, 0];

/// A heartbeat is due when this much has arrived without any write, and data still arrives after
/// [`HEARTBEAT_DELAY`].
const HEARTBEAT_AFTER_BYTES: usize = 4096;
const HEARTBEAT_DELAY: Duration = Duration::from_millis(250);

/// A sign of life from an end that keeps receiving data but has nothing to send.
#[derive(Default)]
pub(super) struct Heartbeat {
    /// The bytes received since the last write.
    received: usize,
    /// The time at which `received` reached the threshold.
    since: Option<Instant>,
    is_due: bool,
    /// The rest of a started frame, which must precede any other output.
    unsent: &'static [u8],
}

impl Heartbeat {
    #[inline]
    pub(super) fn record_read(&mut self, bytes: usize) {
        self.received = self.received.saturating_add(bytes);
        if self.received >= HEARTBEAT_AFTER_BYTES {
            let now = Instant::now();
            self.is_due = now - *self.since.get_or_insert(now) >= HEARTBEAT_DELAY;
        }
    }

    #[inline]
    pub(super) fn record_write(&mut self) {
        (self.received, self.since, self.is_due) = (0, None, false);
    }

    /// Starts the frame that `other` returns, or else a heartbeat if one is due. The output must be
    /// at a frame boundary.
    #[inline]
    pub(super) fn start_if_due(&mut self, other: impl FnOnce() -> Option<&'static [u8]>) {
        if self.unsent.is_empty()
            && let Some(frame) = other().or(self.is_due.then_some(HEARTBEAT_FRAME))
        {
            self.unsent = frame;
            self.record_write();
        }
    }

    /// Finishes writing the started frame, if any.
    #[inline]
    pub(super) fn poll_finish(
        &mut self,
        connection: &mut BoxedConnection,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        while !self.unsent.is_empty() {
            self.unsent = match ready!(connection.as_mut().poll_write(cx, self.unsent)) {
                Ok(written @ 1..) => &self.unsent[written..],
                // The peer has closed the connection, but its last data may still be readable.
                _ => &[],
            };
        }
        Poll::Ready(())
    }
}
