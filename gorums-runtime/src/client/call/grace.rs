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
    /// Whether the call will succeed. `None` until the period begins.
    succeeds: Option<bool>,
}

impl Grace {
    pub(super) fn new(length: GraceLength) -> Box<Self> {
        Box::new(Self {
            length,
            timer: DeadlineTimer::Never,
            succeeds: None,
        })
    }

    /// Returns whether the call will succeed, once the period has begun.
    pub(super) fn succeeds(&self) -> Option<bool> {
        self.succeeds
    }

    /// Begins the period of a call that started at `started_at`.
    pub(super) fn begin(&mut self, succeeds: bool, started_at: Instant) -> Result<(), Panicked> {
        let length = catch_panic(|| (self.length)(started_at.elapsed()))?;
        self.timer = Deadline::after(Some(length)).timer();
        self.succeeds = Some(succeeds);
        Ok(())
    }

    pub(super) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.timer.poll_unpin(cx)
    }
}
