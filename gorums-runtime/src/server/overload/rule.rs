//! The overload rule of one FIFO queue, as a state machine without locks, timers or I/O.
//!
//! Under overload, a queue grows until each request starts just before its deadline, so that every reply is late. Once a
//! request has expired from waiting, the queue counts as overloaded, and skips the requests that are about to do the same.
//! Until then it skips nothing, because a long queue alone does no harm.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

/// The mean service time moves by this fraction (1/n) towards each sample.
const MEAN_DIVISOR: u32 = 8;
/// The fraction of its timeout (1/n) that a request needs to spare, because service times and round trips vary.
const MARGIN_DIVISOR: u32 = 10;
/// A cancellation in this last fraction of the timeout (1/n) is the caller's timeout, which can arrive early by the
/// server's clock.
const EARLY_TIMEOUT_DIVISOR: u32 = 20;
/// The number of timeouts after an expiry for which skips prolong the overload. Without a bound, a closed loop that needs
/// almost all of its timeout would lose calls for good after one stall.
const MAX_OVERLOAD_TIMEOUTS: u32 = 32;

/// A queued request that has a deadline and expects a reply. No other request is ever skipped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiter {
    pub(crate) queued_at: Instant,
    pub(crate) deadline: Instant,
    /// The time from the request's arrival to its deadline.
    pub(crate) timeout: Duration,
    /// The reply must be sent this long before the deadline, which started only when the request arrived.
    pub(crate) round_trip: Duration,
}

/// A request's use of the resource that the queue leads to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Turn {
    started_at: Instant,
    /// The request, if the queue is to blame should it end late.
    delayed: Option<Waiter>,
}

#[derive(Debug, Default)]
pub(crate) struct OverloadRule {
    mean_service_time: Option<Duration>,
    overloaded_until: Option<Instant>,
    /// The time at which the overload ends, unless another request expires.
    latest_end: Option<Instant>,
}

impl Waiter {
    fn remaining(&self, now: Instant) -> Duration {
        self.deadline.saturating_duration_since(now)
    }

    /// Returns whether half of the timeout is over, and this queue has had a share in that.
    fn is_delayed(&self, now: Instant) -> bool {
        self.remaining(now) <= self.timeout / 2
            && now.saturating_duration_since(self.queued_at) >= self.timeout / MARGIN_DIVISOR
    }
}

impl Turn {
    /// Starts the turn of a request that has not waited, or that cannot be skipped.
    pub(crate) fn unconditional(now: Instant) -> Self {
        Self {
            started_at: now,
            delayed: None,
        }
    }
}

impl OverloadRule {
    /// Starts the turn of the request at the head of the queue, or returns the error with which it is skipped.
    pub(crate) fn admit(&mut self, waiter: Waiter, now: Instant) -> Result<Turn, Status> {
        if !waiter.is_delayed(now) {
            return Ok(Turn::unconditional(now));
        }
        if waiter.deadline <= now {
            self.record_expiry(waiter, now);
            return Err(expired());
        }
        let needed = self.mean_service_time.unwrap_or_default()
            + waiter.round_trip
            + waiter.timeout / MARGIN_DIVISOR;
        let remaining = waiter.remaining(now);
        if remaining < needed && self.is_overloaded(now) {
            self.prolong(waiter, now);
            return Err(Status::resource_exhausted(format!(
                "the replica is overloaded, and skipped the request with {remaining:.0?} of its timeout left"
            )));
        }
        Ok(Turn {
            started_at: now,
            delayed: Some(waiter),
        })
    }

    /// Ends a turn.
    pub(crate) fn finish(&mut self, turn: Turn, now: Instant) {
        let sample = now.saturating_duration_since(turn.started_at);
        let mean = self.mean_service_time.get_or_insert(sample);
        *mean = *mean - *mean / MEAN_DIVISOR + sample / MEAN_DIVISOR;
        if let Some(waiter) = turn.delayed.filter(|it| it.deadline <= now) {
            self.record_expiry(waiter, now);
        }
    }

    /// Records that a request was cancelled, or reached its deadline, in the queue.
    pub(crate) fn abandon(&mut self, waiter: Waiter, now: Instant) {
        if waiter.is_delayed(now) && waiter.remaining(now) < waiter.timeout / EARLY_TIMEOUT_DIVISOR
        {
            self.record_expiry(waiter, now);
        }
    }

    /// Records that a request was cancelled during or after its turn.
    pub(crate) fn abandon_turn(&mut self, turn: Turn, now: Instant) {
        if let Some(waiter) = turn.delayed {
            self.abandon(waiter, now);
        }
    }

