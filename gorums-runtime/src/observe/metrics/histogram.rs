//! A histogram of durations with per-thread counters.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::snapshot::Buckets;
use super::thread_number::{self, THREAD_SHARDS};
use crate::util::Mutex;

const MICROSECOND: u64 = 1_000;
const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000_000_000;

/// The upper bounds of the buckets. These are OpenTelemetry's recommended bounds for RPCs, plus
/// finer ones because a quorum call often takes less than 5 ms.
const BOUNDS_NANOS: [u64; 22] = [
    10 * MICROSECOND,
    25 * MICROSECOND,
    50 * MICROSECOND,
    100 * MICROSECOND,
    250 * MICROSECOND,
    500 * MICROSECOND,
    MILLISECOND,
    2_500 * MICROSECOND,
    5 * MILLISECOND,
    10 * MILLISECOND,
    25 * MILLISECOND,
    50 * MILLISECOND,
    75 * MILLISECOND,
    100 * MILLISECOND,
    250 * MILLISECOND,
    500 * MILLISECOND,
    750 * MILLISECOND,
    SECOND,
    2_500 * MILLISECOND,
    5 * SECOND,
    7_500 * MILLISECOND,
    10 * SECOND,
];

/// A histogram of durations. Recording takes no lock and usually no contended atomic operation,
/// because most threads have their own shard.
#[derive(Debug, Default)]
pub(super) struct Histogram {
    shards: [OnceLock<Box<Counts>>; THREAD_SHARDS],
    /// Counters for threads without a shard.
    shared: Counts,
    /// The sum at the latest reading. The shards' sums wrap after 584 years, which 10,000
    /// concurrent calls reach in three weeks.
    sum_nanos: Mutex<u128>,
}

/// The counters of one shard, aligned so that threads do not share a cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Counts {
    /// The last bucket counts durations above the highest bound.
    buckets: [AtomicU64; BOUNDS_NANOS.len() + 1],
    /// In nanoseconds.
    sum: AtomicU64,
}

impl Histogram {
    #[inline]
    pub(super) fn record(&self, duration: Duration) {
        let nanoseconds = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        let bucket = BOUNDS_NANOS.partition_point(|bound| *bound < nanoseconds);

        match thread_number::current_shard() {
            Some(index) => {
                let counts = self.shards[index].get_or_init(Box::default);
                add_exclusive(&counts.buckets[bucket], 1);
                add_exclusive(&counts.sum, nanoseconds);
            }
            None => {
                self.shared.buckets[bucket].fetch_add(1, Ordering::Relaxed);
                self.shared.sum.fetch_add(nanoseconds, Ordering::Relaxed);
            }
        }
    }

    pub(super) fn read(&self) -> Durations {
        // The lock orders concurrent readings. An older sum would look like a wrapped one.
        let mut sum_nanos = self.sum_nanos.lock();

        let mut counts = [0; BOUNDS_NANOS.len() + 1];
        let mut sum = 0_u64;
        let shards = self
            .shards
            .iter()
            .filter_map(OnceLock::get)
            .map(|shard| &**shard);
        for shard in shards.chain([&self.shared]) {
            for (count, bucket) in counts.iter_mut().zip(&shard.buckets) {
                *count += bucket.load(Ordering::Relaxed);
            }
            sum = sum.wrapping_add(shard.sum.load(Ordering::Relaxed));
        }

        let increase = sum.wrapping_sub(*sum_nanos as u64);
        *sum_nanos += u128::from(increase);
        Durations {
            counts,
            sum_nanos: *sum_nanos,
        }
    }
}

/// A reading of a [`Histogram`]. It holds integers, because a sum of floats can fall when its terms
/// are regrouped.
#[derive(Clone, Debug, Default)]
pub(super) struct Durations {
    counts: [u64; BOUNDS_NANOS.len() + 1],
    sum_nanos: u128,
}

impl Durations {
    pub(super) fn is_empty(&self) -> bool {
        self.counts.iter().all(|count| *count == 0)
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (count, more) in self.counts.iter_mut().zip(other.counts) {
            *count += more;
        }
        self.sum_nanos += other.sum_nanos;
    }

    pub(super) fn buckets(&self) -> Buckets {
        let bounds = BOUNDS_NANOS.into_iter().map(u128::from).map(seconds);
        Buckets {
            sum: seconds(self.sum_nanos),
            counts: bounds.chain([f64::INFINITY]).zip(self.counts).collect(),
        }
    }
}

fn seconds(nanoseconds: u128) -> f64 {
    nanoseconds as f64 / SECOND as f64
}

/// Adds to a single-writer counter without an atomic read-modify-write.
#[inline]
fn add_exclusive(counter: &AtomicU64, amount: u64) {
    let sum = counter.load(Ordering::Relaxed).wrapping_add(amount);
    counter.store(sum, Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_upper_bounds_are_inclusive() {
        let histogram = Histogram::default();
        for micros in [0, 10, 11, 5_000, 10_000_000, 10_000_001] {
            histogram.record(Duration::from_micros(micros));
        }

        let read = histogram.read().buckets();
        let counted = read.counts.iter().filter(|(_, count)| *count > 0);
        let counted: Vec<(f64, u64)> = counted.copied().collect();
        let expected = [
            (0.000_01, 2),
            (0.000_025, 1),
            (0.005, 1),
            (10.0, 1),
            (f64::INFINITY, 1),
        ];
        assert_eq!(counted, expected);
        assert_eq!(read.count(), 6);
        assert!((read.sum - 20.005_022).abs() < 1e-9, "{}", read.sum);
    }

    #[test]
    fn no_counts_are_lost_with_more_threads_than_shards() {
        let histogram = Histogram::default();
        std::thread::scope(|scope| {
            for _ in 0..3 * THREAD_SHARDS {
                scope.spawn(|| {
                    for _ in 0..10_000 {
                        histogram.record(Duration::from_micros(1));
                    }
                });
            }
        });

        let read = histogram.read().buckets();
        let expected = 3 * THREAD_SHARDS as u64 * 10_000;
        assert_eq!(read.count(), expected);
        assert!((read.sum - expected as f64 * 1e-6).abs() < 1e-6);
    }

    #[test]
    fn bounds_are_sorted_and_include_opentelemetry_defaults() {
        assert!(BOUNDS_NANOS.is_sorted());
        let recommended = [
            5, 10, 25, 50, 75, 100, 250, 500, 750, 1_000, 2_500, 5_000, 7_500, 10_000,
        ];
        for millis in recommended {
            assert!(
                BOUNDS_NANOS.contains(&(millis * MILLISECOND)),
                "{millis} ms"
            );
        }
    }
}
