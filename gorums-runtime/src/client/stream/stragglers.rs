//! Stragglers on a node stream: unanswered requests of calls that are already decided.

use std::collections::{HashMap, VecDeque};

use tokio::time::Instant;

use super::state::Request;
use crate::rpc::Deadline;
use crate::wire::{CallNumber, HashCallNumber};

/// The slack for stale entries. The list is compacted when it exceeds twice the number of
/// stragglers plus this value.
const MAX_STALE_ENTRIES: usize = 1024;

/// The stragglers at one node. No caller waits for them, so their number is limited: at the limit,
/// a new straggler evicts the oldest.
#[derive(Debug)]
pub(super) struct Stragglers {
    limit: usize,
    len: usize,
    /// Call ids and deadlines in order of decision. Entries of ended calls are removed lazily.
    oldest_first: VecDeque<(CallNumber, Deadline)>,
    /// When the expiry timer fires, if it is running.
    pub(super) timer: Option<Instant>,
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
    pub(super) fn new(limit: usize) -> Self {
        Self {
            limit,
            len: 0,
            oldest_first: VecDeque::new(),
            timer: None,
        }
    }

    #[cfg(feature = "metrics")]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Adds a call that was decided.
    #[inline]
    pub(super) fn begin(&mut self, number: CallNumber, deadline: Deadline) -> TimerChange {
        self.len += 1;
        self.oldest_first.push_back((number, deadline));
        match (deadline.instant(), self.timer) {
            (Some(at), None) if self.limit > 0 => {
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
                .retain(|(number, _)| requests.contains_key(number));
        }
    }

    /// Returns the oldest straggler if the limit is exceeded.
    #[inline]
    pub(super) fn excess(&mut self, requests: &Requests) -> Option<CallNumber> {
        if self.len <= self.limit {
            return None;
        }
        std::iter::from_fn(|| self.oldest_first.pop_front())
            .map(|(number, _)| number)
            .find(|number| requests.contains_key(number))
    }

    /// Returns the stragglers that have expired at `now`, and sets the timer to the next deadline.
    pub(super) fn passed(&mut self, now: Instant, requests: &Requests) -> Vec<CallNumber> {
        self.timer = None;
        let mut passed = Vec::new();
        for (number, deadline) in &self.oldest_first {
            let Some(at) = deadline.instant().filter(|_| requests.contains_key(number)) else {
                continue;
            };
            if at <= now {
                passed.push(*number)
            } else {
                self.timer = Some(self.timer.map_or(at, |timer| timer.min(at)))
            }
        }
        passed
    }
}
