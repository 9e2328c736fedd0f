//! Tests of the bare state machines under adversarial schedules.

use std::ops::Range;

use gorums_faults::seeds;
use raft::Flaw;

use crate::model::run;

#[test]
fn invariants_hold_under_random_schedules() {
    seeds::all_hold(0..200, |seed| run(seed, None));
}

/// Seeds that expose each flaw. To keep the test fast, each range starts at the first such seed.
const FLAWS: [(Flaw, Range<u64>); 9] = [
    (Flaw::SmallQuorum, 0..50),
    (Flaw::VoteNotPersisted, 13..200),
    (Flaw::AnswerBeforeDisk, 27..1000),
    (Flaw::TermNotChecked, 185..2000),
    (Flaw::LogNotCompared, 0..50),
    (Flaw::NoJointConfiguration, 8..500),
    (Flaw::NoSessions, 3..100),
    (Flaw::ReadWithoutRound, 12..500),
    (Flaw::OldTermCounted, 335..2000),
];

#[test]
fn each_flaw_is_found() {
    for (flaw, seeds) in FLAWS {
        let seed = seeds::one_fails(seeds, |seed| run(seed, Some(flaw)));
        println!("{flaw:?} is found by seed {seed}");
    }
}
