//! The requests that a graceful shutdown waits for.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// Tracker of one node's unfinished requests. Each request holds a token until it ends, however it ends.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    /// Calls with one reply. Node streams hand out their tokens only at shutdown, which keeps the cost off the hot path.
    pub(crate) calls: TaskTracker,
    /// One-way calls over plain gRPC.
    pub(crate) one_way: TaskTracker,
    /// Detached one-way messages whose send has not yet succeeded or been reported as failed.
    pub(crate) detached: TaskTracker,
    /// One-way messages that may have been lost since the shutdown began.
    lost: AtomicUsize,
}

impl Drain {
    pub(crate) fn begin(&self) {
        self.calls.close();
        self.one_way.close();
        self.detached.close();
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.calls.is_closed()
    }

    /// Returns the token of a new call, or `None` during shutdown: steady traffic must not prolong it.
    pub(crate) fn track_call(&self) -> Option<TaskTrackerToken> {
        (!self.has_begun()).then(|| self.calls.token())
    }

    pub(crate) fn record_loss(&self, messages: usize) {
        if self.has_begun() {
            self.lost.fetch_add(messages, Ordering::Relaxed);
        }
    }

    pub(crate) fn lost(&self) -> usize {
        self.lost.load(Ordering::Relaxed)
    }
}
