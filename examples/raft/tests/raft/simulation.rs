//! The whole system under random faults.

use std::time::Duration;

use gorums_faults::{Client, Disk, Simulation, seeds};
use gorums_runtime::System;
use harness::workload::Workload;
use raft::{Flaw, Members, Options, Replica};

use crate::registers::Registers;

/// Returns a simulation with three or five servers.
fn simulation(seed: u64, flaw: Option<Flaw>) -> Simulation<impl Client> {
    let servers = if seed % 4 == 3 { 5 } else { 3 };
    let options = Options {
        // Compact often, so that lagging servers need snapshots.
        compact_after: 10 + seed % 100,
        ..Options::default()
    };
    let replica = move |system: &System, disk: Disk| {
        let nodes = system.configuration();
        let nodes = nodes.nodes();
        let members = Members::new(nodes.map(|it| (it.id(), it.address().to_owned())));
        let replica = Replica::with_options(system, disk.into(), members, options, flaw);
        replica.expect("a valid disk").services()
    };
    let workload = Workload {
        swaps: true,
        ..Workload::default()
    };
    let clients = workload.clients(|manager| Registers::new(&manager));
    Simulation::new(servers, replica, clients)
        .time_scale(Duration::from_millis(300))
        .disk_errors()
        .clock_drift(0.1)
}

#[test]
fn the_map_is_linearizable_under_faults() {
    Simulation::seeds(0..20, |seed| simulation(seed, None));
}

/// The other flaws rarely reach a client. The tests of the protocol core, which see all state, find them.
const FLAWS: [Flaw; 4] = [
    Flaw::SmallQuorum,
    Flaw::AnswerBeforeDisk,
    Flaw::LogNotCompared,
    Flaw::NoSessions,
];

#[test]
fn clients_see_flaws() {
    for flaw in FLAWS {
        let seed = seeds::one_fails(0..1000, |seed| {
            simulation(seed, Some(flaw)).run(seed).map(drop)
        });
        println!("{flaw:?} is found by seed {seed}");
    }
}
