//! Detects streams that have gone silent, and keeps a stream alive behind a proxy.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::HeaderMap;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};
use tonic::Status;

use crate::net::io::SilenceTimer;
use crate::rpc::parse_grpc_timeout;
use crate::wire::{Control, GrpcFrame, KEEP_ALIVE, MAX_KEEP_ALIVE, MIN_CLIENT_KEEP_ALIVE, PROXIED};

/// Detects missing keepalives on a stream. Inactive if the server does not support them.
#[derive(Debug)]
pub(super) struct KeepaliveMonitor(Option<SilenceTimer>);

impl KeepaliveMonitor {
    /// Creates a monitor for the interval in the server's response `headers`, if there is one.
    pub(super) fn negotiated(headers: &HeaderMap) -> Self {
        let interval = headers
            .get(KEEP_ALIVE)
            .and_then(|header| header.to_str().ok())
            .and_then(parse_grpc_timeout)
            // Ignore intervals that the protocol does not allow.
            .filter(|interval| !interval.is_zero() && *interval <= MAX_KEEP_ALIVE);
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

        let silence = timer.timeout();
        let interval = timer.interval();
        Poll::Ready(Status::unavailable(format!(
            "the node sent nothing for {silence:?}, although it agreed to send something every {interval:?}"
        )))
    }
}

/// The timer of the client's own keepalives, which a server asks for behind a proxy and on a direct
/// stream.
#[derive(Debug)]
pub(super) struct KeepaliveSender(Interval);

impl KeepaliveSender {
    /// Starts the timer if the server's response `headers` ask for keepalives.
    pub(super) fn negotiated(headers: &HeaderMap) -> Option<Self> {
        let interval = Self::interval(headers)?;
        let mut timer = interval_at(Instant::now() + interval, interval);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Some(Self(timer))
    }

    /// Returns the interval that the server's response `headers` ask for.
    pub(super) fn interval(headers: &HeaderMap) -> Option<Duration> {
        let header = headers.get(PROXIED)?.to_str().ok()?;
        let interval = parse_grpc_timeout(header)?;
        Some(interval.clamp(MIN_CLIENT_KEEP_ALIVE, MAX_KEEP_ALIVE))
    }

    /// Returns a keepalive if one is due. It reports the bytes `received` on the stream.
    pub(super) fn poll(&mut self, received: u64, cx: &mut Context<'_>) -> Option<GrpcFrame> {
        // Only a pending poll registers the waker for the next tick.
        let mut is_due = false;
        while self.0.poll_tick(cx).is_ready() {
            is_due = true;
        }
        is_due.then(|| Control::ClientKeepalive(received).encode())
    }
}
