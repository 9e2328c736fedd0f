//! The token bucket that limits hedging.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

/// A token bucket. Each call adds a fraction of a token, and each hedged request takes one.
///
/// All fields are in thousandths of a token.
pub(super) struct Budget {
    tokens: AtomicU64,
    per_call: u64,
    max_tokens: u64,
}

const TOKEN: u64 = 1000;

impl Budget {
    pub(super) const DEFAULT_TOKENS_PER_CALL: f64 = 0.1;
    pub(super) const DEFAULT_MAX_TOKENS: u32 = 10;

    /// Creates a full bucket.
    pub(super) fn new(per_call: f64, max_tokens: u32) -> Self {
        let max_tokens = u64::from(max_tokens) * TOKEN;
        Self {
            tokens: AtomicU64::new(max_tokens),
            // The cast saturates.
            per_call: (per_call * TOKEN as f64).round() as u64,
            max_tokens,
        }
    }

    /// Creates a full bucket with the same settings.
    pub(super) fn fresh(&self) -> Self {
        Self {
            tokens: AtomicU64::new(self.max_tokens),
            ..*self
        }
    }

    /// Adds the tokens for one call.
    pub(super) fn refill(&self) {
        // The bucket is usually full, so avoid a contended write.
        if self.tokens.load(Ordering::Relaxed) < self.max_tokens {
            self.update(|tokens| tokens.saturating_add(self.per_call).min(self.max_tokens));
        }
    }

    /// Takes up to `wanted` tokens and returns the number taken.
    pub(super) fn take(&self, wanted: usize) -> usize {
        let wanted = u64::try_from(wanted).unwrap_or(u64::MAX);
        let taken = |tokens: u64| (tokens / TOKEN).min(wanted);
        let before = self.update(|tokens| tokens - taken(tokens) * TOKEN);
        usize::try_from(taken(before)).unwrap_or(usize::MAX)
    }

    /// Updates the token count and returns its previous value.
    fn update(&self, change: impl Fn(u64) -> u64) -> u64 {
        let changed = |tokens| Some(change(tokens));
        let before = self
            .tokens
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, changed);
        before.unwrap_or_else(|unchanged| unchanged)
    }
}

impl fmt::Debug for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tokens = self.tokens.load(Ordering::Relaxed) as f64 / TOKEN as f64;
        f.debug_tuple("Budget").field(&tokens).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_add_tokens_and_hedges_take_them() {
        let budget = Budget::new(0.25, 2);
        assert_eq!((budget.take(1), budget.take(5), budget.take(1)), (1, 1, 0));
        for _ in 0..3 {
            budget.refill();
            assert_eq!(budget.take(1), 0);
        }
        budget.refill();
        assert_eq!((budget.take(1), budget.take(1)), (1, 0));
    }

    #[test]
    fn tokens_are_capped_at_the_maximum() {
        let budget = Budget::new(1e300, 2);
        for _ in 0..5 {
            budget.refill();
        }
        assert_eq!(budget.take(usize::MAX), 2);
        assert_eq!(budget.fresh().take(3), 2);
        assert_eq!(Budget::new(0.0, 0).take(1), 0);
    }
}
