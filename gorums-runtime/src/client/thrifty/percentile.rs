//! Percentiles of recent latencies.

use std::collections::BTreeMap;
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
    windows: Mutex<BTreeMap<NodeId, Window>>,
}

impl Percentile {
    pub(super) fn new(share: f64, fallback: Duration) -> Self {
        Self {
            share,
            fallback,
            windows: Mutex::default(),
        }
    }

    pub(super) fn of(&self, node: NodeId, now: Instant) -> Duration {
        let mut windows = self.windows.lock();
        let measured = windows
            .get_mut(&node)
            .and_then(|window| window.percentile(self.share, now));
        measured.unwrap_or(self.fallback)
    }

    pub(super) fn add(&self, node: NodeId, latency: Duration, now: Instant) {
        let mut windows = self.windows.lock();
        windows
            .entry(node)
            .or_insert_with(Window::new)
            .add(latency, now);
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
    /// The end of the current half.
    ends_at: Instant,
    current: Half,
    previous: Half,
    cursor: Cursor,
}

/// The bucket of the last percentile. The next search starts there, and rarely has to move.
#[derive(Debug, Default)]
struct Cursor {
    bucket: usize,
    samples_below: u32,
}

#[derive(Clone, Debug)]
struct Half {
    counts: Box<[u32; BUCKETS]>,
    total: u32,
}

impl Window {
    fn new() -> Self {
        Self {
            ends_at: Instant::now() + HALF_WINDOW,
            current: Half::new(),
            previous: Half::new(),
            cursor: Cursor::default(),
        }
    }

    fn add(&mut self, latency: Duration, now: Instant) {
        self.slide(now);

        let bucket = bucket(latency);
        self.current.counts[bucket] += 1;
        self.current.total += 1;
        if bucket < self.cursor.bucket {
            self.cursor.samples_below += 1;
        }
    }

    /// Returns the `share` quantile of the latencies, or `None` if there are too few samples.
    fn percentile(&mut self, share: f64, now: Instant) -> Option<Duration> {
        self.slide(now);
        let total = self.current.total + self.previous.total;
        if total < MIN_SAMPLES {
            return None;
        }

        // The rank is in `1..=total`, so the cursor stays within the buckets.
        let rank = (f64::from(total) * share).ceil() as u32;
        let samples_in = |bucket: usize| self.current.counts[bucket] + self.previous.counts[bucket];
        let cursor = &mut self.cursor;
        while cursor.samples_below >= rank {
            cursor.bucket -= 1;
            cursor.samples_below -= samples_in(cursor.bucket);
        }
        while cursor.samples_below + samples_in(cursor.bucket) < rank {
            cursor.samples_below += samples_in(cursor.bucket);
            cursor.bucket += 1;
        }
        Some(upper_bound(cursor.bucket))
    }

    fn slide(&mut self, now: Instant) {
        if now < self.ends_at {
            return;
        }

        std::mem::swap(&mut self.current, &mut self.previous);
        self.current.clear();
        if now >= self.ends_at + HALF_WINDOW {
            self.previous.clear();
        }
        self.ends_at = now + HALF_WINDOW;
        self.cursor = Cursor::default();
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

    let mantissa = u128::from(SUB_BUCKETS + sub_bucket + 1);
    let nanoseconds = (mantissa << power) / u128::from(SUB_BUCKETS);
    Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn percentile_error_is_at_most_one_eighth() {
        let mut window = Window::new();
        for micros in 1..=1000 {
            window.add(Duration::from_micros(micros), Instant::now());
        }

        for (share, exact) in [(0.5, 500), (0.9, 900), (0.99, 990)] {
            let exact = Duration::from_micros(exact);
            let percentile = window.percentile(share, Instant::now());
            assert!(percentile >= Some(exact), "{percentile:?}");
            assert!(percentile <= Some(exact.mul_f64(1.126)), "{percentile:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn extreme_latencies_have_buckets() {
        let mut window = Window::new();
        for _ in 0..100 {
            window.add(Duration::ZERO, Instant::now());
        }
        assert!(window.percentile(0.99, Instant::now()) < Some(Duration::from_nanos(10)));

        for _ in 0..100 {
            window.add(Duration::MAX, Instant::now());
        }
        assert!(window.percentile(0.99, Instant::now()) > Some(Duration::from_secs(3600)));
    }

    #[tokio::test(start_paused = true)]
    async fn percentile_needs_enough_recent_samples() {
        let mut window = Window::new();
        for _ in 0..99 {
            window.add(Duration::from_millis(1), Instant::now());
        }
        assert_eq!(window.percentile(0.5, Instant::now()), None);

        tokio::time::advance(HALF_WINDOW).await;
        window.add(Duration::from_millis(1), Instant::now());
        assert!(window.percentile(0.5, Instant::now()).is_some());

        tokio::time::advance(HALF_WINDOW).await;
        assert_eq!(window.percentile(0.5, Instant::now()), None);
    }

    #[tokio::test(start_paused = true)]
    async fn percentile_follows_the_sorted_samples() {
        for seed in 0..20 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let share = [f64::MIN_POSITIVE, 0.5, 0.95, 1.0 - f64::EPSILON][seed as usize % 4];
            let mut window = Window::new();
            let mut now = Instant::now();
            let mut previous = Vec::new();

            for _ in 0..5 {
                let mut current = Vec::new();
                for _ in 0..rng.usize(1..150) {
                    let latency = Duration::from_nanos(rng.u64(..) >> rng.u32(..u64::BITS));
                    window.add(latency, now);
                    current.push(bucket(latency));

                    let mut sorted = [&previous[..], &current].concat();
                    sorted.sort_unstable();
                    let rank = (sorted.len() as f64 * share).ceil() as usize;
                    let has_enough = sorted.len() >= MIN_SAMPLES as usize;
                    let expected = has_enough.then(|| upper_bound(sorted[rank - 1]));
                    assert_eq!(window.percentile(share, now), expected, "seed {seed}");
                }
                previous = current;
                now += HALF_WINDOW;
            }
        }
    }
}
