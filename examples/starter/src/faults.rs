//! A simulation test with crashes, network partitions, and lost disks that an operator replaces.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use gorums_faults::{Clients, Disk, Failure, History, Rng, Simulation};
use gorums_members::{Operator, Versioned};
use gorums_runtime::{Manager, NodeId, System};
use tokio::time::sleep;

use crate::client::{self, Client, TIMEOUT};
use crate::test_cluster;

/// The operator's pause between two attempts.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub enum Operation {
    Read,
    Write(u64),
}

/// The `State::version` of the state that a client read or wrote.
type Seen = (u64, u64);

impl gorums_faults::Client for Client {
    type Operation = Operation;
    type Outcome = Seen;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Operation {
        if rng.bool() {
            Operation::Read
        } else {
            Operation::Write(number)
        }
    }

    async fn perform(&mut self, operation: &Operation) -> Option<Seen> {
        let state = match operation {
            Operation::Read => self.read().await,
            Operation::Write(value) => self.write(value.to_string()).await,
        };
        Some(state.ok()?.version())
    }

    fn last(&mut self) -> Vec<Operation> {
        vec![Operation::Read]
    }
}

/// Checks that the latest operation saw no older state than the operations that returned before it
/// started.
fn nothing_is_lost(history: &History<Operation, Seen>) -> Result<(), String> {
    let completed = history
        .entries()
        .iter()
        .filter_map(|entry| Some((entry.invoked, entry.returned.as_ref()?)));
    let Some((invoked, last)) = completed.clone().max_by_key(|(_, returned)| returned.at) else {
        return Ok(());
    };

    let newest_before = completed
        .filter(|(_, returned)| returned.at < invoked)
        .map(|(_, returned)| returned.outcome)
        .max();
    match newest_before {
        Some(seen) if seen > last.outcome => Err(format!("{seen:?} was lost")),
        _ => Ok(()),
    }
}

/// The state of the members' disks, as the operator knows it.
#[derive(Clone, Copy, PartialEq)]
enum Disks {
    Unfounded,
    Complete,
    Lost(NodeId),
}

/// Founds the cluster, and replaces each lost disk. Repeats a command until it succeeds.
async fn operate(manager: Manager, disks: Rc<Cell<Disks>>) -> Result<(), Failure> {
    let operator = Operator::new(client::register(manager));
    loop {
        let has_succeeded = match disks.get() {
            Disks::Unfounded => operator.init().await.is_ok(),
            Disks::Complete => false,
            Disks::Lost(id) => operator.replace(id, None).await.is_ok(),
        };
        if has_succeeded {
            disks.set(Disks::Complete);
        }
        sleep(PAUSE).await;
    }
}

#[test]
fn no_state_is_lost_under_faults() {
    Simulation::seeds(0..20, |_| {
        let disks = Rc::new(Cell::new(Disks::Unfounded));
        let operator_disks = Rc::clone(&disks);

        // One disk at a time, because the loss of a majority needs a backup.
        let may_lose = move |id| {
            let is_complete = disks.get() == Disks::Complete;
            if is_complete {
                disks.set(Disks::Lost(id));
            }
            is_complete
        };

        let start_peer = |system: &System, disk: Disk| test_cluster::services(system, disk.into());
        let clients = Clients::new(4, Client::new).invariant(nothing_is_lost);

        // No `tolerates(1)`: that keeps a peer down, and `init` may still need all of them.
        Simulation::new(3, start_peer, clients)
            .client_managers(|manager| manager.default_timeout(TIMEOUT))
            .operator(move |manager| operate(manager, Rc::clone(&operator_disks)))
            .lost_disks(may_lose)
    });
}
