//! Limits the time for which a write stays blocked.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;

use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::Flag;

/// A timer that runs while a write is blocked.
pub(crate) struct StallTimer {
    timeout: Duration,
    /// Set when the peer reports that it is still receiving, which restarts the timer.
    progress: Arc<Flag>,
    timer: Option<DeadlineTimer>,
}

impl StallTimer {
    pub(crate) fn new(timeout: Duration, progress: Arc<Flag>) -> Self {
        Self {
            timeout,
            progress,
            timer: None,
        }
    }

    /// Records that a write has completed.
    #[inline]
    pub(crate) fn reset(&mut self) {
        self.timer = None;
    }

    /// Records that a write is blocked. Returns an error once that has lasted for the timeout.
    pub(crate) fn poll_expired(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        if self.progress.take() {
            self.reset();
        }

        let deadline = || Deadline::after(Some(self.timeout)).timer();
        let timer = self.timer.get_or_insert_with(deadline);
        timer
            .poll_unpin(cx)
            .map(|()| io::ErrorKind::TimedOut.into())
    }
}
