//! The results for one kind of call.

use std::time::Duration;

use hdrhistogram::Histogram;

use crate::stats::histogram;

/// The results for one kind of call, pooled over all rounds.
pub(super) struct Figures {
    latencies: Histogram<u64>,
    elapsed: Duration,
    requests: u64,
}

impl Figures {
    /// Creates empty results.
    pub(super) fn new() -> Self {
        Self {
            latencies: histogram(),
            elapsed: Duration::ZERO,
            requests: 0,
        }
    }

    /// Adds a round: its latencies in nanoseconds, its duration and the number of requests
    /// received.
    pub(super) fn add(&mut self, latencies: &Histogram<u64>, elapsed: Duration, requests: u64) {
        // Cannot fail: all histograms have the same bounds.
        let _ = self.latencies.add(latencies);
        self.elapsed += elapsed;
        self.requests += requests;
    }

    pub(super) fn calls(&self) -> u64 {
        self.latencies.len()
    }

    /// Returns the number of requests per call.
    pub(super) fn messages(&self) -> f64 {
        self.requests as f64 / self.calls() as f64
    }

    pub(super) fn per_second(&self) -> f64 {
        self.calls() as f64 / self.elapsed.as_secs_f64()
    }

    /// Returns a latency quantile, in microseconds.
    pub(super) fn quantile(&self, quantile: f64) -> f64 {
        self.latencies.value_at_quantile(quantile) as f64 / 1e3
    }
}
