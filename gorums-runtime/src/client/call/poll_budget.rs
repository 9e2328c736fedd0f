//! Limits the work that a call does before it yields to the runtime.

use std::time::Duration;

use tokio::time::Instant;

/// A budget for processing streamed replies, so that an endless stream cannot starve other tasks or
/// delay the deadline.
#[derive(Debug, Default)]
pub(crate) struct PollBudget {
    /// The time of the first clock check.
    started_at: Option<Instant>,
    replies: usize,
    /// The number of replies since the last clock check.
    unchecked_replies: usize,
    /// The total size of those replies.
    unchecked_bytes: usize,
}

impl PollBudget {
    const MAX_REPLIES: usize = 4096;
    const MAX_DURATION: Duration = Duration::from_millis(1);
    /// The number of replies after which the clock is checked.
    const CHECK_INTERVAL_REPLIES: usize = 64;
    /// The number of bytes after which the clock is checked, if they come first.
    const CHECK_INTERVAL_BYTES: usize = 64 * 1024;

    /// Counts a reply of `bytes` bytes.
    pub(crate) fn consume(&mut self, bytes: usize) {
        self.replies += 1;
        self.unchecked_replies += 1;
        self.unchecked_bytes += bytes;
    }

    /// Returns whether the budget is exhausted, and resets it if so.
    #[inline]
    pub(crate) fn is_exhausted(&mut self) -> bool {
        if self.unchecked_replies < Self::CHECK_INTERVAL_REPLIES
            && self.unchecked_bytes < Self::CHECK_INTERVAL_BYTES
        {
            return false;
        }
        self.unchecked_replies = 0;
        self.unchecked_bytes = 0;

        let now = Instant::now();
        let started_at = *self.started_at.get_or_insert(now);
        let is_exhausted = self.replies >= Self::MAX_REPLIES
            || now.duration_since(started_at) >= Self::MAX_DURATION;
        if is_exhausted {
            *self = Self::default();
        }
        is_exhausted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_is_exhausted_by_reply_count() {
        let mut budget = PollBudget::default();
        let mut taken = 0;
        while !budget.is_exhausted() {
            budget.consume(0);
            taken += 1;
        }
        assert!((1..=PollBudget::MAX_REPLIES).contains(&taken), "{taken}");
        assert!(!budget.is_exhausted());
    }

    #[tokio::test(start_paused = true)]
    async fn budget_is_exhausted_by_elapsed_time() {
        let mut budget = PollBudget::default();
        budget.consume(usize::MAX / 2);
        assert!(!budget.is_exhausted());

        tokio::time::advance(PollBudget::MAX_DURATION).await;
        assert!(!budget.is_exhausted());

        budget.consume(usize::MAX / 2);
        assert!(budget.is_exhausted());
    }
}
