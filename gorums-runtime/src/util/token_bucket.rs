//! A budget for extra requests, as a share of the calls.

use std::fmt;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use super::Mutex;

/// A token bucket. Each call adds a fraction of a token, and each extra request takes one.
///
/// All amounts are in thousandths of a token.
pub(crate) struct TokenBucket {
    /// Negative after a [`borrow`](Self::borrow).
    tokens: AtomicI64,
    per_call: i64,
    max_tokens: i64,
    /// The time of the latest loan.
    lent_at: Mutex<Option<Instant>>,
}

/// One whole token, in thousandths.
const TOKEN: i64 = 1000;

impl TokenBucket {
    /// Creates a full bucket.
    ///
    /// # Panics
    ///
    /// Panics if `per_call` is negative or not finite.
    #[track_caller]
    pub(crate) fn new(per_call: f64, max_tokens: u32) -> Self {
        assert!(
            per_call >= 0.0 && per_call.is_finite(),
            "the tokens per call must be finite and not negative, got {per_call}"
        );

        let max_tokens = i64::from(max_tokens) * TOKEN;
        Self {
            tokens: AtomicI64::new(max_tokens),
            // The cast saturates.
            per_call: (per_call * TOKEN as f64).round() as i64,
            max_tokens,
            lent_at: Mutex::default(),
        }
    }

    /// Adds the tokens for one call.
    pub(crate) fn refill(&self) {
        // The bucket is usually full, so avoid a contended write.
        if !self.is_full() {
            self.update(|tokens| tokens.saturating_add(self.per_call).min(self.max_tokens));
        }
    }

    /// Takes up to `wanted` tokens and returns the number taken.
    pub(crate) fn take(&self, wanted: usize) -> usize {
        let before = self.update(|tokens| tokens - amount(whole_tokens(tokens).min(wanted)));
        whole_tokens(before).min(wanted)
    }

    /// Takes `wanted` tokens even if the bucket has fewer. Returns `false`, and takes none, while
    /// an earlier debt is unpaid and younger than `term`.
    pub(crate) fn borrow(&self, wanted: usize, term: Duration) -> bool {
        let mut lent_at = self.lent_at.lock();
        if lent_at.is_some_and(|at| at.elapsed() >= term) {
            self.forgive();
        }

        let before = self.update(|tokens| {
            if tokens < 0 {
                tokens
            } else {
                tokens - amount(wanted)
            }
        });
        let is_granted = before >= 0;
        if is_granted {
            *lent_at = Some(Instant::now());
        }
        is_granted
    }

    /// Cancels the debt, if there is one.
    pub(crate) fn forgive(&self) {
        if self.tokens.load(Ordering::Relaxed) < 0 {
            self.tokens.fetch_max(0, Ordering::Relaxed);
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.tokens.load(Ordering::Relaxed) >= self.max_tokens
    }

    /// Updates the token count and returns its previous value.
    fn update(&self, change: impl Fn(i64) -> i64) -> i64 {
        self.tokens
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |tokens| {
                Some(change(tokens))
            })
            .unwrap_or_else(|unchanged| unchanged)
    }
}

/// Converts whole tokens to thousandths.
fn amount(tokens: usize) -> i64 {
    i64::try_from(tokens).map_or(i64::MAX, |tokens| tokens.saturating_mul(TOKEN))
}

/// Converts thousandths to whole tokens. A debt counts as none.
fn whole_tokens(amount: i64) -> usize {
    usize::try_from(amount / TOKEN).unwrap_or(0)
}

/// A clone is a separate bucket with the same settings, and starts full.
impl Clone for TokenBucket {
    fn clone(&self) -> Self {
        Self {
            tokens: AtomicI64::new(self.max_tokens),
            lent_at: Mutex::default(),
            ..*self
        }
    }
}

impl fmt::Debug for TokenBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tokens = self.tokens.load(Ordering::Relaxed) as f64 / TOKEN as f64;
        f.debug_tuple("TokenBucket").field(&tokens).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_add_tokens_and_requests_take_them() {
        let bucket = TokenBucket::new(0.25, 2);
        assert_eq!((bucket.take(1), bucket.take(5), bucket.take(1)), (1, 1, 0));
        for _ in 0..3 {
            bucket.refill();
            assert_eq!(bucket.take(1), 0);
        }
        bucket.refill();
        assert_eq!((bucket.take(1), bucket.take(1)), (1, 0));
    }

    #[test]
    fn tokens_are_capped_at_the_maximum() {
        let bucket = TokenBucket::new(1e300, 2);
        for _ in 0..5 {
            bucket.refill();
        }
        assert_eq!(bucket.take(usize::MAX), 2);
        assert_eq!(bucket.clone().take(3), 2);
        assert_eq!(TokenBucket::new(0.0, 0).take(1), 0);
    }

    #[test]
    fn debt_must_be_paid_or_expire_before_the_next_loan() {
        let bucket = TokenBucket::new(1.0, 1);
        let borrow = |tokens| bucket.borrow(tokens, Duration::MAX);
        assert!(borrow(3));
        assert!(!borrow(1));
        bucket.refill();
        assert_eq!((borrow(1), bucket.take(1)), (false, 0));
        bucket.forgive();
        assert!(borrow(1));
        assert!(bucket.borrow(1, Duration::ZERO));
    }
}
