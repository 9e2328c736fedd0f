//! Stragglers on a node stream: unanswered requests of calls that are already decided.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use tokio::time::Instant;
use tonic::Status;

use super::call_map::CallMap;
use super::request::Request;
use crate::client::options::StragglerPolicy;
use crate::rpc::Deadline;
use crate::wire::CallId;

/// The slack for stale entries. Each list is compacted when it exceeds twice the number of
/// stragglers plus this value.
const MAX_STALE_ENTRIES: usize = 1024;

/// An index of one lane's stragglers by age and expiry. A straggler is the unanswered request of a
/// decided call, and `StreamState::requests` still owns it.
///
/// It ends with its last reply, at its deadline or `max_lag`, as the oldest beyond the limit, or
/// with its stream.
#[derive(Debug)]
pub(super) struct Stragglers {
    policy: StragglerPolicy,
    len: usize,
    /// In order of decision. Entries of ended calls are removed lazily.
    oldest_first: VecDeque<Straggler>,
    /// The stragglers that can expire, earliest first. Also cleaned lazily.
    expiries: BinaryHeap<Reverse<Expiry>>,
    /// When the expiry timer fires, if it is running.
    pub(super) timer: Option<Instant>,
}

#[derive(Debug)]
struct Straggler {
    call_id: CallId,
    deadline: Deadline,
    /// When the call was decided, if the policy needs to know.
    since: Option<Instant>,
}

/// The expiry of a straggler. The derived order compares `at` first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Expiry {
    at: Instant,
    call_id: CallId,
    /// The deadline of the call.
    deadline: Option<Instant>,
}

/// The change that a new straggler requires of the expiry timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimerChange {
    Same,
    /// The timer must be started.
    New,
    /// The timer must fire earlier.
    Earlier,
}

type Requests = CallMap<Request>;

impl Stragglers {
    pub(super) fn new(policy: StragglerPolicy) -> Self {
        Self {
            policy,
            len: 0,
            oldest_first: VecDeque::new(),
            expiries: BinaryHeap::new(),
            timer: None,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns when the call of the oldest straggler was decided.
    #[cfg(feature = "metrics")]
    pub(super) fn oldest(&self, requests: &Requests) -> Option<Instant> {
        self.oldest_first
            .iter()
            .find(|straggler| requests.contains(straggler.call_id))?
            .since
    }

    /// Returns the deadline and decision time of each straggler, and possibly of some that have
    /// ended.
    pub(super) fn times(&self) -> impl Iterator<Item = (CallId, (Deadline, Option<Instant>))> {
        self.oldest_first
            .iter()
            .map(|straggler| (straggler.call_id, (straggler.deadline, straggler.since)))
    }

    /// Adds a call that was decided.
    #[inline]
    pub(super) fn begin(
        &mut self,
        call_id: CallId,
        deadline: Deadline,
        decided_at: Option<Instant>,
    ) -> TimerChange {
        self.len += 1;
        let since = self.policy.since(decided_at);
        self.oldest_first.push_back(Straggler {
            call_id,
            deadline,
            since,
        });

        let Some(at) = self.policy.expiry(since, deadline) else {
            return TimerChange::Same;
        };
        self.expiries.push(Reverse(Expiry {
            at,
            call_id,
            deadline: deadline.instant(),
        }));

        match self.timer {
            // With a limit of 0, the straggler is cancelled at once and needs no timer.
            None if self.policy.limit > 0 => {
                self.timer = Some(at);
                TimerChange::New
            }
            Some(timer) if at < timer => {
                self.timer = Some(at);
                TimerChange::Earlier
            }
            _ => TimerChange::Same,
        }
    }

    /// Records the end of a straggler, which must already be removed from `requests`.
    #[inline]
    pub(super) fn end(&mut self, requests: &Requests) {
        self.len -= 1;
        if self.len == 0 {
            self.oldest_first.clear();
            self.oldest_first.shrink_to(MAX_STALE_ENTRIES);
            self.expiries.clear();
            self.expiries.shrink_to(MAX_STALE_ENTRIES);
            return;
        }

        let entries = self.oldest_first.len().max(self.expiries.len());
        if entries > 2 * self.len + MAX_STALE_ENTRIES {
            self.oldest_first
                .retain(|straggler| requests.contains(straggler.call_id));
            self.expiries
                .retain(|Reverse(expiry)| requests.contains(expiry.call_id));
        }
    }

    /// Returns the oldest straggler if the limit is exceeded.
    #[inline]
    pub(super) fn excess(&mut self, requests: &Requests) -> Option<CallId> {
        if self.len <= self.policy.limit {
            return None;
        }

        while let Some(oldest) = self.oldest_first.pop_front() {
            if requests.contains(oldest.call_id) {
                return Some(oldest.call_id);
            }
        }
        None
    }

    /// Returns the stragglers that have expired at `now`, and sets the timer to the next deadline.
    pub(super) fn passed(
        &mut self,
        now: Instant,
        is_unanswered: impl Fn(CallId) -> bool,
    ) -> Vec<(CallId, Status)> {
        self.timer = None;

        let mut passed = Vec::new();
        while let Some(&Reverse(expiry)) = self.expiries.peek() {
            if is_unanswered(expiry.call_id) {
                if expiry.at > now {
                    self.timer = Some(expiry.at);
                    break;
                }
                let error = self.policy.error(expiry.at, expiry.deadline);
                passed.push((expiry.call_id, error));
            }
            self.expiries.pop();
        }
        passed
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::Duration;

    use super::*;

    #[test]
    fn tick_visits_only_the_stragglers_that_expire() {
        const STRAGGLERS: u64 = 9000;
        let mut stragglers = Stragglers::new(StragglerPolicy::new(usize::MAX));
        let start = Instant::now();
        // Timeouts differ, so stragglers do not expire in the order of their decisions.
        let tick = |index| start + Duration::from_millis(index * 7 % STRAGGLERS);
        for index in 0..STRAGGLERS {
            stragglers.begin(CallId::call(index), Deadline::at(tick(index)), None);
        }

        let visits = Cell::new(0);
        for ms in 0..STRAGGLERS {
            let passed = stragglers.passed(start + Duration::from_millis(ms), |_| {
                visits.update(|visits| visits + 1);
                true
            });
            assert_eq!(passed.len(), 1);
        }
        assert!(visits.get() <= 2 * STRAGGLERS, "{visits:?}");
    }
}
