//! The overload rule of one FIFO queue, as a state machine without locks, timers or I/O.
//!
//! Under overload, a queue grows until each request starts just before its deadline, so that every
//! reply is late. A stall or a burst looks the same for a while, but passes by itself. The queue
//! therefore counts as overloaded only after it has made requests late for several timeouts,
//! without draining. From then on, an expiry makes it skip the requests that have used half of
//! their timeout. Skips never lead to more skips: only another expiry does.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

/// The number of consecutive bad periods, of one timeout each, after which a queue is overloaded.
const ONSET_PERIODS: u32 = 3;
/// A period is bad if at least this fraction (1/n) of its requests expire.
const EXPIRED_DIVISOR: u64 = 5;
/// A queue that gets shorter by this fraction of the timeout (1/n) per period is draining.
const DRAIN_DIVISOR: u32 = 32;
/// A request is delayed once no more than this fraction (1/n) of its timeout is left.
const DELAYED_DIVISOR: u32 = 2;
/// A queue is to blame for a request only if it has held the request for this fraction of its
/// timeout (1/n).
const BLAME_DIVISOR: u32 = 10;
/// Timeouts that differ by this fraction (1/n) or less count as equal.
const SIMILAR_DIVISOR: u32 = 16;
/// The number of timeouts for which an overloaded queue skips requests after an expiry.
const SKIP_TIMEOUTS: u32 = 2;
/// The number of timeouts after which an overload has to be detected again. A closed loop never
/// empties the queue.
const MAX_OVERLOAD_TIMEOUTS: u32 = 64;

/// A queued request that has a deadline and expects a reply. No other request is ever skipped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SkippableRequest {
    pub(crate) queued_at: Instant,
    pub(crate) deadline: Instant,
    /// The time from the request's arrival to its deadline.
    pub(crate) timeout: Duration,
}

/// A queued request's use of the resource that the queue leads to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Turn {
    waiter: SkippableRequest,
    started_at: Instant,
    /// Whether the reply was sent before the resource was released. Such a request has not expired,
    /// however long it keeps the resource.
    pub(crate) is_answered: bool,
}

#[derive(Debug, Default)]
pub(crate) struct OverloadRule {
    /// The time at which the latest request left the head of the queue.
    advanced_at: Option<Instant>,
    /// The state of each [class](SkippableRequest::class) in which requests expire. A queue can
    /// be too long for one class only.
    classes: BTreeMap<u32, State>,
}

#[derive(Debug)]
enum State {
    Suspected(Period),
    Overloaded { since: Instant, expiry: Expiry },
}

/// The latest request of a class that has missed its deadline because of the queue.
#[derive(Clone, Copy, Debug)]
struct Expiry {
    at: Instant,
    timeout: Duration,
}

/// The requests that ended during one timeout.
#[derive(Debug)]
struct Period {
    started_at: Instant,
    /// The number of bad periods directly before this one.
    bad_before: u32,
    requests: u64,
    expired: u64,
    /// The longest time by which a request was past its deadline at its start. Without
    /// cancellations, this shows whether the queue is draining.
    overdue: Duration,
    overdue_before: Duration,
}

impl SkippableRequest {
    /// Returns a number that is equal only for timeouts within a factor of two.
    fn class(&self) -> u32 {
        self.timeout.as_micros().max(1).ilog2()
    }

    /// Returns whether half of the timeout is over, and this queue has had a share in that.
    fn is_delayed(&self, now: Instant) -> bool {
        self.deadline - now <= self.timeout / DELAYED_DIVISOR
            && now - self.queued_at >= self.timeout / BLAME_DIVISOR
    }
}

impl Turn {
    pub(crate) fn new(waiter: SkippableRequest, started_at: Instant) -> Self {
        Self {
            waiter,
            started_at,
            is_answered: false,
        }
    }
}

impl Expiry {
    fn is_recent(self, now: Instant) -> bool {
        now - self.at < self.timeout.saturating_mul(SKIP_TIMEOUTS)
    }
}

impl Period {
    fn first(now: Instant) -> Self {
        Self {
            started_at: now,
            bad_before: 0,
            requests: 0,
            expired: 0,
            overdue: Duration::ZERO,
            overdue_before: Duration::ZERO,
        }
    }

    /// Returns the period that follows this one, or `None` if this one was not bad.
    fn next(&self, timeout: Duration, now: Instant) -> Option<Self> {
        let is_draining = self.overdue + timeout / DRAIN_DIVISOR < self.overdue_before;
        let has_many_expiries = self.expired * EXPIRED_DIVISOR >= self.requests;
        if is_draining || !has_many_expiries {
            return None;
        }

        Some(Self {
            bad_before: self.bad_before + 1,
            overdue_before: self.overdue,
            ..Self::first(now)
        })
    }
}

impl OverloadRule {
    /// Admits the request at the head of the queue to the resource, or returns the error with which
    /// it is skipped.
    pub(crate) fn admit(&mut self, waiter: SkippableRequest, now: Instant) -> Result<Turn, Status> {
        // If this request arrived after its predecessor had left, the queue was empty in between.
        let predecessor_left_at = self.advanced_at.replace(now);
        if predecessor_left_at.is_none_or(|left_at| left_at < waiter.queued_at) {
            self.classes.clear();
        }

        if let Some(State::Overloaded { expiry, .. }) = self.classes.get(&waiter.class())
            && waiter.is_delayed(now)
            && expiry.is_recent(now)
            && is_at_most(waiter.timeout, expiry.timeout)
        {
            return Err(Status::resource_exhausted(format!(
                "the replica is overloaded, and skipped the request with {:.0?} of its timeout left",
                waiter.deadline - now
            )));
        }

        Ok(Turn::new(waiter, now))
    }

