//! Tells a slow connection from a dead one.
//!
//! hyper 1 closes a connection whose ping is not acknowledged in time, even if the ping is only
//! queued behind data. So hyper still sends the pings, but a [`Watchdog`] enforces their timeout
//! and extends it while the peer shows progress. A sender cannot see data drain from kernel or
//! proxy buffers, so the receiver reports progress with a [`Heartbeat`].

use std::io;
use std::task::Context;
use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;

use crate::rpc::{Deadline, DeadlineTimer};

/// The settings for HTTP/2 keepalive pings, which are also sent on idle connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PingSettings {
    /// The idle time before a ping is sent.
    pub(crate) interval: Duration,
    /// The time to wait for the ping's acknowledgement.
    pub(crate) timeout: Duration,
}

/// A timer that fails a connection whose peer owes a response and makes no progress.
pub(crate) struct Watchdog {
    settings: PingSettings,
    /// `None` until the peer's first byte, because handshakes have their own timeout.
    last_progress: Option<Instant>,
    /// The time since which a ping has been unacknowledged or a write has been blocked.
    waiting_since: Option<Instant>,
    /// May fire early: progress moves the deadline without resetting the timer.
    timer: Option<DeadlineTimer>,
}

impl Watchdog {
    pub(crate) fn new(settings: PingSettings) -> Self {
        Self {
            settings,
            last_progress: None,
            waiting_since: None,
            timer: None,
        }
    }

    #[inline]
    pub(crate) fn record_progress(&mut self) {
        self.last_progress = Some(Instant::now());
        self.waiting_since = None;
    }

    /// Fails once the wait has lasted `timeout`, and the last progress is `interval + timeout` old.
    /// Call it only while waiting for the peer.
    pub(crate) fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let Some(last_progress) = self.last_progress else {
            return Ok(());
        };

        let PingSettings { interval, timeout } = self.settings;
        let waiting_since = *self.waiting_since.get_or_insert_with(Instant::now);
        let deadline = Deadline::at(waiting_since.max(last_progress + interval) + timeout);

        loop {
            let timer = self.timer.get_or_insert_with(|| deadline.timer());
            if timer.poll_unpin(cx).is_pending() {
                return Ok(());
            }

            // The timer may have been set for an earlier deadline.
            self.timer = None;
            if deadline.has_passed() {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    "keep-alive timed out",
                ));
            }
        }
    }
}

/// A heartbeat is due when this much has arrived without any write, and data still arrives after
/// [`HEARTBEAT_DELAY`].
const HEARTBEAT_AFTER_BYTES: usize = 4096;
const HEARTBEAT_DELAY: Duration = Duration::from_millis(250);

/// A sign of life from an end that keeps receiving data but has nothing to send.
#[derive(Default)]
pub(crate) struct Heartbeat {
    /// The bytes received since the last write.
    received: usize,
    /// The time at which `received` reached the threshold.
    since: Option<Instant>,
    pub(crate) is_due: bool,
}

impl Heartbeat {
    #[inline]
    pub(crate) fn record_read(&mut self, bytes: usize) {
        self.received = self.received.saturating_add(bytes);
        if self.received >= HEARTBEAT_AFTER_BYTES {
            let now = Instant::now();
            let since = *self.since.get_or_insert(now);
            self.is_due = now - since >= HEARTBEAT_DELAY;
        }
    }

    #[inline]
    pub(crate) fn record_write(&mut self) {
        *self = Self::default();
    }
}
