//! Keepalive messages on an idle node stream.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::rpc::{Deadline, DeadlineTimer, parse_grpc_timeout};
use crate::wire::{Control, MAX_KEEP_ALIVE};

const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Parses and clamps the interval that the client requests. Returns `None` if it is malformed.
pub(super) fn interval(interval: &str) -> Option<Duration> {
    let requested = parse_grpc_timeout(interval)?;
    let millis = u64::try_from(requested.as_millis()).unwrap_or(u64::MAX);
    Some(Duration::from_millis(millis).clamp(MIN_INTERVAL, MAX_KEEP_ALIVE))
}

/// A timer that yields a keepalive message when the stream has been idle for an interval.
#[derive(Debug)]
pub(super) struct KeepAlive {
    interval: Duration,
    /// When the stream last sent something.
    sent: Instant,
    /// Expires when the next message may be due.
    alarm: DeadlineTimer,
}

impl KeepAlive {
    /// Starts the timer. `interval` must not exceed one hour.
    pub(super) fn new(interval: Duration) -> Self {
        Self {
            interval,
            sent: Instant::now(),
            alarm: Deadline::after(Some(interval)).timer(),
        }
    }

    /// Records that the stream sent a message.
    pub(super) fn record_sent(&mut self) {
        self.sent = Instant::now();
    }

    /// Returns a keepalive message when one is due.
    pub(super) fn poll_message(&mut self, cx: &mut Context<'_>) -> Poll<Bytes> {
        loop {
            ready!(Pin::new(&mut self.alarm).poll(cx));

            let is_due = self.sent.elapsed() >= self.interval;
            if is_due {
                self.record_sent();
            }

            // Set here, once per interval, rather than for each message that is sent.
            self.alarm = Deadline::at(self.sent + self.interval).timer();
            if is_due {
                return Poll::Ready(Control::ServerKeepalive.encode().share());
            }
        }
    }
}
