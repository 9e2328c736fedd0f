//! The time after which a node that takes no requests counts as stuck.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use super::status::local;

/// The time for which a node must make no progress while requests wait for it.
pub(crate) const STUCK_AFTER: Duration = Duration::from_secs(30);

/// Returns the error of a request that a stuck node has not taken.
pub(crate) fn stuck() -> Status {
    local(Status::unavailable(
        "the node is stuck: it has taken no request and sent no reply for 30 s; look for a hung handler",
    ))
}

/// A clock that runs while requests wait for a node, and starts again at each sign of progress.
#[derive(Debug, Default)]
pub(crate) struct StuckClock {
    /// `None` while the node takes all requests.
    since: Option<Instant>,
}

impl StuckClock {
    /// Starts the clock, unless it is running.
    #[inline]
    pub(crate) fn start(&mut self) {
        self.since.get_or_insert_with(Instant::now);
    }

    #[inline]
    pub(crate) fn stop(&mut self) {
        self.since = None;
    }

    /// Records progress at the time that `now` returns.
    #[inline]
    pub(crate) fn record_progress(&mut self, now: impl FnOnce() -> Instant) {
        if let Some(since) = &mut self.since {
            *since = now();
        }
    }

    /// Returns the time from which the node is stuck, unless it makes progress.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        Some(self.since? + STUCK_AFTER)
    }
}
