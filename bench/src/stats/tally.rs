//! Records the latencies and errors of calls.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hdrhistogram::Histogram;

/// The number of latencies to buffer. The histogram is large, and a cache miss in it costs more
/// than the rest of recording a call.
const BUFFERED_LATENCIES: usize = 128;

/// Creates a histogram of latencies in nanoseconds, with three significant digits.
pub(crate) fn histogram() -> Histogram<u64> {
    // No call takes more than a minute here; a longer one is counted as a minute.
    Histogram::new_with_bounds(1, 60_000_000_000, 3)
        .unwrap_or_else(|error| unreachable!("the bounds are valid: {error}"))
}

/// The calls of one task, or of a few tasks.
///
/// Each task has its own: at several hundred thousand calls per second, a shared one would dominate
/// the measurement. The lock is contended only at the end, when the tally is read while tasks may
/// still run.
#[derive(Clone)]
pub(crate) struct Tally(Arc<Mutex<Calls>>);

/// Completed calls.
pub(crate) struct Calls {
    /// The latencies of successful calls.
    pub(crate) latencies: Histogram<u64>,
    /// Latencies that are not in the histogram yet.
    buffered: Vec<u64>,
    pub(crate) errors: u64,
    /// The text of the first error.
    pub(crate) error: Option<String>,
}

impl Tally {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(Calls::new())))
    }

    pub(crate) fn take(&self, latency: Duration, outcome: Result<(), String>) {
        let mut calls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match outcome {
            Ok(()) => {
                let nanoseconds = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
                calls.buffered.push(nanoseconds);
                if calls.buffered.len() >= BUFFERED_LATENCIES {
                    calls.count();
                }
            }
            Err(error) => {
                calls.errors += 1;
                calls.error.get_or_insert(error);
            }
        }
    }

    /// Returns whether any call has completed.
    pub(crate) fn has_calls(&self) -> bool {
        let calls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        calls.errors > 0 || !calls.buffered.is_empty() || !calls.latencies.is_empty()
    }

    /// Merges the tallies.
    pub(crate) fn sum(tallies: &[Self]) -> Calls {
        let mut sum = Calls::new();
        for tally in tallies {
            let mut calls = tally.0.lock().unwrap_or_else(PoisonError::into_inner);
            calls.count();
            // Cannot fail: all histograms have the same bounds.
            let _ = sum.latencies.add(&calls.latencies);
            sum.errors += calls.errors;
            sum.error = sum.error.or_else(|| calls.error.clone());
        }
        sum
    }
}

impl Calls {
    fn new() -> Self {
        Self {
            latencies: histogram(),
            buffered: Vec::with_capacity(BUFFERED_LATENCIES),
            errors: 0,
            error: None,
        }
    }

    /// Moves the buffered latencies to the histogram.
    fn count(&mut self) {
        for nanoseconds in self.buffered.drain(..) {
            self.latencies.saturating_record(nanoseconds);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_calls_of_all_tasks_are_summed() {
        let tallies = [Tally::new(), Tally::new(), Tally::new()];
        for (tally, milliseconds) in tallies.iter().zip([1, 2, 3]) {
            tally.take(Duration::from_millis(milliseconds), Ok(()));
        }
        tallies[1].take(Duration::ZERO, Err("first".to_string()));
        tallies[1].take(Duration::ZERO, Err("second".to_string()));
        let sum = Tally::sum(&tallies);
        assert_eq!(sum.latencies.len(), 3);
        assert!(
            sum.latencies
                .equivalent(sum.latencies.value_at_quantile(0.5), 2_000_000)
        );
        assert_eq!((sum.errors, sum.error.as_deref()), (2, Some("first")));
    }

    #[test]
    fn many_calls_of_a_task_are_all_counted() {
        let tally = Tally::new();
        for _ in 0..3 * BUFFERED_LATENCIES + 1 {
            tally.take(Duration::from_millis(1), Ok(()));
        }
        assert!(tally.has_calls());
        assert_eq!(
            Tally::sum(&[tally]).latencies.len(),
            3 * BUFFERED_LATENCIES as u64 + 1
        );
    }

    #[test]
    fn out_of_range_latency_saturates() {
        let tally = Tally::new();
        tally.take(Duration::from_secs(3600), Ok(()));
        let sum = Tally::sum(&[tally]);
        assert_eq!(sum.latencies.len(), 1);
        assert!(sum.latencies.max() >= 60_000_000_000);
    }
}
