//! The follower's side of the append timeout.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The appends that this member has received, and not yet answered.
#[derive(Default)]
pub(crate) struct Unanswered(Mutex<State>);

#[derive(Default)]
struct State {
    /// The appends' numbers, in the order of arrival.
    numbers: BTreeSet<u64>,
    last_number: u64,
    /// When the oldest append became the oldest.
    oldest_since: Option<Instant>,
}

impl Unanswered {
    /// Counts an append as unanswered, until the guard is dropped.
    pub(crate) fn insert(&self) -> Guard<'_> {
        let mut state = self.state();
        state.oldest_since.get_or_insert_with(Instant::now);
        state.last_number += 1;

        let number = state.last_number;
        state.numbers.insert(number);
        Guard { set: self, number }
    }

    /// Returns for how long the oldest append has been the oldest.
    pub(crate) fn oldest_wait(&self) -> Duration {
        let since = self.state().oldest_since;
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct Guard<'a> {
    set: &'a Unanswered,
    number: u64,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        let mut state = self.set.state();
        if state.numbers.first() == Some(&self.number) {
            state.oldest_since = (state.numbers.len() > 1).then(Instant::now);
        }
        state.numbers.remove(&self.number);
    }
}