    fn is_overloaded(&self, now: Instant) -> bool {
        Some(now) < self.overloaded_until.min(self.latest_end)
    }

    fn record_expiry(&mut self, waiter: Waiter, now: Instant) {
        self.prolong(waiter, now);
        let end = now.checked_add(waiter.timeout.saturating_mul(MAX_OVERLOAD_TIMEOUTS));
        self.latest_end = self.latest_end.max(end);
    }

    fn prolong(&mut self, waiter: Waiter, now: Instant) {
        self.overloaded_until = self.overloaded_until.max(now.checked_add(waiter.timeout));
    }
}

/// Returns the status of a request whose deadline passed in a queue.
pub(super) fn expired() -> Status {
    Status::deadline_exceeded("the deadline passed while the request was queued at the replica")
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const TIMEOUT: Duration = Duration::from_secs(1);

    struct Queue {
        rule: OverloadRule,
        now: Instant,
    }

    impl Queue {
        fn new() -> Self {
            Self {
                rule: OverloadRule::default(),
                now: Instant::now() + TIMEOUT,
            }
        }

        fn overloaded() -> Self {
            let mut queue = Self::new();
            assert_eq!(queue.serve(1000, 0), Code::DeadlineExceeded);
            queue
        }

        fn waiter(&self, waited_ms: u32) -> Waiter {
            let queued_at = self.now - waited_ms * MS;
            Waiter {
                queued_at,
                deadline: queued_at + TIMEOUT,
                timeout: TIMEOUT,
                round_trip: Duration::ZERO,
            }
        }

        fn serve(&mut self, waited_ms: u32, service_ms: u32) -> Code {
            match self.rule.admit(self.waiter(waited_ms), self.now) {
                Ok(turn) => {
                    self.now += service_ms * MS;
                    self.rule.finish(turn, self.now);
                    Code::Ok
                }
                Err(status) => status.code(),
            }
        }
    }

    #[test]
    fn nothing_is_skipped_until_a_request_is_late_from_waiting() {
        let mut queue = Queue::new();
        assert_eq!(queue.serve(990, 5), Code::Ok);
        // This request is late because of its own handler.
        assert_eq!(queue.serve(400, 700), Code::Ok);
        assert_eq!(queue.serve(990, 20), Code::Ok);
        assert_eq!(queue.serve(990, 5), Code::ResourceExhausted);
    }

    #[test]
    fn request_needs_the_mean_service_time_a_round_trip_and_a_margin() {
        let mut queue = Queue::overloaded();
        assert_eq!(queue.serve(0, 200), Code::Ok);
        assert_eq!(queue.serve(701, 200), Code::ResourceExhausted);
        assert_eq!(queue.serve(699, 200), Code::Ok);
        let distant = |waited_ms| Waiter {
            round_trip: 900 * MS,
            ..queue.waiter(waited_ms)
        };
        let (late, early) = (distant(501), distant(499));
        assert!(queue.rule.admit(late, queue.now).is_err());
        assert!(queue.rule.admit(early, queue.now).is_ok());
    }

    #[test]
    fn time_spent_elsewhere_does_not_overload_the_queue() {
        let mut queue = Queue::new();
        let waiter = Waiter {
            queued_at: queue.now - MS,
            ..queue.waiter(1000)
        };
        queue.rule.abandon(waiter, queue.now);
        assert_eq!(queue.serve(990, 5), Code::Ok);
    }

    #[test]
    fn only_a_cancellation_at_the_deadline_counts_as_an_expiry() {
        let mut queue = Queue::new();
        queue.rule.abandon(queue.waiter(940), queue.now);
        assert_eq!(queue.serve(990, 5), Code::Ok);
        let turn = queue.rule.admit(queue.waiter(990), queue.now);
        queue
            .rule
            .abandon_turn(turn.expect("no overload"), queue.now);
        assert_eq!(queue.serve(990, 5), Code::ResourceExhausted);
    }

    #[test]
    fn overload_ends_a_timeout_after_the_last_skip() {
        let mut queue = Queue::overloaded();
        queue.now += TIMEOUT;
        assert_eq!(queue.serve(990, 5), Code::Ok);
    }

    #[test]
    fn skips_alone_do_not_prolong_the_overload_for_good() {
        let mut queue = Queue::overloaded();
        let skips = (0..100).take_while(|_| {
            queue.now += TIMEOUT / 2;
            queue.serve(950, 5) == Code::ResourceExhausted
        });
        assert_eq!(skips.count(), 63);
    }
}
