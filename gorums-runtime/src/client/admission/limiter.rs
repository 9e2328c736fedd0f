//! An adaptive concurrency limit, as a state machine without locks or timers.
//!
//! A growing queue has a signature: answers get late, and then they turn into timeouts. Only that
//! sequence starts a limit, and only if calls that start after the first timeout run out of time
//! too, which they do not after a burst or a stall. A dead quorum or a pause lacks the late
//! answers, a slow method lacks the timeouts, and a method that always has both is never healthy in
//! between. Only answers and timeouts prolong a limit, never the calls that it holds back.
//!
//! A *latency* is a share of the call's own timeout. A *delay* is 0 at the [`Baseline`], and 1 at
//! the timeout.

use std::time::Duration;

use tokio::time::Instant;

use super::baseline::Baseline;

/// A limit steers the answers towards this latency, or towards [`MIN_TARGET_DELAY`] if that is
/// later.
const TARGET_LATENCY: f64 = 0.5;
const MIN_TARGET_DELAY: f64 = 1.0 / 3.0;
/// An answer with a higher delay is late.
const MAX_TIMELY_DELAY: f64 = 0.5;
/// An answer without a sign of a queue raises the limit to at least this multiple of the usual
/// calls in flight.
const HEADROOM: f64 = 1.5;
/// A call waits for at most this fraction (1/n) of its timeout.
const WAIT_DIVISOR: u32 = 3;
/// A call also waits for at most this share of the time between the baseline and its timeout, so
/// that it can still be answered in time.
const MAX_WAIT_SHARE_OF_SLACK: f64 = 0.5;
/// An answer with a higher delay is a sign of a queue.
const MAX_QUIET_DELAY: f64 = 0.125;
/// After a timeout, late answers count again only after this many answers in a row.
const HEALTHY_RUN_CALLS: u32 = 16;
/// The number of timeouts, net of answers, that a slow tail of the latencies does not produce by
/// chance.
const MIN_TIMED_OUT_CALLS: u32 = 6;
/// To start a limit, the timeouts must also reach this fraction (1/n) of the calls in flight.
const TIMED_OUT_DIVISOR: u32 = 2;
/// The number of timeouts after which a limit ends if there is no sign of a queue.
const QUIET_TIMEOUTS: u32 = 4;
/// The growth of the limit per round trip at the target. It evens out the shares of the clients.
const INCREASE_CALLS: f64 = 0.25;
/// The number of timeouts for which a limit lasts if it does not help.
const LEASE_TIMEOUTS: u32 = 16;
/// A lower limit does not renew its lease. If answers are slow even one at a time, this client's
/// calls are not the cause.
const MIN_HELPFUL_LIMIT_CALLS: f64 = 2.0;
/// The number of timeouts after which a limit ends in any case, so that a mistaken one cannot stay.
const MAX_LIFETIME_TIMEOUTS: u32 = 64;

/// The limit on concurrent calls of one class.
#[derive(Debug, Default)]
pub(super) struct Limiter {
    in_flight: u32,
    /// Learns only while there is no limit.
    baseline: Baseline,
    /// The recent late answers minus the timely ones, weighted by their distance from the
    /// threshold.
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
    /// The most calls that may be in flight. `None` suspends the limit after one timeout without a
    /// sign of a queue. The next sign restores it at once, without a new detection of overload.
    calls: Option<f64>,
    /// The timeout of the call that started the limit.
    timeout: Duration,
    started_at: Instant,
    renewed_at: Instant,
    /// The time of the latest sign of a queue: a delayed answer or a timeout.
    busy_at: Instant,
}

impl Limit {
    fn is_stale(&self, now: Instant) -> bool {
        now - self.busy_at > self.timeout
    }

    fn has_ended(&self, now: Instant) -> bool {
        now - self.busy_at > self.timeout.saturating_mul(QUIET_TIMEOUTS)
            || now - self.renewed_at > self.timeout.saturating_mul(LEASE_TIMEOUTS)
            || now - self.started_at > self.timeout.saturating_mul(MAX_LIFETIME_TIMEOUTS)
    }

    /// Records a sign of a queue, and scales the limit. By Little's law, a round trip of answers
    /// scales it to the target.
    fn adjust(&mut self, latency_over_target: f64, in_flight: u32, now: Instant) {
        // `in_flight` no longer includes the call that has just ended.
        let used = in_flight + 1;
        let mut calls = self.calls.unwrap_or(f64::from(used));
        let change = 1.0 - latency_over_target + INCREASE_CALLS / calls;
        // A decrease starts at most one call above those in flight, because the rest of the limit
        // is unused.
        if change < 0.0 {
            calls = calls.min(f64::from(used + 1));
        }
        calls = (calls + change).max(1.0);

        self.calls = Some(calls);
        self.busy_at = now;
        if calls >= MIN_HELPFUL_LIMIT_CALLS {
            self.renewed_at = now;
        }
    }
}

