//! An adaptive concurrency limit, as a state machine without locks or timers.
//!
//! Each finished call yields a *load*: its queueing delay divided by the target delay. As in CoDel,
//! only a standing queue counts as overload, so one call with a load below 1 clears the suspicion.
//! Under overload, the limit is divided by the load, which by Little's law restores the target.
//! Otherwise, it grows like a TCP congestion window, and is lifted once it no longer sheds calls.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::rpc::NodeId;

/// The target delay as a multiple of the baseline latency. Random arrivals at 80 % utilization
/// rarely queue for this many service times.
const TARGET_BASELINES: u32 = 20;
const MIN_TARGET: Duration = Duration::from_millis(250);
const MAX_TARGET: Duration = Duration::from_secs(1);
/// The share of its timeout, net of the baseline, that a call may spend in queues.
const TARGET_TIMEOUT_SHARE: f64 = 0.4;

/// The number of consecutive slow calls that indicates a standing queue.
const MIN_SLOW_CALLS: u32 = 3;
/// Below this load, the limit doubles with each round trip.
const SLOW_START_LOAD: f64 = 0.25;
/// The growth of the limit per round trip otherwise. It is small because all clients add it.
const INCREASE_CALLS: f64 = 0.5;
/// The load that a decrease aims for.
const DECREASE_TO_LOAD: f64 = 0.85;
/// If calls succeed but stay slow after this many decreases, the delay is not caused by queueing.
const MAX_FUTILE_DECREASES: u32 = 5;
/// The time without shedding after which the limit is lifted.
const LIFT_AFTER: Duration = Duration::from_secs(2);
/// One call per interval is admitted over the limit, so that hung calls cannot block it forever.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The limit on concurrent calls of one method to one destination.
#[derive(Debug, Default)]
pub(super) struct Limiter {
    in_flight: u32,
    /// `None` unless the destination is overloaded.
    limit: Option<Limit>,
    /// The lowest latency of the calls that each node completed. With a single baseline, failing
    /// over to a distant replica would look like queueing.
    baselines: BTreeMap<NodeId, Duration>,
    /// The start and length of the current run of slow calls.
    slow_calls: Option<(Instant, u32)>,
    futile_decreases: u32,
}

#[derive(Debug)]
struct Limit {
    calls: f64,
    decreased_at: Instant,
    admitted_at: Instant,
    /// The last time that the limit was decreased or shed a call.
    needed_at: Instant,
}

/// The circumstances in which a call was admitted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ticket {
    started_at: Instant,
    timeout: Option<Duration>,
    /// The number of calls in flight, including this one.
    in_flight: u32,
}

impl Limiter {
    /// Admits a call, or returns `None` if it must be shed.
    pub(super) fn acquire(&mut self, now: Instant, timeout: Option<Duration>) -> Option<Ticket> {
        if self.in_flight == 0 {
            self.lift_if_unneeded(now);
        }
        if let Some(limit) = &mut self.limit {
            let is_full = f64::from(self.in_flight + 1) > limit.calls;
            if is_full && now < limit.admitted_at + PROBE_INTERVAL {
                limit.needed_at = now;
                return None;
            }
            limit.admitted_at = now;
        }
        self.in_flight += 1;
        Some(Ticket {
            started_at: now,
            timeout,
            in_flight: self.in_flight,
        })
    }

    /// Ends a call. `completed_by` is the node whose reply completed it, or `None` if it failed or
    /// was cancelled, in which case its duration is only a lower bound on the latency.
    pub(super) fn release(&mut self, ticket: Ticket, now: Instant, completed_by: Option<NodeId>) {
        self.in_flight -= 1;
        let latency = now.saturating_duration_since(ticket.started_at);
        let baseline = match completed_by {
            Some(node) => {
                let baseline = self.baselines.entry(node).or_insert(latency);
                *baseline = latency.min(*baseline);
                *baseline
            }
            None => self.baselines.values().copied().max().unwrap_or_default(),
        };
        let target = self.target(baseline, ticket.timeout);
        // A call says nothing about the current limit if it started before the last decrease, or
        // if its timeout was too short even for idle nodes.
        let is_stale = |limit: &Limit| ticket.started_at < limit.decreased_at;
        if target.is_zero() || self.limit.as_ref().is_some_and(is_stale) {
            return;
        }
        let load = latency.saturating_sub(baseline).div_duration_f64(target);
        if load > 1.0 {
            if completed_by.is_none() {
                self.futile_decreases = 0;
            }
            let (since, calls) = self.slow_calls.get_or_insert((now, 0));
            *calls += 1;
            if *calls >= MIN_SLOW_CALLS && now.saturating_duration_since(*since) >= target / 4 {
                self.decrease(ticket, now, load);
            }
        } else if completed_by.is_some() {
            self.increase(ticket, now, load);
        }
    }

