//! The whole system under random faults.

use std::time::Duration;

use epaxos::{Flaw, Member};
use gorums_faults::{Client, Disk, Simulation, seeds};
use gorums_runtime::System;
use harness::workload::Workload;

use crate::registers::Registers;

/// Returns a simulation with three or five replicas.
fn simulation(seed: u64, flaw: Option<Flaw>) -> Simulation<impl Client> {
    let replicas = if seed % 4 == 3 { 5 } else { 3 };
    let replica = move |system: &System, disk: Disk| {
        Member::with_flaw(system, disk.into(), flaw).expect("a valid disk")
    };
    let workload = Workload {
        swaps: true,
        ..Workload::default()
    };
    let clients = workload.clients(|manager| Registers::new(&manager));
    Simulation::new(replicas, replica, clients)
        .time_scale(Duration::from_millis(300))
        .disk_errors()
        .clock_drift(0.1)
}

#[test]
fn the_map_is_linearizable_under_faults() {
    Simulation::seeds(0..20, |seed| simulation(seed, None));
}

/// The other flaws rarely reach a client. The tests of the protocol core, which see all state, find them.
const FLAWS: [Flaw; 6] = [
    Flaw::SmallerFastQuorum,
    Flaw::RepliesNotMerged,
    Flaw::FastVolatile,
    Flaw::VotesVolatile,
    Flaw::SeqIgnored,
    Flaw::CyclesUnsorted,
];

#[test]
fn each_flaw_is_found() {
    for flaw in FLAWS {
        let seed = seeds::one_fails(0..1000, |seed| {
            simulation(seed, Some(flaw)).run(seed).map(drop)
        });
        println!("{flaw:?} is found by seed {seed}");
    }
}
