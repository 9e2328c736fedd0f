//! The back-off between the lookups of a name that does not resolve.

use std::time::Duration;

use tokio::time::Instant;

use super::backoff::Backoff;

/// The ratio of an outage's duration to the delay before its next lookup.
///
/// A delay that doubled would reach its maximum within seconds, and could cost a quorum in a
/// rolling restart.
const OUTAGE_PER_DELAY: u32 = 10;

/// A run of failed lookups of one name.
#[derive(Debug)]
pub(super) struct LookupBackoff {
    max_delay: Duration,
    /// The times of the run's first and latest failures.
    failures: Option<(Instant, Instant)>,
    /// Whether the next lookup need not wait.
    is_skipped: bool,
}

impl LookupBackoff {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            max_delay: backoff.max(),
            failures: None,
            is_skipped: false,
        }
    }

    /// Records a failed lookup.
    pub(super) fn fail(&mut self) {
        let now = Instant::now();
        let first = self.failures.map_or(now, |(first, _)| first);
        self.failures = Some((first, now));
        self.is_skipped = false;
    }

    /// Makes the next lookup due, without ending the run.
    pub(super) fn skip(&mut self) {
        self.is_skipped = true;
    }

    /// Ends the run, because the name has resolved.
    pub(super) fn reset(&mut self) {
        self.failures = None;
    }

    /// Returns the delay that the latest failure has started.
    pub(super) fn delay(&self) -> Duration {
        self.failures.map_or(Duration::ZERO, |(first, latest)| {
            ((latest - first) / OUTAGE_PER_DELAY).min(self.max_delay)
        })
    }

    /// Returns whether the delay has passed.
    pub(super) fn is_due(&self) -> bool {
        let has_passed = |(_, latest): (Instant, Instant)| latest.elapsed() >= self.delay();
        self.is_skipped || self.failures.is_none_or(has_passed)
    }
}
