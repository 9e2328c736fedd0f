//! The names of simulated machines.

use std::fmt::{self, Display, Formatter};

/// A simulated machine. Replicas, clients and operators are each numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Host {
    Replica(u32),
    Client(u32),
    Operator(u32),
    /// The author of a client's statements. All clients share one process, so the simulator cannot
    /// tell which made them.
    Clients,
}

impl Host {
    pub(crate) fn is_replica(&self) -> bool {
        matches!(self, Self::Replica(_))
    }

    pub(crate) fn list(hosts: &[Self]) -> String {
        let names: Vec<_> = hosts.iter().map(Self::to_string).collect();
        names.join(", ")
    }
}

impl Display for Host {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replica(id) => write!(f, "replica {id}"),
            Self::Client(number) => write!(f, "client {number}"),
            Self::Operator(number) => write!(f, "operator {number}"),
            Self::Clients => f.write_str("a client"),
        }
    }
}
