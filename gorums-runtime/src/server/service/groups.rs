//! Several replicas of one service, each of which belongs to a group of its own.

use std::collections::HashMap;
use std::sync::Arc;

use tonic::Status;

use crate::server::handler::Context;
use crate::util::{RwLock, debug_fields};

/// The replicas of several groups of one service, such as the shards of a store, in one process. They share its server and its
/// connections.
///
/// A call names its group by [`CallOptions::group`](crate::CallOptions::group). Without a name, it fails with `InvalidArgument`,
/// and with that of a group that is not here, with `NotFound`.
///
/// A cheap handle: clones have the same replicas. Groups come and go while the server runs. Handlers of one client begin one by one
/// whatever their group is, so one that waits should call [`release`](Context::release).
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
/// use gorums_runtime::server::Groups;
/// use gorums_runtime::{CallOptions, System};
/// use register::register_gorums::{RegisterConfiguration, RegisterReplica, RegisterReplicaServer};
///
/// # fn example<R: RegisterReplica>(system: System, replica: fn() -> R) -> Result<(), Box<dyn std::error::Error>> {
/// let shards = Groups::new();
/// shards.insert(1, replica());
/// shards.insert(2, replica());
/// let running = system.serve(RegisterReplicaServer::groups(&shards))?;
///
/// let register = RegisterConfiguration::new(system.membership());
/// let second = register.with_options(CallOptions::new().group(2));
/// # Ok(())
/// # }
/// ```
pub struct Groups<T>(Arc<RwLock<HashMap<u64, Arc<T>>>>);

impl<T> Groups<T> {
    /// No groups yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a group, whose calls `replica` handles. Returns the replica that did so before, if any.
    pub fn insert(&self, group: u64, replica: impl Into<Arc<T>>) -> Option<Arc<T>> {
        let mut replicas = self.0.write();
        replicas.insert(group, replica.into())
    }

    /// Removes a group, and returns its replica. Handlers that are running go on.
    pub fn remove(&self, group: u64) -> Option<Arc<T>> {
        let mut replicas = self.0.write();
        replicas.remove(&group)
    }

    /// The replica of a group.
    pub fn get(&self, group: u64) -> Option<Arc<T>> {
        let replicas = self.0.read();
        replicas.get(&group).cloned()
    }

    /// The replica of the group that a call names.
    fn called(&self, context: &Context) -> Result<Arc<T>, Status> {
        let named = context.group().and_then(|group| group.parse().ok());
        let group = named.ok_or_else(|| {
            Status::invalid_argument("the call names no group; set one by CallOptions::group")
        })?;
        let replica = self.get(group);
        replica.ok_or_else(|| Status::not_found(format!("there is no group {group} here")))
    }
}

impl<T> Default for Groups<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> Clone for Groups<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

debug_fields!([T] Groups<T>, |it| (it.0.read().keys()));

/// Who handles the calls of a service: one replica, or that of the group that a call names.
pub(super) enum Replicas<T> {
    One(Arc<T>),
    Groups(Groups<T>),
}

impl<T> Replicas<T> {
    /// The replica that handles a call.
    #[inline]
    pub(super) fn of(self, context: &Context) -> Result<Arc<T>, Status> {
        match self {
            Self::One(replica) => Ok(replica),
            Self::Groups(groups) => groups.called(context),
        }
    }
}

impl<T> Clone for Replicas<T> {
    #[inline]
    fn clone(&self) -> Self {
        match self {
            Self::One(replica) => Self::One(Arc::clone(replica)),
            Self::Groups(groups) => Self::Groups(groups.clone()),
        }
    }
}
