//! The latency that calls have without a queue. Only what exceeds it can be a sign of overload.

use std::time::Duration;

use tokio::time::Instant;

/// A period lasts for one timeout, and for at least this many answers.
const MIN_ANSWERS: u32 = 8;
/// The number of timeouts after which a period that is not steady is given up.
const MAX_TIMEOUTS: u32 = 4;
/// A period is steady if its calls exceed its answers by at most this fraction (1/n).
const GROWTH_DIVISOR: u32 = 4;
/// The rise of the baseline per period. A queue that grows faster than this does not become usual.
const MAX_RISE: f64 = 1.0 / 32.0;
/// Leaves some of the timeout beyond the baseline.
const MAX_LATENCY: f64 = 0.99;

/// The latency of the slowest answers in steady periods, as a share of the timeout.
///
/// A mean would not do, because the misses of a cache are always far above it.
#[derive(Debug, Default)]
pub(super) struct Baseline {
    latency: Option<f64>,
    /// The most calls that were in flight at that latency.
    in_flight: u32,
    period: Option<Period>,
}

#[derive(Debug)]
struct Period {
    started_at: Instant,
    calls: u32,
    answers: u32,
    max_latency: f64,
    max_in_flight: u32,
}

impl Baseline {
    /// Returns the baseline, which is zero until a steady period has ended.
    pub(super) fn latency(&self) -> f64 {
        self.latency.unwrap_or_default().min(MAX_LATENCY)
    }

    pub(super) fn in_flight(&self) -> u32 {
        self.in_flight
    }

    pub(super) fn record_call(&mut self, in_flight: u32, now: Instant) {
        let period = self.period.get_or_insert(Period {
            started_at: now,
            calls: 0,
            answers: 0,
            max_latency: 0.0,
            max_in_flight: 0,
        });
        period.calls = period.calls.saturating_add(1);
        period.max_in_flight = period.max_in_flight.max(in_flight);
    }

    pub(super) fn record_answer(&mut self, latency: f64, timeout: Duration, now: Instant) {
        let Some(period) = &mut self.period else {
            return;
        };
        period.answers = period.answers.saturating_add(1);
        period.max_latency = period.max_latency.max(latency);

        if period.answers < MIN_ANSWERS || now - period.started_at < timeout {
            return;
        }

        let unanswered = period.calls.saturating_sub(period.answers);
        let is_steady = unanswered <= period.answers / GROWTH_DIVISOR;
        if is_steady {
            let ceiling = self.latency.map_or(1.0, |baseline| baseline + MAX_RISE);
            self.latency = Some(period.max_latency.min(ceiling));
            if period.max_latency <= ceiling {
                self.in_flight = period.max_in_flight;
            }
        } else if now - period.started_at < timeout.saturating_mul(MAX_TIMEOUTS) {
            // The rest of a batch may still be in flight.
            return;
        }
        self.period = None;
    }
}
