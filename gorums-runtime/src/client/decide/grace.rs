//! The grace period of a call, in which it collects further responses after its outcome is known.

use std::task::{Context, Poll};

use futures::FutureExt;
use tokio::time::Instant;

use super::replies::Replies;
use crate::client::options::GraceLength;
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::{Panicked, catch_panic};

/// A bound on a call's reply type that admits `grace` only if the call's `Output` is its
/// [`Replies`]. Otherwise, the compiler error names the alternative.
#[diagnostic::on_unimplemented(
    message = "`grace` needs an ending that returns all its replies, such as `.majority()`",
    label = "this call returns `{Output}`",
    note = "a quorum function waits for further replies or errors with `progress.done_waiting(limit)`"
)]
pub trait AllowsGrace<Output> {}

impl<R> AllowsGrace<Replies<R>> for R {}

/// A grace period that may not have begun.
pub(in crate::client) struct Grace {
    length: GraceLength,
    timer: DeadlineTimer,
    /// `None` until the period begins.
    outcome: Option<KnownOutcome>,
}

/// The outcome that a call will have at the end of its grace period.
#[derive(Clone, Copy)]
pub(in crate::client) enum KnownOutcome {
    Success,
    Failure,
}

impl Grace {
    pub(in crate::client) fn new(length: GraceLength) -> Box<Self> {
        Box::new(Self {
            length,
            timer: DeadlineTimer::Never,
            outcome: None,
        })
    }

    pub(in crate::client) fn has_begun(&self) -> bool {
        self.outcome.is_some()
    }

    /// Returns the outcome of the call, once the period has begun.
    pub(in crate::client) fn outcome(&self) -> Option<KnownOutcome> {
        self.outcome
    }

    /// Begins the period of a call that started at `started_at`.
    pub(in crate::client) fn begin(
        &mut self,
        outcome: KnownOutcome,
        started_at: Instant,
    ) -> Result<(), Panicked> {
        let length = catch_panic(|| (self.length)(started_at.elapsed()))?;
        self.timer = Deadline::after(Some(length)).timer();
        self.outcome = Some(outcome);
        Ok(())
    }

    pub(in crate::client) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.timer.poll_unpin(cx)
    }
}
