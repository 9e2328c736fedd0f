//! Detects streams that have gone silent.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use tokio::time::Instant;
use tonic::Status;

use crate::rpc::{Deadline, DeadlineTimer, parse_grpc_timeout};
use crate::wire::KEEP_ALIVE;

/// The number of silent intervals after which a stream ends.
const MAX_SILENT_INTERVALS: u32 = 3;

const MAX_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Returns the header value that requests a keepalive message every `interval`.
pub(super) fn request_header(interval: Duration) -> Option<HeaderValue> {
    let millis = interval.as_millis().clamp(1, 99_999_999);
    HeaderValue::try_from(format!("{millis}m")).ok()
}

/// Detects missing keepalives on a stream. Inactive if the server does not support them.
#[derive(Debug)]
pub(super) struct KeepaliveMonitor(Option<IdleTimer>);

#[derive(Debug)]
struct IdleTimer {
    interval: Duration,
    sleep: DeadlineTimer,
    /// The last receive time, saved when the final interval began.
    overdue: Option<Instant>,
}

impl KeepaliveMonitor {
    /// Creates a monitor for the interval in the server's response `headers`, if there is one.
    pub(super) fn negotiated(headers: &HeaderMap) -> Self {
        let interval = headers
            .get(KEEP_ALIVE)
            .and_then(|header| header.to_str().ok());
        let interval = interval.and_then(parse_grpc_timeout);
        // Ignore intervals that the protocol does not allow.
        let interval = interval.filter(|interval| !interval.is_zero() && *interval <= MAX_INTERVAL);
        Self(interval.map(IdleTimer::new))
    }

    /// Returns how long the server may be silent, if it sends keepalives.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.0
            .as_ref()
            .map(|timer| timer.interval * MAX_SILENT_INTERVALS)
    }

    /// Returns an error once the idle timeout has passed since `last`, the last receive time.
    pub(super) fn poll(&mut self, last: Instant, cx: &mut Context<'_>) -> Poll<Status> {
        match &mut self.0 {
            Some(timer) => timer.poll(last, cx),
            None => Poll::Pending,
        }
    }
}

impl IdleTimer {
    fn new(interval: Duration) -> Self {
        Self {
            interval,
            sleep: Deadline::after(Some(interval * (MAX_SILENT_INTERVALS - 1))).timer(),
            overdue: None,
        }
    }

    fn poll(&mut self, last: Instant, cx: &mut Context<'_>) -> Poll<Status> {
        let interval = self.interval;
        loop {
            ready!(Pin::new(&mut self.sleep).poll(cx));
            let now = Instant::now();
            let overdue = last + interval * (MAX_SILENT_INTERVALS - 1);
            if now < overdue {
                self.sleep = Deadline::at(overdue).timer();
            } else if self.overdue == Some(last) {
                return Poll::Ready(Status::unavailable(format!(
                    "the node sent nothing for {:?}, although it agreed to send something every {interval:?}",
                    now - last
                )));
            } else {
                // The process may have been suspended while data arrived. Wait one more full
                // interval so that it can read that data.
                self.overdue = Some(last);
                self.sleep = Deadline::at(now + interval).timer();
            }
        }
    }
}
