//! An adaptive concurrency limit, as a state machine without locks or timers.
//!
//! A growing queue has a signature: answers get late, and then they turn into timeouts. Only that sequence starts a limit.
//! A dead quorum or a pause lacks the late answers, a slow method lacks the timeouts, and a method that always has both is
//! never healthy in between. Latencies are shares of each call's own timeout.

use std::time::Duration;

use tokio::time::Instant;

/// The latency towards which a limit steers the answers.
const TARGET_LATENCY: f64 = 0.5;
/// An answer is late if it is closer to the timeout than to the usual latency, or if it is beyond this.
const MAX_TIMELY_LATENCY: f64 = 0.9;
/// The weight of an answer in the usual latency.
const USUAL_LATENCY_WEIGHT: f64 = 1.0 / 64.0;
/// After a timeout, late answers count again only after this many answers in a row.
const HEALTHY_RUN_CALLS: u32 = 16;
/// The growth of the limit per round trip at the target. It evens out the shares of the clients.
const INCREASE_CALLS: f64 = 0.25;
/// The number of timeouts for which a limit lasts if it is not needed, or does not help.
const LEASE_TIMEOUTS: u32 = 10;
/// The number of timeouts after which a limit ends in any case, so that a mistaken one cannot stay.
const MAX_LIFETIME_TIMEOUTS: u32 = 64;

/// The limit on concurrent calls of one class.
#[derive(Debug, Default)]
pub(super) struct Limiter {
    in_flight: u32,
    /// A moving average of the answers without a limit.
    usual_latency: f64,
    /// The recent late answers minus the timely ones, weighted by their distance from the threshold.
    lateness: f64,
    /// The recent timeouts minus the answers.
    timeouts: u32,
    /// The answers that are still missing from a healthy run.
    until_healthy: u32,
    /// `None` unless the destination is overloaded.
    limit: Option<Limit>,
}

#[derive(Debug)]
struct Limit {
    calls: f64,
    /// The timeout of the call that started the limit.
    timeout: Duration,
    started_at: Instant,
    renewed_at: Instant,
}

impl Limit {
    fn has_ended(&self, now: Instant) -> bool {
        now - self.renewed_at > self.timeout.saturating_mul(LEASE_TIMEOUTS)
            || now - self.started_at > self.timeout.saturating_mul(MAX_LIFETIME_TIMEOUTS)
    }

    /// Changes the limit by `calls`. A decrease starts from the calls in flight, because the rest of the limit is unused.
    fn adjust(&mut self, calls: f64, in_flight: u32) {
        if calls < 0.0 {
            self.calls = self.calls.min(f64::from(in_flight + 2));
        }
        self.calls = (self.calls + calls).max(1.0);
    }
}

impl Limiter {
    /// Counts a call as in flight, or returns `false` if it must be shed.
    pub(super) fn acquire(&mut self, now: Instant) -> bool {
        self.limit.take_if(|limit| limit.has_ended(now));
        if let Some(limit) = &mut self.limit
            && f64::from(self.in_flight + 1) > limit.calls
        {
            // If answers are slow even one at a time, this client's calls are not the cause.
            if limit.calls >= 2.0 {
                limit.renewed_at = now;
            }
            return false;
        }
        self.in_flight += 1;
        true
    }

    /// Ends a call that was decided by replies or errors, after this share of its timeout.
    pub(super) fn record_answer(&mut self, latency: f64) {
        self.in_flight -= 1;
        self.timeouts = self.timeouts.saturating_sub(1);
        self.until_healthy = self.until_healthy.saturating_sub(1);
        let excess = latency - self.usual_latency.midpoint(1.0).min(MAX_TIMELY_LATENCY);
        if excess < 0.0 || self.until_healthy == 0 {
            let max = f64::from(self.in_flight) * TARGET_LATENCY;
            self.lateness = (self.lateness + excess).clamp(0.0, max);
        }
        match &mut self.limit {
            // By Little's law, a round trip of such answers scales the limit to the target.
            Some(limit) => {
                let change = 1.0 - latency / TARGET_LATENCY + INCREASE_CALLS / limit.calls;
                limit.adjust(change, self.in_flight);
            }
            None => self.usual_latency += (latency - self.usual_latency) * USUAL_LATENCY_WEIGHT,
        }
    }

    /// Ends a call that reached its deadline.
    pub(super) fn record_timeout(&mut self, timeout: Duration, now: Instant) {
        self.in_flight -= 1;
        self.timeouts = (self.timeouts + 1).min(self.in_flight + 2);
        self.until_healthy = HEALTHY_RUN_CALLS;
        if let Some(limit) = &mut self.limit {
            limit.adjust(-1.0, self.in_flight);
        } else if self.lateness > 0.0 && self.timeouts >= 2 && 2 * self.timeouts >= self.in_flight {
            self.lateness = 0.0;
            // The nodes may still work on the calls that timed out. One call at a time finds out when they are done.
            self.limit = Some(Limit {
                calls: 1.0,
                timeout,
                started_at: now,
                renewed_at: now,
            });
        }
    }

    /// Ends a call that says nothing about the nodes.
    pub(super) fn release(&mut self) {
        self.in_flight -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(1);

    /// Returns a limiter whose ten calls in flight have timed out, after answers with these latencies.
    fn timed_out(latencies: impl IntoIterator<Item = f64>, now: Instant) -> Limiter {
        let mut limiter = Limiter::default();
        assert!((0..10).all(|_| limiter.acquire(now)));
        for latency in latencies {
            assert!(limiter.acquire(now));
            limiter.record_answer(latency);
        }
        (0..10).for_each(|_| limiter.record_timeout(TIMEOUT, now));
        limiter
    }

    fn rising() -> impl Iterator<Item = f64> {
        (0..100).map(|percent| f64::from(percent) / 100.0)
    }

    #[test]
    fn only_timeouts_after_rising_latencies_start_a_limit() {
        let now = Instant::now();
        assert!(timed_out(rising(), now).limit.is_some());
        assert!(timed_out([], now).limit.is_none());
        assert!(timed_out([0.1; 1000], now).limit.is_none());
        assert!(timed_out([0.7; 1000], now).limit.is_none());
    }

    #[test]
    fn limit_that_does_not_help_ends_after_its_lease() {
        let now = Instant::now();
        let mut limiter = timed_out(rising(), now);
        assert!(limiter.acquire(now));
        assert!((0..=LEASE_TIMEOUTS).all(|count| !limiter.acquire(now + TIMEOUT * count)));
        assert!(limiter.acquire(now + TIMEOUT * (LEASE_TIMEOUTS + 1)));
    }

    #[test]
    fn needed_limit_ends_after_its_lifetime() {
        let now = Instant::now();
        let mut limiter = timed_out(rising(), now);
        assert!(limiter.acquire(now));
        limiter.record_answer(0.0);
        assert!(limiter.acquire(now) && limiter.acquire(now));
        assert!((0..=MAX_LIFETIME_TIMEOUTS).all(|count| !limiter.acquire(now + TIMEOUT * count)));
        assert!(limiter.acquire(now + TIMEOUT * (MAX_LIFETIME_TIMEOUTS + 1)));
    }
}
