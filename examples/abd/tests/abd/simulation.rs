//! The whole system under random faults.

use std::time::Duration;

use abd::proto::registers_gorums::RegistersReplicaServer;
use abd::{Flaw, Replica};
use gorums_faults::{Client, Failure, Simulation};
use gorums_members::{Member, Operator, Operators, Tables};
use gorums_runtime::server::Router;
use gorums_runtime::{Manager, System};
use gorums_store::Disk;
use harness::flaws;
use harness::workload::Workload;
use tokio::time::sleep;

use crate::registers::{Registers, TIMEOUT};
use crate::upgraded_disk::upgraded;

/// The simulated time before an operator repeats a failed command.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Returns a simulation of the members that `start` opens.
pub(crate) fn guarded(
    replicas: u32,
    flaw: Option<Flaw>,
    start: impl Fn(&System, gorums_faults::Disk) -> Router + Send + Sync + 'static,
) -> Simulation<impl Client> {
    let clients = Workload::default().clients(move |manager| Registers::new(&manager, flaw));

    Simulation::new(replicas, start, clients)
        .client_managers(|manager| manager.default_timeout(TIMEOUT))
        .disk_errors()
}

async fn init(manager: Manager) -> Result<(), Failure> {
    let replicas = abd::connect(manager);
    let operator = Operator::new(replicas.clone());

    // Once the members have changed, `init` fails for good.
    while operator.init().await.is_err() && replicas.view().await.is_err() {
        sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

/// Keeps removing and adding random members. A failed command may take effect, too.
async fn change_members(manager: Manager) -> Result<(), Failure> {
    let nodes: Vec<_> = manager.nodes().collect();
    let operator = Operator::new(abd::connect(manager));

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

/// Returns the guarded replica of a member.
pub(crate) fn member(system: &System, disk: Disk, flaw: Option<Flaw>) -> Router {
    let mut tables = Tables::load(disk).expect("a readable disk");
    let replica = Replica::open(&mut tables).expect("valid states");
    let member = Member::with_tables(system, tables, Operators::anyone()).expect("a valid view");
    member.guard(RegistersReplicaServer::new(replica.with_flaw(flaw)))
}

/// Returns a simulation with three or five replicas.
fn simulation(seed: u64, flaw: Option<Flaw>) -> Simulation<impl Client> {
    let replicas = if seed % 4 == 3 { 5 } else { 3 };
    guarded(replicas, flaw, move |system, disk| {
        member(system, upgraded(disk), flaw)
    })
    .operator(init)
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
        guarded(3, None, |system, disk| member(system, disk.into(), None))
            .before_faults(init)
            .operator(change_members)
    });
}

const FLAWS: [Flaw; 4] = [
    Flaw::NoWriteBack,
    Flaw::SmallQuorum,
    Flaw::NoQuery,
    Flaw::AckBeforeDisk,
];

#[test]
fn each_flaw_is_found() {
    flaws::search(&FLAWS, &[], |seed, flaw| simulation(seed, Some(flaw)));
}
