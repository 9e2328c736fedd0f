//! The whole system under random faults.

use std::time::Duration;

use epaxos::{Flaw, Member};
use gorums_faults::{Client, Disk, Simulation};
use gorums_runtime::System;
use harness::flaws;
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
        .tolerates(replicas / 2)
        .time_scale(Duration::from_millis(300))
        .disk_errors()
        .clock_drift(0.1)
}

#[test]
fn the_map_is_linearizable_under_faults() {
    Simulation::seeds(0..20, |seed| simulation(seed, None));
}

#[test]
fn flaws_are_found() {
    let common = [
        Flaw::SmallerFastQuorum,
        Flaw::RepliesNotMerged,
        Flaw::FastVolatile,
        Flaw::VotesVolatile,
        Flaw::SeqIgnored,
        Flaw::CyclesUnsorted,
        Flaw::BallotsUnchecked,
        Flaw::SingleBallot,
        Flaw::AcceptedIgnored,
        Flaw::LeaderCounted,
    ];
    let rare = [Flaw::AcceptedFirst, Flaw::FastUnchecked];
    flaws::search(&common, &rare, |seed, flaw| simulation(seed, Some(flaw)));
}
