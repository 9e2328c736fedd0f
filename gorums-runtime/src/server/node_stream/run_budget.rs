//! Limits a run: the work that a session does before it yields.

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::task::TaskTracker;

/// Max steps in a run. A request takes one step, or two if it passes through the backlog.
const MAX_STEPS: u32 = 128;

/// The bounds on the duration after which a run starts no further handler. The upper one keeps busy
/// sessions from lengthening each other's runs for ever.
const MIN_DURATION: Duration = Duration::from_millis(1);
const MAX_DURATION: Duration = Duration::from_millis(25);

/// Max handlers between two reads of the clock. A read costs a tenth as much as a quick handler.
const MAX_UNCHECKED_HANDLERS: u32 = 4;

/// The budget of one run. The run's replies are usually written only after it, by another task on
/// the same thread.
pub(super) struct RunBudget {
    steps: u32,
    started_at: Instant,
    duration: Duration,
    unchecked: Option<Unchecked>,
    is_check_due: bool,
}

/// The further handlers that are assumed to be quick, and run without a read of the clock.
struct Unchecked {
    /// The method of the last handler.
    method: usize,
    remaining: u32,
}

impl RunBudget {
    /// Starts a run. If the last one was cut short at `yielded_at`, this one may last as long as
    /// that yield. tokio resumes a task only after dozens of others, so a fixed duration would
    /// leave it a tiny share of a busy thread.
    ///
    /// The `busy` sessions share the max duration. Requests stay unread during the runs of all
    /// others, and their deadlines do not include that time.
    pub(super) fn start(yielded_at: Option<Instant>, busy: &TaskTracker) -> Self {
        let started_at = Instant::now();
        let duration = match yielded_at {
            Some(yielded_at) => {
                // This session is not among the busy ones while it runs.
                let sessions = busy.len() as u32 + 1;
                (started_at - yielded_at).min(MAX_DURATION / sessions)
            }
            None => Duration::ZERO,
        };

        Self {
            steps: 0,
            started_at,
            duration: duration.max(MIN_DURATION),
            unchecked: None,
            is_check_due: false,
        }
    }

    /// Counts a handler that has left the dispatch slot. `method` is the index of its method.
    #[inline]
    pub(super) fn record_handler(&mut self, method: usize) {
        if let Some(unchecked) = &mut self.unchecked
            && unchecked.remaining > 0
            && unchecked.method == method
        {
            unchecked.remaining -= 1;
        } else {
            self.unchecked = Some(Unchecked {
                method,
                remaining: MAX_UNCHECKED_HANDLERS - 1,
            });
            self.is_check_due = true;
        }
    }

    /// Returns whether a run that has ended was out of time, and not out of steps.
    pub(super) fn was_slow(&self) -> bool {
        self.steps <= MAX_STEPS
    }

    /// Counts a step. Returns `false` if the session must yield instead.
    #[inline]
    pub(super) fn take_step(&mut self) -> bool {
        self.steps += 1;
        let must_check = std::mem::take(&mut self.is_check_due);
        if self.steps > MAX_STEPS {
            return false;
        }

        !must_check || self.started_at.elapsed() < self.duration
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// Returns how many handlers of `handler_ms` run after a yield of `pause_ms`, beside `busy`
    /// other sessions.
    async fn handlers(pause_ms: u64, handler_ms: u64, busy: usize) -> u32 {
        let sessions = TaskTracker::new();
        let _busy = vec![sessions.token(); busy];
        let yielded_at = Instant::now();
        advance(Duration::from_millis(pause_ms)).await;

        let mut budget = RunBudget::start(Some(yielded_at), &sessions);
        let mut handlers = 0;
        while budget.take_step() {
            advance(Duration::from_millis(handler_ms)).await;
            budget.record_handler(1);
            handlers += 1;
        }
        handlers
    }

    #[tokio::test(start_paused = true)]
    async fn run_lasts_as_long_as_the_yield_before_it_within_bounds() {
        assert_eq!(handlers(0, 0, 0).await, MAX_STEPS);
        assert_eq!(handlers(0, 1, 0).await, 1);
        assert_eq!(handlers(9, 1, 0).await, 9);
        assert_eq!(handlers(1000, 1, 0).await, 25);
        assert_eq!(handlers(1000, 1, 4).await, 5);
        assert_eq!(handlers(1000, 1, 100).await, 1);
    }
}
