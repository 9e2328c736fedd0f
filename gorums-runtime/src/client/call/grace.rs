//! The grace period of a call, in which it collects further responses after its outcome is known.

use std::task::{Context, Poll};

use futures::FutureExt;
use tokio::time::Instant;

use crate::client::options::GraceLength;
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::{Panicked, catch_panic};

/// A grace period that may not have begun.
pub(super) struct Grace {
    length: GraceLength,
    timer: DeadlineTimer,
    /// `None` until the period begins.
    outcome: Option<KnownOutcome>,
}

/// The outcome that a call will have at the end of its grace period.
#[derive(Clone, Copy)]
pub(super) enum KnownOutcome {
    Success,
    Failure,
}

impl Grace {
    pub(super) fn new(length: GraceLength) -> Box<Self> {
        Box::new(Self {
            length,
            timer: DeadlineTimer::Never,
            outcome: None,
        })
    }

    pub(super) fn has_begun(&self) -> bool {
        self.outcome.is_some()
    }

    /// Returns the outcome of the call, once the period has begun.
    pub(super) fn outcome(&self) -> Option<KnownOutcome> {
        self.outcome
    }

    /// Begins the period of a call that started at `started_at`.
    pub(super) fn begin(
        &mut self,
        outcome: KnownOutcome,
        started_at: Instant,
    ) -> Result<(), Panicked> {
        let length = catch_panic(|| (self.length)(started_at.elapsed()))?;
        self.timer = Deadline::after(Some(length)).timer();
        self.outcome = Some(outcome);
        Ok(())
    }

    pub(super) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.timer.poll_unpin(cx)
    }
}