impl Limiter {
    /// Counts a call as in flight, or returns `false` if there is no room for it.
    pub(super) fn acquire(&mut self, now: Instant) -> bool {
        self.limit.take_if(|limit| limit.has_ended(now));
        if self.in_flight == 0 {
            self.timeouts = 0;
        }

        match &mut self.limit {
            None => self.baseline.record_call(self.in_flight + 1, now),
            // An idle client knows nothing about the queue any more.
            Some(limit) if self.in_flight == 0 && limit.is_stale(now) => limit.calls = None,
            Some(limit) => {
                let needed = f64::from(self.in_flight + 1);
                if limit.calls.is_some_and(|calls| needed > calls) {
                    return false;
                }
            }
        }

        self.in_flight += 1;
        true
    }

    /// Returns how long a call may wait for room, and still be answered in time.
    pub(super) fn max_wait(&self, timeout: Duration) -> Duration {
        let slack = 1.0 - self.baseline.latency();
        (timeout / WAIT_DIVISOR).min(timeout.mul_f64(slack * MAX_WAIT_SHARE_OF_SLACK))
    }

    /// Ends a call that was decided by replies or errors, after this share of its timeout.
    pub(super) fn record_answer(&mut self, latency: f64, timeout: Duration, now: Instant) {
        self.in_flight -= 1;
        self.timeouts = self.timeouts.saturating_sub(1);
        self.until_healthy = self.until_healthy.saturating_sub(1);

        let baseline = self.baseline.latency();
        let delay = ((latency - baseline) / (1.0 - baseline)).max(0.0);
        if delay < MAX_TIMELY_DELAY || self.until_healthy == 0 {
            let max_lateness = f64::from(self.in_flight) * MAX_TIMELY_DELAY;
            self.lateness = (self.lateness + delay - MAX_TIMELY_DELAY).clamp(0.0, max_lateness);
        }

        match &mut self.limit {
            None => self.baseline.record_answer(latency, timeout, now),
            Some(limit) if delay <= MAX_QUIET_DELAY => {
                if limit.is_stale(now) {
                    limit.calls = None;
                } else if let Some(calls) = limit.calls {
                    let usual = f64::from(self.baseline.in_flight()) * HEADROOM;
                    limit.calls = Some(usual.max(calls + 1.0));
                }
            }
            Some(limit) => {
                let target = TARGET_LATENCY.max(baseline + (1.0 - baseline) * MIN_TARGET_DELAY);
                limit.adjust(latency / target, self.in_flight, now);
            }
        }
    }

    /// Ends a call that reached its deadline.
    pub(super) fn record_timeout(&mut self, timeout: Duration, now: Instant) {
        self.in_flight -= 1;
        if self.timeouts == 0 {
            self.first_timeout_at = Some(now);
        }
        self.timeouts = (self.timeouts + 1).min(self.in_flight + MIN_TIMED_OUT_CALLS);
        self.until_healthy = HEALTHY_RUN_CALLS;

        let is_lasting = self.first_timeout_at.is_some_and(|at| now - at > timeout)
            && self.timeouts >= MIN_TIMED_OUT_CALLS.max(self.in_flight / TIMED_OUT_DIVISOR);
        if let Some(limit) = &mut self.limit {
            // A call that timed out has a latency of 1.
            limit.adjust(1.0 / TARGET_LATENCY, self.in_flight, now);
        } else if self.lateness > 0.0 && is_lasting {
            self.lateness = 0.0;
            // The nodes may still work on the calls that timed out. One call at a time finds out
            // when they are done.
            self.limit = Some(Limit {
                calls: Some(1.0),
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

    /// Returns a limiter whose ten calls in flight have timed out by `now`, after answers with
    /// these latencies.
    fn timed_out(latencies: impl IntoIterator<Item = f64>, now: Instant) -> Limiter {
        let mut limiter = Limiter::default();
        assert!((0..10).all(|_| limiter.acquire(now)));

        for (index, latency) in (0..).zip(latencies) {
            let now = now + TIMEOUT * index / 200;
            assert!(limiter.acquire(now));
            limiter.record_answer(latency, TIMEOUT, now);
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

    /// Keeps a limit full, with one answer of this latency per timeout. Returns the number of
    /// timeouts until it ends.
    fn lifetime(latency: f64) -> Option<u32> {
        let start = Instant::now() + 2 * TIMEOUT;
        let mut limiter = timed_out(rising(), start);
        (0..100).find(|count| {
            let now = start + TIMEOUT * *count;
            let is_open = (0..1000).all(|_| limiter.acquire(now));
            limiter.record_answer(latency, TIMEOUT, now);
            is_open
        })
    }

    #[test]
    fn answers_without_a_delay_lift_the_limit() {
        assert_eq!(lifetime(0.1), Some(3));
    }

    #[test]
    fn limit_that_does_not_help_ends_after_its_lease() {
        assert_eq!(lifetime(0.9), Some(LEASE_TIMEOUTS + 1));
    }

    #[test]
    fn needed_limit_ends_after_its_lifetime() {
        assert_eq!(lifetime(0.4), Some(MAX_LIFETIME_TIMEOUTS + 1));
    }
}
