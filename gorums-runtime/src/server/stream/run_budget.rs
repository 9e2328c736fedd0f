//! Limits a run: the work that a session does before it yields.

use std::time::Duration;

use tokio::time::Instant;

/// Max steps in a run. A request takes one step, or two if it passes through the backlog.
const MAX_STEPS: u32 = 128;

/// The duration after which a run starts no further handler.
const MAX_DURATION: Duration = Duration::from_millis(1);

/// Max handlers between two reads of the clock. A read costs a tenth as much as a quick handler.
const MAX_UNCHECKED_HANDLERS: u32 = 4;

/// The budget of one run. The run's replies are usually written only after it, by another task on the same thread.
pub(super) struct RunBudget {
    steps: u32,
    started_at: Instant,
    /// The method of the last handler, and the number of its further handlers that are assumed to be quick.
    trusted: Option<(usize, u32)>,
    is_check_due: bool,
}

impl RunBudget {
    pub(super) fn start() -> Self {
        Self {
            steps: 0,
            started_at: Instant::now(),
            trusted: None,
            is_check_due: false,
        }
    }

    /// Counts a handler that has left the dispatch slot. `method` is the index of its method.
    #[inline]
    pub(super) fn record_handler(&mut self, method: usize) {
        match &mut self.trusted {
            Some((last, left @ 1..)) if *last == method => *left -= 1,
            _ => {
                self.trusted = Some((method, MAX_UNCHECKED_HANDLERS - 1));
                self.is_check_due = true;
            }
        }
    }

    /// Counts a step. Returns `false` if the session must yield instead.
    #[inline]
    pub(super) fn take_step(&mut self) -> bool {
        self.steps += 1;
        let must_check = std::mem::take(&mut self.is_check_due);
        self.steps <= MAX_STEPS && !(must_check && self.started_at.elapsed() >= MAX_DURATION)
    }
}
