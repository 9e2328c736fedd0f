//! A rate limit for warnings.

use std::time::Duration;

use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(60);

/// A rate limit for a warning that peers can trigger at will.
#[derive(Debug, Default)]
pub(crate) struct WarningLimit {
    last_warning: Option<Instant>,
    unreported: u64,
}

impl WarningLimit {
    /// Records an occurrence. If a warning is due, returns the number of occurrences since the last
    /// one.
    pub(crate) fn record(&mut self) -> Option<u64> {
        self.unreported += 1;
        if self.last_warning.is_some_and(|at| at.elapsed() < INTERVAL) {
            return None;
        }
        self.last_warning = Some(Instant::now());
        Some(std::mem::take(&mut self.unreported))
    }
}
