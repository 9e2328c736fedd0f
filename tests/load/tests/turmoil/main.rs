//! Systems of peers under turmoil: connectivity events and id claims on a network that drops
//! packets.
//!
//! Each seed is one run. `SEEDS=1000` makes that many runs, and `SEED=42` the one with that seed.

mod systems;

use std::num::NonZero;
use std::time::Duration;

const PORT: u16 = 4000;

/// How long after its deadline a call may end.
const GRACE: Duration = Duration::from_millis(10);

/// Runs the seeds selected by the environment, or `seeds` of them by default, on all cores.
fn runs(seeds: u64, run: impl Fn(u64) + Sync) {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|text| text.parse().expect("a number"))
    };
    let run = |seed| {
        println!("SEED={seed}");
        run(seed);
    };
    if let Some(seed) = number("SEED") {
        return run(seed);
    }
    let seeds = number("SEEDS").unwrap_or(seeds);
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    std::thread::scope(|scope| {
        for first in 0..threads as u64 {
            scope.spawn(move || (first..seeds).step_by(threads).for_each(run));
        }
    });
}
