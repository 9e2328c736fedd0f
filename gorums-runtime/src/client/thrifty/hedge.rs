//! Decides when to hedge: the delay, the hedging budget and recent latencies.

use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use crate::rpc::NodeId;
use crate::util::Mutex;

/// The time to wait for a node before sending a hedged request.
#[derive(Debug)]
pub(super) enum Delay {
    Fixed(Duration),
    Percentile(Percentile),
}

#[derive(Debug)]
pub(super) struct Percentile {
    share: f64,
    fallback: Duration,
    windows: Mutex<HashMap<NodeId, Window>>,
}

impl Delay {
    pub(super) fn fixed(delay: Duration) -> Self {
        Self::Fixed(delay)
    }

    /// Uses a percentile of each node's latency, or `fallback` until there are enough samples.
    pub(super) fn percentile(share: f64, fallback: Duration) -> Self {
        Self::Percentile(Percentile {
            share,
            fallback,
            windows: Mutex::default(),
        })
    }

    /// Returns a copy of the settings without the recorded latencies.
    pub(super) fn without_measurements(&self) -> Self {
        match self {
            Self::Fixed(delay) => Self::Fixed(*delay),
            Self::Percentile(it) => Self::percentile(it.share, it.fallback),
        }
    }

    pub(super) fn of(&self, node: NodeId) -> Duration {
        match self {
            Self::Fixed(delay) => *delay,
            Self::Percentile(it) => {
                let mut windows = it.windows.lock();
                let window = windows.get_mut(&node);
                let measured = window.and_then(|window| window.percentile(it.share));
                measured.unwrap_or(it.fallback)
            }
        }
    }

    pub(super) fn measure(&self, node: NodeId, latency: Duration) {
        if let Self::Percentile(it) = self {
            let mut windows = it.windows.lock();
            windows.entry(node).or_insert_with(Window::new).add(latency);
        }
    }
}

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

/// The duration of each half of a window.
const HALF_WINDOW: Duration = Duration::from_secs(10);

/// The number of samples needed to compute a percentile.
const MIN_SAMPLES: u32 = 100;

/// Buckets per power of two, so that a percentile is overestimated by at most 1/8.
const SUB_BUCKETS: u32 = 8;
const BUCKETS: usize = (u64::BITS * SUB_BUCKETS) as usize;

/// A histogram of the latencies of the last ten to twenty seconds.
#[derive(Debug)]
struct Window {
    started_at: Instant,
    current: Half,
    previous: Half,
}

#[derive(Clone, Debug)]
struct Half {
    counts: Box<[u32; BUCKETS]>,
    total: u32,
}

impl Window {
    fn new() -> Self {
        Self {
            started_at: Instant::now(),
            current: Half::new(),
            previous: Half::new(),
        }
    }

    fn add(&mut self, latency: Duration) {
        self.slide();
        self.current.counts[bucket(latency)] += 1;
        self.current.total += 1;
    }

    /// Returns the `share` quantile of the latencies, or `None` if there are too few samples.
    fn percentile(&mut self, share: f64) -> Option<Duration> {
        self.slide();
        let total = self.current.total + self.previous.total;
        if total < MIN_SAMPLES {
            return None;
        }
        let rank = (f64::from(total) * share).ceil() as u32;
        let mut below = 0;
        let counts = self.current.counts.iter().zip(self.previous.counts.iter());
        let at = counts
            .map(|(current, previous)| current + previous)
            .position(|count| {
                below += count;
                below >= rank
            });
        at.map(upper_bound)
    }

    fn slide(&mut self) {
        let elapsed = self.started_at.elapsed();
        if elapsed < HALF_WINDOW {
            return;
        }
        std::mem::swap(&mut self.current, &mut self.previous);
        self.current.clear();
        if elapsed >= 2 * HALF_WINDOW {
            self.previous.clear();
        }
        self.started_at = Instant::now();
    }
}

impl Half {
    fn new() -> Self {
        Self {
            counts: Box::new([0; BUCKETS]),
            total: 0,
        }
    }

    fn clear(&mut self) {
        self.counts.fill(0);
        self.total = 0;
    }
}

fn bucket(latency: Duration) -> usize {
    let nanoseconds = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX).max(1);
    let power = nanoseconds.ilog2();
    // The bits after the leading one select the sub-bucket.
    let sub_bucket = match power.checked_sub(SUB_BUCKETS.ilog2()) {
        Some(shift) => (nanoseconds >> shift) % u64::from(SUB_BUCKETS),
        None => 0,
    };
    (power * SUB_BUCKETS) as usize + sub_bucket as usize
}

/// Returns the highest latency that falls into `bucket`.
fn upper_bound(bucket: usize) -> Duration {
    let (power, sub_bucket) = (bucket as u32 / SUB_BUCKETS, bucket as u32 % SUB_BUCKETS);
    let nanos =
        2f64.powi(power as i32) * (1.0 + f64::from(sub_bucket + 1) / f64::from(SUB_BUCKETS));
    Duration::from_nanos(nanos as u64)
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

    #[tokio::test(start_paused = true)]
    async fn percentile_error_is_at_most_one_eighth() {
        let mut window = Window::new();
        for micros in 1..=1000 {
            window.add(Duration::from_micros(micros));
        }
        for (share, exact) in [(0.5, 500), (0.9, 900), (0.99, 990)] {
            let exact = Duration::from_micros(exact);
            let percentile = window.percentile(share);
            assert!(percentile >= Some(exact), "{percentile:?}");
            assert!(percentile <= Some(exact.mul_f64(1.126)), "{percentile:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn extreme_latencies_have_buckets() {
        let mut window = Window::new();
        for _ in 0..100 {
            window.add(Duration::ZERO);
        }
        assert!(window.percentile(0.99) < Some(Duration::from_nanos(10)));
        for _ in 0..100 {
            window.add(Duration::MAX);
        }
        assert!(window.percentile(0.99) > Some(Duration::from_secs(3600)));
    }

    #[tokio::test(start_paused = true)]
    async fn percentile_needs_enough_recent_samples() {
        let mut window = Window::new();
        for _ in 0..99 {
            window.add(Duration::from_millis(1));
        }
        assert_eq!(window.percentile(0.5), None);
        tokio::time::advance(HALF_WINDOW).await;
        window.add(Duration::from_millis(1));
        assert!(window.percentile(0.5).is_some());
        tokio::time::advance(HALF_WINDOW).await;
        assert_eq!(window.percentile(0.5), None);
    }
}
