//! A rate limit for warnings.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use super::sync::Mutex;

const MAX_CAUSES: usize = 16;

/// The key of the limit that the causes beyond [`MAX_CAUSES`] share.
const OTHER_CAUSES: &str = "";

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
        if self.is_silenced() {
            return None;
        }

        self.last_warning = Some(Instant::now());
        Some(std::mem::take(&mut self.unreported))
    }

    fn is_silenced(&self) -> bool {
        self.last_warning.is_some_and(|at| at.elapsed() < INTERVAL)
    }
}

/// A [`WarningLimit`] for each cause, so that a port scanner does not hide an expired certificate.
/// The causes beyond [`MAX_CAUSES`] share one.
#[derive(Debug, Default)]
pub(crate) struct WarningLimits(Mutex<HashMap<String, WarningLimit>>);

impl WarningLimits {
    pub(crate) fn record(&self, cause: &str) -> Option<u64> {
        let mut limits = self.0.lock();
        if limits.len() >= MAX_CAUSES {
            limits.retain(|_, limit| limit.is_silenced());
        }

        let has_own_limit = limits.len() < MAX_CAUSES || limits.contains_key(cause);
        let key = if has_own_limit { cause } else { OTHER_CAUSES };
        limits.entry(key.to_owned()).or_default().record()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn distinct_causes_are_bounded_in_each_interval() {
        let limits = WarningLimits::default();
        for causes in [0..100, 100..200] {
            let warnings = causes.filter_map(|cause| limits.record(&cause.to_string()));
            assert_eq!(warnings.count(), MAX_CAUSES + 1);
            tokio::time::advance(INTERVAL).await;
        }
    }
}
