//! Detects streams that have gone silent.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use tokio::time::Instant;
use tonic::Status;

use crate::net::io::SilenceTimer;
use crate::rpc::parse_grpc_timeout;
use crate::wire::KEEP_ALIVE;

const MAX_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Returns the header value that requests a keepalive message every `interval`.
pub(super) fn request_header(interval: Duration) -> Option<HeaderValue> {
    let millis = interval.as_millis().clamp(1, 99_999_999);
    HeaderValue::try_from(format!("{millis}m")).ok()
}

/// Detects missing keepalives on a stream. Inactive if the server does not support them.
#[derive(Debug)]
pub(super) struct KeepaliveMonitor(Option<SilenceTimer>);

impl KeepaliveMonitor {
    /// Creates a monitor for the interval in the server's response `headers`, if there is one.
    pub(super) fn negotiated(headers: &HeaderMap) -> Self {
        let interval = headers
            .get(KEEP_ALIVE)
            .and_then(|header| header.to_str().ok());
        let interval = interval.and_then(parse_grpc_timeout);
        // Ignore intervals that the protocol does not allow.
        let interval = interval.filter(|interval| !interval.is_zero() && *interval <= MAX_INTERVAL);
        Self(interval.map(SilenceTimer::new))
    }

    /// Returns how long the server may be silent, if it sends keepalives.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.0.as_ref().map(SilenceTimer::timeout)
    }

    /// Returns an error once the idle timeout has passed since `last`, the last receive time.
    pub(super) fn poll(&mut self, last: Instant, cx: &mut Context<'_>) -> Poll<Status> {
        let Some(timer) = &mut self.0 else {
            return Poll::Pending;
        };
        ready!(timer.poll(last, cx));
        let (silence, interval) = (timer.timeout(), timer.interval());
        Poll::Ready(Status::unavailable(format!(
            "the node sent nothing for {silence:?}, although it agreed to send something every {interval:?}"
        )))
    }
}
