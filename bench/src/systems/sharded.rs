//! Writes to all groups, each at its leader.

use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::BoxFuture;
use gorums_runtime::Manager;

use super::candidate::{Candidate, Client, Role};
use super::groups::{Sharding, leader};
use super::openraft::{self, Puts, Writer};
use super::rounds::Rounds;
use crate::args::{Replicated, Serves, State, Systems, name};
use crate::error::Error;

/// Returns the workloads, which differ only in the transport between the replicas.
pub(super) fn candidates(
    args: &Systems,
    sharding: Sharding,
    clients: u32,
) -> Result<Vec<Box<dyn Candidate>>, Error> {
    let mut systems = args.systems.iter().copied();
    if let Some(other) = systems.find(|system| *system != Replicated::Openraft) {
        return Err(Error::NoGroups(name(other)));
    }
    if !args.state.contains(&State::Memory) {
        return Err(Error::GroupsOnDisk);
    }

    let mut candidates: Vec<Box<dyn Candidate>> = Vec::new();
    for puts in [Puts::All, Puts::Clients, Puts::AllInMessagePack] {
        candidates.push(Box::new(ShardedPuts {
            puts,
            sharding,
            clients,
        }));
    }
    Ok(candidates)
}

struct ShardedPuts {
    puts: Puts,
    sharding: Sharding,
    clients: u32,
}

impl Candidate for ShardedPuts {
    fn name(&self) -> String {
        self.puts.name()
    }

    fn serves(&self) -> Serves {
        self.puts.serves()
    }

    fn role(&self) -> Role {
        self.puts.role()
    }

    fn states(&self) -> &[State] {
        self.puts.states()
    }

    fn rounds(&self, n: usize) -> Rounds {
        openraft::rounds(n, n.min(self.sharding.groups as usize))
    }

    fn client(&self, id: u64, manager: &Manager) -> Box<dyn Client> {
        let replicas = manager.configuration();
        let nodes: Vec<_> = replicas.nodes().cloned().collect();
        let groups = self.sharding.groups_of_client(id, self.clients);
        let writers =
            groups.map(|group| self.puts.writer(leader(group, &nodes).clone(), Some(group)));
        Box::new(Rotation {
            writers: writers.collect(),
            turn: AtomicUsize::new(0),
        })
    }
}

/// A client that writes to each of its groups in turn.
struct Rotation {
    writers: Vec<Writer>,
    turn: AtomicUsize,
}

impl Client for Rotation {
    fn execute<'a>(&'a self, key: &'a str, value: &'a str) -> BoxFuture<'a, Result<(), String>> {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        self.writers[turn % self.writers.len()].execute(key, value)
    }
}
