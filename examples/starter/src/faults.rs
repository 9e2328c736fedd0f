//! A simulation test with crashes, network partitions, lost disks and a growing cluster.

use gorums_faults::{Clients, History, Rng, Simulation};
use gorums_members::Versioned;

use crate::client::{Client, TIMEOUT};
use crate::service;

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

#[test]
fn no_state_is_lost_under_faults() {
    Simulation::seeds(0..20, |_| {
        let clients = Clients::new(4, Client::new).invariant(nothing_is_lost);

        // Three founders, and a spare member that an operator adds.
        service()
            .simulation(3, 1, clients)
            .tolerates(1)
            .client_managers(|manager| manager.default_timeout(TIMEOUT))
    });
}