    /// Returns the queueing delay that a call tolerates.
    fn target(&self, baseline: Duration, timeout: Option<Duration>) -> Duration {
        let lowest = self.baselines.values().copied().min().unwrap_or_default();
        let target = (lowest * TARGET_BASELINES)
            .clamp(MIN_TARGET, MAX_TARGET)
            .max(lowest);
        timeout.map_or(target, |timeout| {
            target.min(
                timeout
                    .saturating_sub(baseline)
                    .mul_f64(TARGET_TIMEOUT_SHARE),
            )
        })
    }

    fn decrease(&mut self, ticket: Ticket, now: Instant, load: f64) {
        self.slow_calls = None;
        self.futile_decreases += 1;
        if self.futile_decreases > MAX_FUTILE_DECREASES {
            self.baselines.clear();
            return;
        }
        let calls = self.limit.as_ref().map_or(f64::MAX, |limit| limit.calls);
        // The limit is fractional, so it may be up to one call higher than the number in flight.
        let calls = calls.min(f64::from(ticket.in_flight + 1));
        self.limit = Some(Limit {
            calls: (calls * DECREASE_TO_LOAD / load).max(1.0),
            decreased_at: now,
            admitted_at: now,
            needed_at: now,
        });
    }

    fn increase(&mut self, ticket: Ticket, now: Instant, load: f64) {
        self.slow_calls = None;
        self.futile_decreases = 0;
        let Some(limit) = &mut self.limit else {
            return;
        };
        if load >= SLOW_START_LOAD {
            limit.calls += INCREASE_CALLS / limit.calls;
            return;
        }
        // A fast call justifies only the concurrency that would bring its load up to 1.
        if limit.calls < f64::from(ticket.in_flight) / SLOW_START_LOAD {
            limit.calls = limit.calls.max(ticket.in_flight.into()) + 1.0;
        }
        self.lift_if_unneeded(now);
    }

    fn lift_if_unneeded(&mut self, now: Instant) {
        self.limit
            .take_if(|limit| now.saturating_duration_since(limit.needed_at) >= LIFT_AFTER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const NODE: Option<NodeId> = Some(NodeId::new(1));

    /// Offers a call every 10 ms for `seconds`, each taking `latency`. Returns the number shed.
    fn offer(limiter: &mut Limiter, now: &mut Instant, seconds: u32, latency: Duration) -> u32 {
        let (mut running, mut shed) = (Vec::<Ticket>::new(), 0);
        let end = *now + seconds * 1000 * MS;
        while *now < end || !running.is_empty() {
            *now += 10 * MS;
            for ticket in running.extract_if(.., |ticket| ticket.started_at + latency <= *now) {
                limiter.release(ticket, *now, NODE);
            }
            if *now < end {
                match limiter.acquire(*now, None) {
                    Some(ticket) => running.push(ticket),
                    None => shed += 1,
                }
            }
        }
        shed
    }

    #[test]
    fn lasting_latency_change_becomes_the_baseline() {
        let (mut limiter, mut now) = (Limiter::default(), Instant::now());
        assert_eq!(offer(&mut limiter, &mut now, 1, 10 * MS), 0);
        assert!(offer(&mut limiter, &mut now, 15, 400 * MS) > 0);
        assert_eq!(offer(&mut limiter, &mut now, 5, 400 * MS), 0);
        assert!(limiter.limit.is_none());
    }

    #[test]
    fn hung_calls_do_not_block_the_limit() {
        let (mut limiter, mut now) = (Limiter::default(), Instant::now());
        assert!((0..100).all(|_| limiter.acquire(now, None).is_some()));
        offer(&mut limiter, &mut now, 1, 10 * MS);
        assert!(offer(&mut limiter, &mut now, 2, 1000 * MS) > 0);
        offer(&mut limiter, &mut now, 2, 10 * MS);
        assert_eq!(offer(&mut limiter, &mut now, 1, 10 * MS), 0);
    }
}
