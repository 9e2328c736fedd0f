//! The whole system under random faults.

use gorums_faults::{Client, Disk, Simulation, seeds};
use reconfigurable::proto::Algorithm;
use reconfigurable::proto::register_gorums::RegisterReplicaServer;
use reconfigurable::{Flaw, Replica};

use crate::adversary::ALL;
use crate::registers::{NODES, clients, workload};

/// Returns a simulation whose clients replace all replicas.
fn simulation(algorithm: Algorithm, flaw: Option<Flaw>) -> Simulation<impl Client> {
    let replica = move |_: &_, disk: Disk| {
        let replica = Replica::new(disk.into()).expect("a valid disk");
        RegisterReplicaServer::new(replica.with_flaw(flaw))
    };
    let clients = workload().clients(clients(algorithm, flaw));
    Simulation::new(NODES, replica, clients)
        .disk_errors()
        .clock_drift(0.1)
}

#[test]
fn the_register_is_atomic_under_faults() {
    Simulation::seeds(0..20, |seed| {
        simulation(ALL[seed as usize % ALL.len()], None)
    });
}

#[test]
fn a_reconfiguration_that_loses_the_value_is_found() {
    let flaw = Some(Flaw::NoStateTransfer);
    let seed = seeds::one_fails(0..1000, |seed| {
        simulation(Algorithm::SpSnStore, flaw).run(seed).map(drop)
    });
    println!("{flaw:?} is found by seed {seed}");
}
