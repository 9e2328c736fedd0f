//! Runs a protocol's planted bugs under the simulator.

use std::fmt::Debug;

use gorums_faults::{Client, Simulation, seeds};

/// Asserts that the simulator finds each of the `common` flaws, and prints which of the `rare` ones
/// it finds.
///
/// A rare flaw can take hundreds of seeds, so it gets only two unless `SEEDS` is set.
///
/// # Panics
///
/// If 1,000 seeds do not reveal a common flaw.
pub fn search<F: Copy + Debug + Sync, C: Client>(
    common: &[F],
    rare: &[F],
    simulation: impl Fn(u64, F) -> Simulation<C> + Sync,
) {
    for &flaw in common {
        let seed = seeds::one_fails(0..1000, |seed| simulation(seed, flaw).run(seed).map(drop));
        println!("{flaw:?} is found by seed {seed}");
    }
    for &flaw in rare {
        match seeds::find(0..2, |seed| simulation(seed, flaw).run(seed).map(drop)) {
            Some((seed, _)) => println!("{flaw:?} is found by seed {seed}"),
            None => println!("{flaw:?} is not found"),
        }
    }
}
