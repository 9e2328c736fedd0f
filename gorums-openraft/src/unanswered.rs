//! The follower's side of the append timeout.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The appends that this member has received, and not yet answered.
pub(crate) struct Unanswered {
    limit: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The appends' numbers, in the order of arrival.
    numbers: BTreeSet<u64>,
    last_number: u64,
    /// The oldest append at the latest check, and the time of the first check that found it.
    oldest: Option<(u64, Instant)>,
}

impl Unanswered {
    pub(crate) fn new(limit: Duration) -> Self {
        Self {
            limit,
            state: Mutex::default(),
        }
    }

    /// Counts an append as unanswered, until the guard is dropped.
    pub(crate) fn insert(&self) -> Guard<'_> {
        let mut state = self.state();
        state.last_number += 1;

        let number = state.last_number;
        state.numbers.insert(number);
        Guard { set: self, number }
    }

    /// Describes the problem if one append has been the oldest for too long. The monitor calls this
    /// regularly, which saves a timer for each append.
    pub(crate) fn check(&self) -> Option<String> {
        let mut state = self.state();
        let oldest = *state.numbers.first()?;
        state.oldest.take_if(|(number, _)| *number != oldest);
        let (_, since) = state.oldest.get_or_insert((oldest, Instant::now()));

        let limit = self.limit;
        let is_overdue = since.elapsed() >= limit;
        is_overdue.then(|| format!("an append has waited for over {limit:?}; check the storage"))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct Guard<'a> {
    set: &'a Unanswered,
    number: u64,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.set.state().numbers.remove(&self.number);
    }
}
