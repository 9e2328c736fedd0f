//! Runs a randomized test with many seeds, on all processors.
//!
//! Two environment variables override the seeds of [`all_hold`], [`find`] and
//! [`Simulation::seeds`](crate::Simulation::seeds): `SEEDS=10000` sets their number, and `SEED=7`
//! selects a single one.

use std::error::Error;
use std::num::NonZero;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{panic, thread};

use crate::linearizability::CheckError;
use crate::text::escape_lines;
use crate::watchdog::Watchdog;
use crate::{env, unchecked};

/// The error of a failed run.
pub type Failure = Box<dyn Error + Send + Sync>;

/// Asserts that `run` succeeds with every seed.
///
/// # Panics
///
/// If a run fails or panics. The output includes its seed.
pub fn all_hold(seeds: Range<u64>, run: impl Fn(u64) -> Result<(), Failure> + Sync) {
    let seeds = selected(seeds);
    if let Some((seed, failure)) = first_failure(&seeds, &run) {
        panic!("SEED={seed}: {}", escape_lines(&failure));
    }

    match seeds.count {
        0 => println!("no seeds were run, so nothing was checked"),
        1 => println!("1 seed holds"),
        count => println!("{count} seeds hold"),
    }
}

/// Returns the first seed with which `run` fails. Use it to show that a test detects a planted bug.
///
/// # Panics
///
/// If no run fails. A check that ends as [undecided](CheckError::Undecided) does not count as a
/// failure.
pub fn one_fails(seeds: Range<u64>, run: impl Fn(u64) -> Result<(), Failure> + Sync) -> u64 {
    match first_failure(&seeds.clone().into(), &run) {
        Some((seed, failure)) if is_undecided(&failure) => {
            panic!("none of the seeds {seeds:?} shows the flaw; SEED={seed} is {failure}")
        }
        Some((seed, failure)) => {
            println!("SEED={seed}: {}", escape_lines(&failure));
            seed
        }
        None => panic!("none of the seeds {seeds:?} shows the flaw"),
    }
}

/// Returns the first seed with which `run` fails, and its failure. Unlike [`one_fails`], it does
/// not panic if there is none.
///
/// A check that ends as [undecided](CheckError::Undecided) does not count as a failure.
pub fn find(
    seeds: Range<u64>,
    run: impl Fn(u64) -> Result<(), Failure> + Sync,
) -> Option<(u64, Failure)> {
    first_failure(&selected(seeds), &run).filter(|(_, failure)| !is_undecided(failure))
}

/// Returns whether `SEED` selects a single seed, in which case a run should print its events.
pub fn is_single() -> bool {
    env::number("SEED").is_some()
}

/// Consecutive seeds. Unlike a `Range`, they can include `u64::MAX`.
pub(crate) struct Seeds {
    first: u64,
    count: u64,
}

impl From<Range<u64>> for Seeds {
    fn from(range: Range<u64>) -> Self {
        Self {
            first: range.start,
            count: range.end.saturating_sub(range.start),
        }
    }
}

/// Applies `SEED` and `SEEDS`.
pub(crate) fn selected(seeds: Range<u64>) -> Seeds {
    match (env::number("SEED"), env::number("SEEDS")) {
        (Some(first), _) => Seeds { first, count: 1 },
        (None, Some(count)) => (seeds.start..seeds.start.saturating_add(count)).into(),
        (None, None) => seeds.into(),
    }
}

pub(crate) fn is_undecided(failure: &Failure) -> bool {
    matches!(failure.downcast_ref(), Some(CheckError::Undecided { .. }))
}

/// Returns the smallest seed that fails, or else the smallest that is undecided.
pub(crate) fn first_failure(
    seeds: &Seeds,
    run: &(dyn Fn(u64) -> Result<(), Failure> + Sync),
) -> Option<(u64, Failure)> {
    if seeds.count == 0 {
        unchecked::warn("no seeds were run, so nothing was checked");
    }

    let search = Search {
        run,
        first: seeds.first,
        next: AtomicU64::new(0),
        end: AtomicU64::new(seeds.count),
    };
    if seeds.count == 1 {
        return search.work();
    }

    let processors = thread::available_parallelism().map_or(1, NonZero::get);
    thread::scope(|scope| {
        let threads: Vec<_> = (0..processors)
            .map(|_| {
                // Warnings take the name of their test from the thread.
                let builder = thread::Builder::new().name(unchecked::test_name());
                let spawned = builder.spawn_scoped(scope, || search.work());
                spawned.expect("the OS can start a thread for each processor")
            })
            .collect();
        let failures = threads.into_iter().filter_map(|thread| {
            thread
                .join()
                .unwrap_or_else(|payload| panic::resume_unwind(payload))
        });
        failures.min_by_key(|(seed, failure)| (is_undecided(failure), *seed))
    })
}

/// The state that the threads of [`first_failure`] share.
struct Search<'a> {
    run: &'a (dyn Fn(u64) -> Result<(), Failure> + Sync),
    /// The seed with the index 0.
    first: u64,
    /// The index of the next seed to run.
    next: AtomicU64,
    /// The index at which to stop. A failure lowers it, because larger seeds no longer matter.
    end: AtomicU64,
}

impl Search<'_> {
    /// Runs seeds until one fails, and returns that one, or else the first that was undecided.
    fn work(&self) -> Option<(u64, Failure)> {
        let mut undecided = None;
        loop {
            let index = self.next.fetch_add(1, Ordering::Relaxed);
            if index >= self.end.load(Ordering::Relaxed) {
                return undecided;
            }

            let seed = self.first + index;
            let _watchdog = Watchdog::warn_if_slow(seed);
            match panic::catch_unwind(panic::AssertUnwindSafe(|| (self.run)(seed))) {
                Ok(Ok(())) => {}
                Ok(Err(failure)) if is_undecided(&failure) => {
                    undecided.get_or_insert((seed, failure));
                }
                Ok(Err(failure)) => {
                    self.end.fetch_min(index, Ordering::Relaxed);
                    return Some((seed, failure));
                }
                Err(payload) => {
                    self.end.store(0, Ordering::Relaxed);
                    eprintln!("SEED={seed} panicked");
                    panic::resume_unwind(payload);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a run that is undecided with seed 2, and fails from seed `first` on.
    fn fails_from(first: u64) -> impl Fn(u64) -> Result<(), Failure> {
        move |seed| match seed {
            _ if seed >= first => Err("too large".into()),
            2 => Err(Box::new(CheckError::Undecided {
                key: String::new(),
                operations: 0,
                concurrent: 0,
                lost: 0,
                steps: 0,
            })),
            _ => Ok(()),
        }
    }

    #[test]
    fn one_fails_returns_the_smallest_failing_seed() {
        for first in [0, 1, 7] {
            assert_eq!(one_fails(0..100, fails_from(first)), first);
        }
    }

    #[test]
    #[should_panic(expected = "none of the seeds 3..10 shows the flaw")]
    fn one_fails_panics_if_all_seeds_hold() {
        one_fails(3..10, fails_from(10));
    }

    #[test]
    #[should_panic(expected = "SEED=2 is undecided")]
    fn one_fails_does_not_count_an_undecided_seed() {
        one_fails(0..10, fails_from(10));
    }
}
