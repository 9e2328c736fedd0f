//! The protocol under adversarial schedules: messages are delayed, reordered, lost and duplicated,
//! and replicas crash.

mod calls;
mod checks;
mod random;
mod world;

use std::ops::Range;
use std::sync::Mutex;

use epaxos::Flaw;
use gorums_faults::seeds;

use random::Statistics;

#[test]
fn invariants_hold_under_random_schedules() {
    let all = Mutex::new(Statistics::default());
    seeds::all_hold(0..200, |seed| {
        let statistics = random::run(seed, None)?;
        *all.lock().expect("nobody panics with the lock") += statistics;
        Ok(())
    });
    let all = all.into_inner().expect("nobody panics with the lock");
    println!("{all:?}");
    if !seeds::is_single() {
        assert!(all.fast > 0 && all.recovered > 0 && all.fast < all.commits);
    }
}

/// Seeds that expose each flaw. To keep the test fast, each range starts at the first such seed.
const FLAWS: [(Flaw, Range<u64>); 12] = [
    (Flaw::SmallerFastQuorum, 7..100),
    (Flaw::BallotsUnchecked, 5..100),
    (Flaw::SingleBallot, 22..200),
    (Flaw::RepliesNotMerged, 0..50),
    (Flaw::AcceptedIgnored, 7..100),
    (Flaw::AcceptedFirst, 18_750..40_000),
    (Flaw::LeaderCounted, 2..100),
    (Flaw::FastUnchecked, 285..1000),
    (Flaw::FastVolatile, 99..500),
    (Flaw::VotesVolatile, 11..100),
    (Flaw::SeqIgnored, 51..200),
    (Flaw::CyclesUnsorted, 0..50),
];

#[test]
fn each_flaw_is_found() {
    for (flaw, seeds) in FLAWS {
        let seed = seeds::one_fails(seeds, |seed| {
            random::run(seed, Some(flaw))?;
            Ok(())
        });
        println!("{flaw:?} is found by seed {seed}");
    }
}
