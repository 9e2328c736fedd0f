//! The interface between the benchmark and a replicated system.

use std::time::Duration;

use futures::future::BoxFuture;
use gorums_runtime::Manager;

use super::rounds::Rounds;
use crate::args::{Serves, State};

/// The clients' call timeout. A healthy run never reaches it.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A system without our network layer, with which ours are compared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Baseline {
    TonicInside,
    Tonic,
    Etcd,
}

/// A system's part in the comparisons.
#[derive(Clone, Copy)]
pub(super) enum Role {
    Baseline(Baseline),
    ComparedWith(&'static [Baseline]),
}

impl Role {
    pub(super) fn is_compared_with(self, other: Self) -> bool {
        match (self, other) {
            (Self::ComparedWith(baselines), Self::Baseline(other)) => baselines.contains(&other),
            _ => false,
        }
    }
}

/// A replicated system with a workload.
pub(super) trait Candidate {
    /// Returns the name to show in the table.
    fn name(&self) -> String;

    /// Returns the protocol that the replicas serve.
    fn serves(&self) -> Serves;

    fn role(&self) -> Role {
        Role::ComparedWith(&[])
    }

    /// Returns the supported storage modes.
    fn states(&self) -> &[State] {
        &State::ALL
    }

    /// Returns the message pattern of a command on `n` replicas, in the absence of failures.
    fn rounds(&self, n: usize) -> Rounds;

    /// Returns the fraction of commands that use the shared key. The rest use a per-client key.
    fn conflicts(&self) -> f64 {
        0.0
    }

    /// Creates a client of the manager's nodes. Ids are unique and start at 1.
    fn client(&self, id: u64, manager: &Manager) -> Box<dyn Client>;
}

/// A client that runs one command at a time.
pub(super) trait Client: Send + Sync {
    /// Executes one command.
    fn execute<'a>(&'a self, key: &'a str, value: &'a str) -> BoxFuture<'a, Result<(), String>>;
}
