//! Decided calls that go on at a node which has not answered yet.

use std::collections::{HashMap, VecDeque};

use tokio::time::Instant;

use super::state::Request;
use crate::rpc::Deadline;
use crate::wire::{CallNumber, HashCallNumber};

/// How many numbers are kept beyond twice those of the calls that go on.
const KEPT: usize = 1024;

/// Which of the requests in flight to a node are of decided calls. Nobody waits for their answers, so their number is
/// limited: beyond that, each new one replaces the oldest.
#[derive(Debug)]
pub(super) struct Stragglers {
    limit: usize,
    /// How many there are.
    len: usize,
    /// Their numbers and deadlines, and some of calls that have ended, in the order of their decisions.
    oldest_first: VecDeque<(CallNumber, Deadline)>,
    /// The deadline that somebody waits for.
    pub(super) alarm: Option<Instant>,
}

/// What a further straggler means for who waits for their deadlines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Alarm {
    Same,
    /// There is a deadline to wait for, and there was none.
    New,
    /// There is an earlier one.
    Earlier,
}

type Requests = HashMap<CallNumber, Request, HashCallNumber>;

impl Stragglers {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            limit,
            len: 0,
            oldest_first: VecDeque::new(),
            alarm: None,
        }
    }

    /// How many there are.
    #[cfg(feature = "metrics")]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Adds a call that was decided.
    #[inline]
    pub(super) fn begin(&mut self, number: CallNumber, deadline: Deadline) -> Alarm {
        self.len += 1;
        self.oldest_first.push_back((number, deadline));
        match (deadline.instant(), self.alarm) {
            (Some(at), None) if self.limit > 0 => {
                self.alarm = Some(at);
                Alarm::New
            }
            (Some(at), Some(alarm)) if at < alarm => {
                self.alarm = Some(at);
                Alarm::Earlier
            }
            _ => Alarm::Same,
        }
    }

    /// Notes that one has ended, and is not among the `requests` any more.
    #[inline]
    pub(super) fn end(&mut self, requests: &Requests) {
        self.len -= 1;
        if self.len == 0 {
            self.oldest_first.clear();
            self.oldest_first.shrink_to(KEPT);
        } else if self.oldest_first.len() > 2 * self.len + KEPT {
            self.oldest_first
                .retain(|(number, _)| requests.contains_key(number));
        }
    }

    /// The oldest, if there are too many.
    #[inline]
    pub(super) fn excess(&mut self, requests: &Requests) -> Option<CallNumber> {
        if self.len <= self.limit {
            return None;
        }
        std::iter::from_fn(|| self.oldest_first.pop_front())
            .map(|(number, _)| number)
            .find(|number| requests.contains_key(number))
    }

    /// Those whose deadlines have passed at `now`. The next deadline is waited for from now on.
    pub(super) fn passed(&mut self, now: Instant, requests: &Requests) -> Vec<CallNumber> {
        self.alarm = None;
        let mut passed = Vec::new();
        for (number, deadline) in &self.oldest_first {
            let Some(at) = deadline.instant().filter(|_| requests.contains_key(number)) else {
                continue;
            };
            match at <= now {
                true => passed.push(*number),
                false => self.alarm = Some(self.alarm.map_or(at, |alarm| alarm.min(at))),
            }
        }
        passed
    }
}
