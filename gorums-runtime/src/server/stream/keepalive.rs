//! Keepalive messages on an idle node stream.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderValue;
use tokio::time::Instant;
use tonic::Status;

use crate::rpc::{Deadline, DeadlineTimer, parse_grpc_timeout};
use crate::wire::{KEEP_ALIVE, MessageHeader};

const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Parses and clamps the interval that the client requests. Returns `None` if it is malformed.
pub(super) fn interval(interval: &str) -> Option<Duration> {
    let asked = parse_grpc_timeout(interval)?;
    let whole = Duration::from_millis(u64::try_from(asked.as_millis()).unwrap_or(u64::MAX));
    Some(whole.clamp(MIN_INTERVAL, MAX_INTERVAL))
}

/// A timer that yields a keepalive message when the stream has been idle for an interval.
#[derive(Debug)]
pub(super) struct KeepAlive {
    interval: Duration,
    message: Bytes,
    /// When the stream last sent something.
    sent: Instant,
    /// Expires when the next message may be due.
    alarm: DeadlineTimer,
}

impl KeepAlive {
    /// Starts the timer. `interval` must not exceed one hour.
    pub(super) fn new(interval: Duration) -> Result<Self, Status> {
        let head = MessageHeader {
            entry: Some((KEEP_ALIVE, b"")),
            ..MessageHeader::default()
        };
        Ok(Self {
            interval,
            message: Bytes::copy_from_slice(head.encode_empty()?.as_slice()),
            sent: Instant::now(),
            alarm: Deadline::after(Some(interval)).timer(),
        })
    }

    /// Returns the header that tells the client the interval.
    pub(super) fn header(&self) -> HeaderValue {
        let millis = format!("{}m", self.interval.as_millis());
        // Cannot fail: the value has digits and a unit only.
        HeaderValue::try_from(millis).unwrap_or(HeaderValue::from_static("3600000m"))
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
                return Poll::Ready(self.message.clone());
            }
        }
    }
}
