//! The whole system under random faults.

use std::time::Duration;

use abd::proto::registers_gorums::RegistersReplicaServer;
use abd::{CopyError, Flaw, Replica, Replicas};
use gorums_faults::{Client, Failure, Simulation};
use gorums_members::{Member, Operator, Operators};
use gorums_runtime::{Manager, System};
use gorums_store::Disk;
use harness::flaws;
use harness::workload::Workload;
use tokio::time::sleep;

use crate::registers::{Registers, TIMEOUT};
use crate::upgraded_disk::upgraded;

/// The simulated time before an operator repeats a failed command.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Returns a simulation of guarded replicas, which an operator founds.
pub(crate) fn guarded(
    replicas: u32,
    flaw: Option<Flaw>,
    open: fn(gorums_faults::Disk) -> Disk,
    replica: impl Fn(Disk) -> RegistersReplicaServer + Send + Sync + 'static,
) -> Simulation<impl Client> {
    let member = move |system: &System, disk: gorums_faults::Disk| {
        let disk = open(disk);
        let member = Member::open(system, disk.clone(), Operators::anyone());
        member.expect("a valid disk").guard(replica(disk))
    };
    let clients = Workload::default().clients(move |manager| Registers::new(&manager, flaw));

    Simulation::new(replicas, member, clients)
        .client_managers(|manager| manager.default_timeout(TIMEOUT))
        .operator(init)
        .disk_errors()
}

async fn copy(replicas: Replicas) -> Result<(), CopyError> {
    abd::copy(replicas, |_, _| {}).await
}

async fn init(manager: Manager) -> Result<(), Failure> {
    let replicas = abd::connect(manager);
    let operator = Operator::new(replicas.clone(), copy);

    // Once the members have changed, `init` fails for good.
    while operator.init().await.is_err() && replicas.view().await.is_err() {
        sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

/// Keeps removing and adding random members. A failed command may take effect, too.
async fn change_members(manager: Manager) -> Result<(), Failure> {
    let nodes: Vec<_> = manager.nodes().collect();
    let operator = Operator::new(abd::connect(manager), copy);

    loop {
        let node = &nodes[fastrand::usize(..nodes.len())];
        let _ = if fastrand::bool() {
            operator.remove(node.id()).await
        } else {
            operator.add(node.id(), None).await
        };
        sleep(RETRY_PAUSE).await;
    }
}

fn replica(disk: Disk, flaw: Option<Flaw>) -> RegistersReplicaServer {
    let replica = Replica::new(disk).expect("a valid disk");
    RegistersReplicaServer::new(replica.with_flaw(flaw))
}

/// Returns a simulation with three or five replicas.
fn simulation(seed: u64, flaw: Option<Flaw>) -> Simulation<impl Client> {
    let replicas = if seed % 4 == 3 { 5 } else { 3 };
    guarded(replicas, flaw, upgraded, move |disk| replica(disk, flaw))
        .tolerates(replicas / 2)
        .clock_drift(0.1)
}

#[test]
fn the_registers_are_atomic_under_faults() {
    Simulation::seeds(0..20, |seed| simulation(seed, None));
}

#[test]
fn the_registers_are_atomic_while_the_members_change() {
    Simulation::seeds(0..10, |_| {
        guarded(3, None, Disk::from, |disk| replica(disk, None)).operator(change_members)
    });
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
