//! The timer behind `Progress::done_waiting`.

use std::collections::BTreeSet;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;

use crate::rpc::{Deadline, DeadlineTimer};

/// The limits for which a quorum function waits. Each is a duration since the call's admission.
pub(in crate::client) struct Patience {
    admitted_at: Instant,
    /// Limits up to this one count as passed, whatever the clock says.
    passed: Duration,
    /// The limits at which the function must run again.
    limits: BTreeSet<Duration>,
    /// Fires at the first of `limits`.
    timer: DeadlineTimer,
}

impl Patience {
    pub(in crate::client) fn new(admitted_at: Instant) -> Box<Self> {
        Box::new(Self {
            admitted_at,
            passed: Duration::ZERO,
            limits: BTreeSet::new(),
            timer: DeadlineTimer::Never,
        })
    }

    pub(in crate::client) fn has_limits(&self) -> bool {
        !self.limits.is_empty()
    }

    /// Returns whether `limit` has passed. If not, adds it to the limits.
    pub(in crate::client) fn check(&mut self, limit: Duration) -> bool {
        if limit <= self.passed || limit <= self.admitted_at.elapsed() {
            return true;
        }

        let is_new = self.limits.insert(limit);
        if is_new && self.limits.first() == Some(&limit) {
            self.reset_timer();
        }
        false
    }

    /// Polls for the first limit, and removes all that have passed by then.
    pub(in crate::client) fn poll_limit(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        ready!(self.timer.poll_unpin(cx));

        let first = self.limits.first().copied().unwrap_or_default();
        self.pass(first.max(self.admitted_at.elapsed()));
        Poll::Ready(())
    }

    /// Makes every limit count as passed, because the call cannot wait any longer.
    pub(in crate::client) fn expire(&mut self) {
        self.pass(Duration::MAX);
    }

    fn pass(&mut self, passed: Duration) {
        self.passed = passed;
        self.limits.retain(|limit| *limit > passed);
        self.reset_timer();
    }

    fn reset_timer(&mut self) {
        let first = self.limits.first().copied();
        self.timer = Deadline::since(self.admitted_at, first).timer();
    }
}
