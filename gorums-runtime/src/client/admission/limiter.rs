//! An adaptive concurrency limit, as a state machine without locks or timers.
//!
//! A growing queue has a signature: answers get late, and then they turn into timeouts. Only that sequence starts a limit,
//! and only if calls that start after the first timeout run out of time too, which they do not after a burst or a stall.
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
/// The number of timeouts, net of answers, that a slow tail of the latencies does not produce by chance.
const MIN_TIMED_OUT_CALLS: u32 = 6;
/// The number of timeouts after which a limit ends if there is no sign of a queue.
const QUIET_TIMEOUTS: u32 = 4;
/// An answer with a higher latency is a sign of a queue.
const MAX_QUIET_LATENCY: f64 = 0.125;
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
    /// The time at which `timeouts` last rose from zero.
    first_timeout_at: Option<Instant>,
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
    /// The time of the latest sign of a queue: a call without room, a slow answer or a timeout.
    busy_at: Instant,
}

impl Limit {
    fn has_ended(&self, now: Instant) -> bool {
        now - self.busy_at > self.timeout.saturating_mul(QUIET_TIMEOUTS)
            || now - self.renewed_at > self.timeout.saturating_mul(LEASE_TIMEOUTS)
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
    /// Counts a call as in flight, or returns `false` if there is no room for it.
    pub(super) fn acquire(&mut self, now: Instant) -> bool {
        self.limit.take_if(|limit| limit.has_ended(now));
        if self.in_flight == 0 {
            self.timeouts = 0;
        }
        if let Some(limit) = &mut self.limit
            && f64::from(self.in_flight + 1) > limit.calls
        {
            limit.busy_at = now;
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
    pub(super) fn record_answer(&mut self, latency: f64, now: Instant) {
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
                if latency > MAX_QUIET_LATENCY {
                    limit.busy_at = now;
                }
                let change = 1.0 - latency / TARGET_LATENCY + INCREASE_CALLS / limit.calls;
                limit.adjust(change, self.in_flight);
            }
            None => self.usual_latency += (latency - self.usual_latency) * USUAL_LATENCY_WEIGHT,
        }
    }

    /// Ends a call that reached its deadline.
    pub(super) fn record_timeout(&mut self, timeout: Duration, now: Instant) {
        self.in_flight -= 1;
        if self.timeouts == 0 {
            self.first_timeout_at = Some(now);
        }
        self.timeouts = (self.timeouts + 1).min(self.in_flight + MIN_TIMED_OUT_CALLS);
        let is_lasting = self.first_timeout_at.is_some_and(|at| now - at > timeout)
            && self.timeouts >= MIN_TIMED_OUT_CALLS.max(self.in_flight / 2);
        self.until_healthy = HEALTHY_RUN_CALLS;
        if let Some(limit) = &mut self.limit {
            limit.busy_at = now;
            limit.adjust(-1.0, self.in_flight);
        } else if self.lateness > 0.0 && is_lasting {
            self.lateness = 0.0;
            // The nodes may still work on the calls that timed out. One call at a time finds out when they are done.
            self.limit = Some(Limit {
                calls: 1.0,
                timeout,
                started_at: now,
                renewed_at: now,
                busy_at: now,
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

    /// Returns a limiter whose ten calls in flight have timed out by `now`, after answers with these latencies.
    fn timed_out(latencies: impl IntoIterator<Item = f64>, now: Instant) -> Limiter {
        let mut limiter = Limiter::default();
        assert!((0..10).all(|_| limiter.acquire(now)));
        for latency in latencies {
            assert!(limiter.acquire(now));
            limiter.record_answer(latency, now);
        }
        limiter.record_timeout(TIMEOUT, now - 2 * TIMEOUT);
        (1..10).for_each(|_| limiter.record_timeout(TIMEOUT, now));
        limiter
    }

    fn rising() -> impl Iterator<Item = f64> {
        (0..100).map(|percent| f64::from(percent) / 100.0)
    }

    #[test]
    fn only_timeouts_after_rising_latencies_start_a_limit() {
        let now = Instant::now() + 2 * TIMEOUT;
        assert!(timed_out(rising(), now).limit.is_some());
        assert!(timed_out([], now).limit.is_none());
        assert!(timed_out([0.1; 1000], now).limit.is_none());
        assert!(timed_out([0.7; 1000], now).limit.is_none());
    }

    #[test]
    fn limit_that_does_not_help_ends_after_its_lease() {
        let now = Instant::now() + 2 * TIMEOUT;
        let mut limiter = timed_out(rising(), now);
        assert!(limiter.acquire(now));
        assert!((0..=LEASE_TIMEOUTS).all(|count| !limiter.acquire(now + TIMEOUT * count)));
        assert!(limiter.acquire(now + TIMEOUT * (LEASE_TIMEOUTS + 1)));
    }

    #[test]
    fn needed_limit_ends_after_its_lifetime() {
        let now = Instant::now() + 2 * TIMEOUT;
        let mut limiter = timed_out(rising(), now);
        assert!(limiter.acquire(now));
        limiter.record_answer(0.0, now);
        assert!(limiter.acquire(now) && limiter.acquire(now));
        assert!((0..=MAX_LIFETIME_TIMEOUTS).all(|count| !limiter.acquire(now + TIMEOUT * count)));
        assert!(limiter.acquire(now + TIMEOUT * (MAX_LIFETIME_TIMEOUTS + 1)));
    }
}