    /// Records that a request has released the resource. One that reaches its deadline in the queue
    /// counts as if it had started at that deadline.
    pub(crate) fn finish(&mut self, turn: Turn, now: Instant) {
        let Turn {
            waiter,
            started_at,
            is_answered,
        } = turn;
        let class = waiter.class();
        let timeout = waiter.timeout;

        let is_expired = !is_answered && waiter.deadline <= now && waiter.is_delayed(started_at);
        if is_expired {
            self.classes
                .entry(class)
                .or_insert_with(|| State::Suspected(Period::first(now)));
        }

        let Some(state) = self.classes.get_mut(&class) else {
            return;
        };
        match state {
            State::Suspected(period) => {
                if now - period.started_at >= timeout {
                    let Some(next) = period.next(timeout, now) else {
                        self.classes.remove(&class);
                        return;
                    };
                    *period = next;
                }

                period.requests += 1;
                if is_expired {
                    period.expired += 1;
                }
                period.overdue = period.overdue.max(started_at - waiter.deadline);

                if is_expired && period.bad_before >= ONSET_PERIODS {
                    *state = State::Overloaded {
                        since: now,
                        expiry: Expiry { at: now, timeout },
                    };
                }
            }
            State::Overloaded { since, expiry } => {
                if now - *since > timeout.saturating_mul(MAX_OVERLOAD_TIMEOUTS) {
                    self.classes.remove(&class);
                    return;
                }

                // An expiry covers all shorter timeouts too, so one with a shorter timeout must not
                // replace it while it is recent.
                if is_expired && (is_at_most(expiry.timeout, timeout) || !expiry.is_recent(now)) {
                    *expiry = Expiry { at: now, timeout };
                }
            }
        }
    }
}

/// Returns whether `timeout` is shorter than `other`, or similar to it.
fn is_at_most(timeout: Duration, other: Duration) -> bool {
    timeout.saturating_sub(other) <= other / SIMILAR_DIVISOR
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const SERVICE_TIME: Duration = Duration::from_millis(10);

    struct Queue {
        rule: OverloadRule,
        now: Instant,
        timeout: Duration,
    }

    impl Queue {
        fn new() -> Self {
            Self {
                rule: OverloadRule::default(),
                now: Instant::now() + 10_000 * MS,
                timeout: 1000 * MS,
            }
        }

        fn overloaded() -> Self {
            let mut queue = Self::new();
            assert_eq!(queue.serve([995; 302]), 301);
            queue
        }

        /// Serves requests that have waited for these times, and returns their number before the
        /// first skip.
        fn serve(&mut self, waited_ms: impl IntoIterator<Item = u32>) -> usize {
            let served = waited_ms.into_iter().map_while(|waited_ms| {
                let queued_at = self.now - waited_ms * MS;
                let waiter = SkippableRequest {
                    queued_at,
                    deadline: queued_at + self.timeout,
                    timeout: self.timeout,
                };
                let turn = self.rule.admit(waiter, self.now);
                self.now += SERVICE_TIME;
                turn.ok().map(|turn| self.rule.finish(turn, self.now))
            });
            served.count()
        }
    }

    #[test]
    fn overloaded_queue_skips_after_half_of_the_timeout() {
        assert_eq!(Queue::overloaded().serve([499, 500]), 1);
    }

    #[test]
    fn few_expiries_are_no_overload() {
        let waits =
            |period| (0..1000).map(move |index| if index % period == 0 { 995 } else { 900 });
        assert_eq!(Queue::new().serve(waits(6)), 1000);
        assert_eq!(Queue::new().serve(waits(4)), 301);
    }

    #[test]
    fn draining_queue_is_no_overload() {
        assert_eq!(Queue::new().serve((1000..3000).rev()), 2000);
        assert_eq!(Queue::new().serve(1000..3000), 301);
    }

    #[test]
    fn empty_queue_ends_the_overload() {
        assert_eq!(Queue::overloaded().serve([5, 995, 995]), 3);
    }

    #[test]
    fn only_an_expiry_prolongs_the_skipping() {
        let mut queue = Queue::overloaded();
        let skips = (0..1000).take_while(|_| queue.serve([900]) == 0);
        assert_eq!(skips.count(), 199);
        assert_eq!(queue.serve([900, 995, 900]), 2);
    }

    #[test]
    fn overload_has_to_be_detected_again_after_its_lifetime() {
        let mut queue = Queue::overloaded();
        assert_eq!(queue.serve([400; 6400]), 6400);
        assert_eq!(queue.serve([995; 400]), 301);
    }

    #[test]
    fn expiries_do_not_count_for_longer_timeouts() {
        for (timeout_ms, served) in [(600, 0), (640, 1), (2000, 1)] {
            let mut queue = Queue::new();
            queue.timeout = 590 * MS;
            assert!(queue.serve([585; 200]) < 200);
            queue.timeout = timeout_ms * MS;
            assert_eq!(queue.serve([timeout_ms - 20]), served);
        }
    }

    #[test]
    fn time_spent_elsewhere_is_not_blamed_on_the_queue() {
        let now = Instant::now();
        let waiter = SkippableRequest {
            queued_at: now,
            deadline: now,
            timeout: 1000 * MS,
        };
        assert!(!waiter.is_delayed(now + 99 * MS));
        assert!(waiter.is_delayed(now + 100 * MS));
    }
}
