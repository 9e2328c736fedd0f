//! Percentiles of recent latencies.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::rpc::NodeId;
use crate::util::Mutex;

/// A percentile of each node's latency. It describes the calls of one policy, so it is not part of
/// the node's health.
#[derive(Debug)]
pub(super) struct Percentile {
    share: f64,
    /// The result until there are enough samples.
    pub(super) fallback: Duration,
    windows: Mutex<HashMap<NodeId, Window>>,
}

impl Percentile {
    pub(super) fn new(share: f64, fallback: Duration) -> Self {
        Self {
            share,
            fallback,
            windows: Mutex::default(),
        }
    }

    pub(super) fn of(&self, node: NodeId) -> Duration {
        let mut windows = self.windows.lock();
        let measured = windows
            .get_mut(&node)
            .and_then(|window| window.percentile(self.share));
        measured.unwrap_or(self.fallback)
    }

    pub(super) fn add(&self, node: NodeId, latency: Duration) {
        let mut windows = self.windows.lock();
        windows.entry(node).or_insert_with(Window::new).add(latency);
    }
}

/// A clone has the same settings, and no samples.
impl Clone for Percentile {
    fn clone(&self) -> Self {
        Self::new(self.share, self.fallback)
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
        let mut samples = 0;
        for bucket in 0..BUCKETS {
            samples += self.current.counts[bucket] + self.previous.counts[bucket];
            if samples >= rank {
                return Some(upper_bound(bucket));
            }
        }
        None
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
    let power = bucket as u32 / SUB_BUCKETS;
    let sub_bucket = bucket as u32 % SUB_BUCKETS;

    let mantissa = 1.0 + f64::from(sub_bucket + 1) / f64::from(SUB_BUCKETS);
    let nanoseconds = mantissa * 2f64.powi(power as i32);
    Duration::from_nanos(nanoseconds as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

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
