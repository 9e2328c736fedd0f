//! A service under the faults of `gorums-faults`.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use gorums_faults::{Client, Clients, Disk, Failure, Simulation};
use gorums_members::{Operator, Views};
use gorums_runtime::{Manager, NodeId, System};
use tokio::time::sleep;

use crate::Service;

/// The longest pause before each of the operator's commands.
const MAX_PAUSE: Duration = Duration::from_millis(200);

/// The number of members from which a cluster survives a lost disk.
const MIN_REDUNDANT_MEMBERS: u32 = 3;

/// The attempts at `init`. Without faults, only the seed's delays can make one fail.
const MAX_INIT_ATTEMPTS: u32 = 10;

impl Service {
    /// Returns a simulation of the service with `clients`, to pass to [`Simulation::seeds`].
    ///
    /// The members 1 to `founders` found the cluster before the faults begin. During the faults, an
    /// operator adds the `spares`, which have the next ids. With three founders or more, the members
    /// also lose their disks, one at a time, and the operator replaces them.
    ///
    /// The simulation has the service's adjustments to its [server](Self::server) and its
    /// [managers](Self::manager), but not those to its [system](Self::system). Give the clients and
    /// the operator a timeout with [`Simulation::client_managers`].
    ///
    /// [`Simulation::tolerates`] takes members down even while a disk is lost, so combine it with
    /// `without(Fault::DiskLoss)`.
    pub fn simulation<C: Client>(
        &self,
        founders: u32,
        spares: u32,
        clients: Clients<C>,
    ) -> Simulation<C> {
        let service = self.clone();
        let start_member = move |system: &System, disk: Disk| {
            keep_founders(system, founders);
            match service.load(system, disk.into()) {
                Ok(server) => server,
                Err(error) => panic!("the member cannot load its state: {error}"),
            }
        };

        // The member whose disk is lost. The loss of a majority would need a backup.
        let lost = Rc::new(Cell::new(None));
        let operator_lost = Rc::clone(&lost);
        let may_lose = move |id| {
            let is_redundant = founders >= MIN_REDUNDANT_MEMBERS && lost.get().is_none();
            if is_redundant {
                lost.set(Some(id));
            }
            is_redundant
        };

        let client_hooks = self.parts.manager_hooks.clone();
        let member_hooks = self.parts.manager_hooks.clone();
        Simulation::new(founders + spares, start_member, clients)
            .client_managers(move |manager| client_hooks.apply(manager))
            .replica_managers(move |manager| member_hooks.apply(manager))
            .before_faults(move |manager| found(manager, founders))
            .operator(move |manager| operate(manager, founders, Rc::clone(&operator_lost)))
            .lost_disks(may_lose)
    }
}

/// Leaves only the founders and the member itself in its list, as `--peers` would.
fn keep_founders(system: &System, founders: u32) {
    for id in system.configuration().node_ids() {
        if id.get() > founders && id != system.id() {
            system.remove_member(id).expect("it is another member");
        }
    }
}

async fn found(manager: Manager, founders: u32) -> Result<(), Failure> {
    for id in manager.configuration().node_ids() {
        if id.get() > founders {
            manager.remove_node(id)?;
        }
    }

    let operator = operator(manager);
    for _ in 1..MAX_INIT_ATTEMPTS {
        if operator.init().await.is_ok() {
            return Ok(());
        }
    }
    operator.init().await?;
    Ok(())
}

/// Replaces each lost disk, and adds the spare members. Repeats a command until it succeeds.
async fn operate(
    manager: Manager,
    founders: u32,
    lost: Rc<Cell<Option<NodeId>>>,
) -> Result<(), Failure> {
    let all = manager.configuration();
    let mut spares = all.node_ids().filter(|id| id.get() > founders).peekable();
    let operator = operator(manager);

    loop {
        sleep(MAX_PAUSE.mul_f64(fastrand::f64())).await;

        if let Some(id) = lost.get() {
            if operator.replace(id, None).await.is_ok() {
                lost.set(None);
            }
        } else if let Some(&id) = spares.peek()
            && operator.add(id, None).await.is_ok()
        {
            spares.next();
        }
    }
}

fn operator(manager: Manager) -> Operator<()> {
    Operator::new(Views::new(manager, |_, _| ()))
}
