//! A service under the faults of `gorums-faults`.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use gorums_faults::{Client, Clients, Disk, Failure, Simulation};
use gorums_members::{ChangeError, Operator, Views};
use gorums_runtime::{Manager, NodeId, System};
use tokio::time::{Instant, sleep};

use crate::Service;

/// The longest pause before each of the operator's commands.
const MAX_PAUSE: Duration = Duration::from_millis(200);

/// The number of members from which a cluster survives a lost disk.
const MIN_REDUNDANT_MEMBERS: u32 = 3;

/// The attempts at `init`. Without faults, only the seed's delays can make one fail.
const MAX_INIT_ATTEMPTS: u32 = 10;

/// The time that the operator gets for its remaining commands once the faults have healed.
const MAX_FINISH_TIME: Duration = Duration::from_secs(90);

/// The operator's remaining commands.
struct Work {
    /// The member whose disk is lost. The loss of a majority would need a backup.
    lost: Cell<Option<NodeId>>,
    /// The number of members so far. The next spare has the next id.
    members: Cell<u32>,
    all_members: u32,
    last_error: RefCell<Option<ChangeError>>,
}

impl Service {
    /// Returns a simulation of the service with `clients`, to pass to [`Simulation::seeds`].
    ///
    /// The members 1 to `founders` found the cluster before the faults begin. During the faults, an
    /// operator adds the `spares`, which have the next ids. With three founders or more, the members
    /// also lose their disks, one at a time, and the operator replaces them. The operator finishes
    /// after the faults, before the clients' last operations. The run fails if it cannot.
    ///
    /// The simulation has the service's adjustments to its [server](Self::server) and its
    /// [managers](Self::manager), but not those to its [system](Self::system). Give the clients and
    /// the operator a timeout with [`Simulation::client_managers`].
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

        let work = Rc::new(Work {
            lost: Cell::new(None),
            members: Cell::new(founders),
            all_members: founders + spares,
            last_error: RefCell::new(None),
        });
        let operator_work = Rc::clone(&work);
        let remaining_work = Rc::clone(&work);
        let may_lose = move |id| {
            let is_redundant = founders >= MIN_REDUNDANT_MEMBERS && work.lost.get().is_none();
            if is_redundant {
                work.lost.set(Some(id));
            }
            is_redundant
        };

        let client_hooks = self.parts.manager_hooks.clone();
        let member_hooks = self.parts.manager_hooks.clone();
        Simulation::new(founders + spares, start_member, clients)
            .client_managers(move |manager| client_hooks.apply(manager))
            .replica_managers(move |manager| member_hooks.apply(manager))
            .before_faults(move |manager| found(manager, founders))
            .operator(move |manager| operate(manager, Rc::clone(&operator_work)))
            .after_faults(move |_| wait_for_operator(Rc::clone(&remaining_work)))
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
async fn operate(manager: Manager, work: Rc<Work>) -> Result<(), Failure> {
    let operator = operator(manager);

    loop {
        sleep(MAX_PAUSE.mul_f64(fastrand::f64())).await;

        let spare = work.members.get() + 1;
        let outcome = match work.lost.get() {
            Some(id) => operator
                .replace(id, None)
                .await
                .map(|_| work.lost.set(None)),
            None if spare <= work.all_members => operator
                .add(spare, None)
                .await
                .map(|_| work.members.set(spare)),
            None => Ok(()),
        };
        work.last_error.replace(outcome.err());
    }
}

async fn wait_for_operator(work: Rc<Work>) -> Result<(), Failure> {
    let deadline = Instant::now() + MAX_FINISH_TIME;

    while work.lost.get().is_some() || work.members.get() < work.all_members {
        if Instant::now() > deadline {
            let cause = work.last_error.take().map(|error| error.to_string());
            let cause = cause.unwrap_or_else(|| "its command hangs".to_owned());
            return Err(
                format!("the members cannot be changed, even without faults: {cause}").into(),
            );
        }
        sleep(MAX_PAUSE).await;
    }
    Ok(())
}

fn operator(manager: Manager) -> Operator<()> {
    Operator::new(Views::new(manager, |_, _| ()))
}
