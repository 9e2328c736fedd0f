//! Stragglers on a node stream: unanswered requests of calls that are already decided.

use std::collections::{HashMap, VecDeque};

use tokio::time::Instant;
use tonic::Status;

use super::state::Request;
use crate::client::options::StragglerPolicy;
use crate::rpc::Deadline;
use crate::wire::{CallNumber, HashCallNumber};

/// The slack for stale entries. The list is compacted when it exceeds twice the number of
/// stragglers plus this value.
const MAX_STALE_ENTRIES: usize = 1024;

/// The stragglers at one node. No caller waits for them, so their number is limited: at the limit,
/// a new straggler evicts the oldest.
#[derive(Debug)]
pub(super) struct Stragglers {
    policy: StragglerPolicy,
    len: usize,
    /// In order of decision. Entries of ended calls are removed lazily.
    oldest_first: VecDeque<Straggler>,
    /// When the expiry timer fires, if it is running.
    pub(super) timer: Option<Instant>,
}

#[derive(Debug)]
struct Straggler {
    number: CallNumber,
    deadline: Deadline,
    /// When the call was decided, if the policy needs to know.
    since: Option<Instant>,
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

type Requests = HashMap<CallNumber, Request, HashCallNumber>;

impl Stragglers {
    pub(super) fn new(policy: StragglerPolicy) -> Self {
        Self {
            policy,
            len: 0,
            oldest_first: VecDeque::new(),
            timer: None,
        }
    }

    #[cfg(feature = "metrics")]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns when the call of the oldest straggler was decided.
    #[cfg(feature = "metrics")]
    pub(super) fn oldest(&self, requests: &Requests) -> Option<Instant> {
        self.oldest_first
            .iter()
            .find(|it| requests.contains_key(&it.number))?
            .since
    }

    /// Returns the deadline of each straggler, and possibly of some that have ended.
    pub(super) fn deadlines(&self) -> impl Iterator<Item = (CallNumber, Deadline)> {
        self.oldest_first.iter().map(|it| (it.number, it.deadline))
    }

    /// Adds a call that was decided.
    #[inline]
    pub(super) fn begin(&mut self, number: CallNumber, deadline: Deadline) -> TimerChange {
        self.len += 1;
        let since = self.policy.now();
        self.oldest_first.push_back(Straggler {
            number,
            deadline,
            since,
        });
        match (self.policy.expiry(since, deadline), self.timer) {
            (Some(at), None) if self.policy.limit > 0 => {
                self.timer = Some(at);
                TimerChange::New
            }
            (Some(at), Some(timer)) if at < timer => {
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
        } else if self.oldest_first.len() > 2 * self.len + MAX_STALE_ENTRIES {
            self.oldest_first
                .retain(|it| requests.contains_key(&it.number));
        }
    }

    /// Returns the oldest straggler if the limit is exceeded.
    #[inline]
    pub(super) fn excess(&mut self, requests: &Requests) -> Option<CallNumber> {
        if self.len <= self.policy.limit {
            return None;
        }
        std::iter::from_fn(|| self.oldest_first.pop_front())
            .map(|it| it.number)
            .find(|number| requests.contains_key(number))
    }

    /// Returns the stragglers that have expired at `now`, and sets the timer to the next deadline.
    pub(super) fn passed(
        &mut self,
        now: Instant,
        requests: &Requests,
    ) -> Vec<(CallNumber, Status)> {
        self.timer = None;
        let mut passed = Vec::new();
        for Straggler {
            number,
            deadline,
            since,
        } in &self.oldest_first
        {
            let Some(at) = self
                .policy
                .expiry(*since, *deadline)
                .filter(|_| requests.contains_key(number))
            else {
                continue;
            };
            if at <= now {
                passed.push((*number, self.policy.error(at, *deadline)));
            } else {
                self.timer = Some(self.timer.map_or(at, |timer| timer.min(at)))
            }
        }
        passed
    }
}
