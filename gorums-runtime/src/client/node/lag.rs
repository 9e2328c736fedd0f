//! The stragglers by which a node lags, and whether a failed call waits for them.

use std::sync::atomic::Ordering;

use super::Node;

/// The number of stragglers from which a node has a backlog.
const MIN_BACKLOG: usize = 8;

impl Node {
    /// Returns the number of the lane's stragglers, if they are enough to be a backlog.
    pub(crate) fn backlog(&self) -> Option<usize> {
        let stragglers = self.stream().straggler_count() + self.stragglers().len();
        (stragglers >= MIN_BACKLOG).then_some(stragglers)
    }

    /// Returns the number of stragglers that the node has answered on this lane.
    pub(crate) fn answered_stragglers(&self) -> u64 {
        self.stream().answered_stragglers() + self.stragglers().answered()
    }

    /// Records that a call fails early with a request at this node. Returns whether the call must
    /// pause, because the node is working through a backlog of such calls.
    pub(crate) fn record_early_failure(&self) -> bool {
        let failures = &self.lane().early_failures;
        let earlier = failures.streak.fetch_add(1, Ordering::Relaxed);
        let silent_at = *failures.silent_at.lock();

        earlier >= MIN_BACKLOG
            && self.backlog().is_some()
            && silent_at != Some(self.answered_stragglers())
    }

    /// Records that a pause has ended before the node's answer. `answered` was its count of
    /// [`answered_stragglers`](Self::answered_stragglers) at the start. No call pauses for the node
    /// until that count has changed.
    pub(crate) fn record_unanswered_pause(&self, answered: u64) {
        let mut silent_at = self.lane().early_failures.silent_at.lock();
        *silent_at = silent_at.max(Some(answered));
    }

    /// Records that a call to this node was decided.
    #[inline]
    pub(crate) fn record_decision(&self) {
        // An unconditional store would take the cache line from other threads.
        let streak = &self.lane().early_failures.streak;
        if streak.load(Ordering::Relaxed) > 0 {
            streak.store(0, Ordering::Relaxed);
        }
    }
}
