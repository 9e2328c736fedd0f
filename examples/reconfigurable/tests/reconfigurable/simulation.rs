//! The whole system under random faults.

use gorums_faults::{Client, Disk, Simulation};
use harness::flaws;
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
        .tolerates(1)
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
fn flaws_are_found() {
    let common = [(Algorithm::SpSnStore, Flaw::NoStateTransfer)];
    let rare = [
        (Algorithm::SmartMerge, Flaw::SmallQuorum),
        (Algorithm::Rambo, Flaw::NoWriteBack),
        (Algorithm::SmartMerge, Flaw::NextUnchecked),
        (Algorithm::DynaStore, Flaw::EarlyCur),
        (Algorithm::Rambo, Flaw::BallotUnchecked),
        (Algorithm::Rambo, Flaw::VotesNotPersisted),
        (Algorithm::SmartMerge, Flaw::NoLatticeAgreement),
        (Algorithm::DynaStore, Flaw::OneCollect),
        (Algorithm::SpSnStore, Flaw::EagerCommit),
    ];
    flaws::search(&common, &rare, |_, (algorithm, flaw)| {
        simulation(algorithm, Some(flaw))
    });
}
