//! The requests that a graceful shutdown waits for.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Code;

use crate::client::options::{Retry, RetryCodes};
use crate::util::Mutex;

/// Tracker of one node's unfinished requests. Each request holds a token until it ends, however it
/// ends.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    /// Calls with one reply. For a call with a single attempt, a node stream hands out the token
    /// only at shutdown, which keeps the cost off the hot path.
    calls: TaskTracker,
    /// Thrifty calls that may still contact the node.
    standby: TaskTracker,
    /// One-way calls over plain gRPC.
    pub(crate) one_way: TaskTracker,
    /// Detached one-way messages whose send has not yet succeeded or been reported as failed.
    pub(crate) detached: TaskTracker,
    /// Whether a one-way call was admitted after the shutdown began.
    has_late_one_way: AtomicBool,
}

/// A token that delays the shutdown. A call shares it with its attempts, and the clones count once.
#[derive(Clone, Debug)]
pub(crate) struct DrainToken {
    token: Arc<Mutex<Option<TaskTrackerToken>>>,
    /// The errors after which the call may make another attempt.
    retried: RetryCodes,
}

impl DrainToken {
    /// Sets the policy under which the call may follow a failed attempt with another.
    pub(crate) fn with_retry(self, retry: Option<Retry>) -> Self {
        let retried = retry.map(|retry| retry.codes).unwrap_or_default();
        Self { retried, ..self }
    }

    /// Releases the token after an answer, unless that is an `error` which may be retried. A
    /// shutdown then need not wait until the call is polled.
    pub(crate) fn record_answer(&self, error: Option<Code>) {
        if !error.is_some_and(|code| self.retried.contains(code)) {
            self.release();
        }
    }

    /// Stops delaying the shutdown, although other clones exist.
    pub(crate) fn release(&self) {
        let token = self.token.lock().take();
        drop(token);
    }
}

impl Drain {
    pub(crate) fn begin(&self) {
        self.calls.close();
        self.standby.close();
        self.one_way.close();
        self.detached.close();
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.calls.is_closed()
    }

    /// Returns whether a one-way call may start. During shutdown, only the steps of an earlier call
    /// may send one.
    pub(crate) fn admits_one_way(&self, is_awaited_step: bool) -> bool {
        if !self.has_begun() {
            return true;
        }

        if is_awaited_step {
            self.has_late_one_way.store(true, Ordering::Relaxed);
        }
        is_awaited_step
    }

    pub(crate) fn has_late_one_way(&self) -> bool {
        self.has_late_one_way.load(Ordering::Relaxed)
    }

    /// Returns the token of a new call, or `None` during shutdown: steady traffic must not prolong
    /// it.
    pub(crate) fn track_new_call(&self) -> Option<DrainToken> {
        (!self.has_begun()).then(|| self.track_call())
    }

    /// Returns the token of a call that started before the shutdown.
    pub(crate) fn track_call(&self) -> DrainToken {
        DrainToken {
            token: Arc::new(Mutex::new(Some(self.calls.token()))),
            retried: RetryCodes::default(),
        }
    }

    /// Returns the token of a new call that has not contacted the node yet, or `None` during
    /// shutdown.
    pub(crate) fn track_standby(&self) -> Option<TaskTrackerToken> {
        (!self.has_begun()).then(|| self.standby.token())
    }

    /// Returns the number of calls that have contacted the node, and still await its outcome.
    pub(crate) fn calls(&self) -> usize {
        self.calls.len()
    }

    /// Waits until the shutdown has begun, and no earlier call can send another request to the
    /// node.
    pub(crate) async fn wait_for_calls(&self) {
        // A call takes its token for `calls` before it leaves `standby`.
        self.standby.wait().await;
        self.calls.wait().await;
    }
}
