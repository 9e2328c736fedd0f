//! The whole system under random faults.

use abd::proto::registers_gorums::RegistersReplicaServer;
use abd::{Flaw, Replica};
use gorums_faults::{Client, Simulation};
use harness::flaws;
use harness::workload::Workload;

use crate::registers::Registers;

/// Returns a simulation with three or five replicas.
fn simulation(seed: u64, flaw: Option<Flaw>) -> Simulation<impl Client> {
    let replicas = if seed % 4 == 3 { 5 } else { 3 };
    let replica = move |_: &_, disk: gorums_faults::Disk| {
        let replica = Replica::new(disk.into()).expect("a valid disk");
        RegistersReplicaServer::new(replica.with_flaw(flaw))
    };
    let clients = Workload::default().clients(move |manager| Registers::new(&manager, flaw));
    Simulation::new(replicas, replica, clients)
        .tolerates(replicas / 2)
        .disk_errors()
        .clock_drift(0.1)
}

#[test]
fn the_registers_are_atomic_under_faults() {
    Simulation::seeds(0..20, |seed| simulation(seed, None));
}

const FLAWS: [Flaw; 6] = [
    Flaw::NoWriteBack,
    Flaw::SmallQuorum,
    Flaw::NoQuery,
    Flaw::AnyTag,
    Flaw::AckBeforeDisk,
    Flaw::ShowBeforeDisk,
];

#[test]
fn each_flaw_is_found() {
    flaws::search(&FLAWS, &[], |seed, flaw| simulation(seed, Some(flaw)));
}
