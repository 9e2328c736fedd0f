//! The assignment of groups to leaders and clients.

use std::fmt;
use std::ops::RangeInclusive;

use openraft::Config;
use serde::Serialize;

/// openraft's default.
const MIN_HEARTBEAT_MS: u64 = 50;

/// The number of groups, and their heartbeat interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Sharding {
    pub(crate) groups: u32,
    pub(crate) heartbeat_ms: u64,
}

impl Sharding {
    /// Sets the interval to a millisecond per group, which bounds the cluster's heartbeat rate.
    pub(crate) fn new(groups: u32) -> Self {
        Self {
            groups,
            heartbeat_ms: MIN_HEARTBEAT_MS.max(groups.into()),
        }
    }

    pub(super) fn ids(self) -> RangeInclusive<u64> {
        1..=self.groups.into()
    }

    /// Returns the groups of the client `id`. Each group has a client, and each client a group.
    pub(crate) fn groups_of_client(self, id: u64, clients: u32) -> impl Iterator<Item = u64> {
        let first = (id - 1) % u64::from(self.groups);
        self.ids().skip(first as usize).step_by(clients as usize)
    }

    /// Returns a member's configuration, on either transport.
    pub(super) fn config(self, leads: bool) -> Config {
        Config {
            heartbeat_interval: self.heartbeat_ms,
            election_timeout_min: 10 * self.heartbeat_ms,
            election_timeout_max: 20 * self.heartbeat_ms,
            // Clients do not follow leader changes, so avoid elections caused by machine load.
            enable_elect: leads,
            ..openraft_kv::config()
        }
    }
}

impl fmt::Display for Sharding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            groups,
            heartbeat_ms,
        } = self;
        let s = if *groups == 1 { "" } else { "s" };
        write!(f, "{groups} group{s}, heartbeats every {heartbeat_ms} ms")
    }
}

/// Returns the replica that leads `group`.
pub(crate) fn leader<T>(group: u64, replicas: &[T]) -> &T {
    &replicas[(group - 1) as usize % replicas.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_cover_all_groups() {
        let assignment = |groups, clients: u32| -> Vec<Vec<u64>> {
            let of_client = |id| {
                Sharding::new(groups)
                    .groups_of_client(id, clients)
                    .collect()
            };
            (1..=clients.into()).map(of_client).collect()
        };
        assert_eq!(assignment(5, 2), [vec![1, 3, 5], vec![2, 4]]);
        assert_eq!(assignment(2, 3), [[1], [2], [1]]);
    }
}
