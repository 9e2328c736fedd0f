//! Routes calls to one of several replicas of a service, by group id.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::Notify;
use tonic::Status;

use crate::server::handler::Context;
use crate::util::{RwLock, debug_fields};

/// Several replicas of one service in one process, keyed by group id, such as the shards of a
/// store. They share the server and its connections.
///
/// A call selects its group with [`CallOptions::group`](crate::CallOptions::group). Other gRPC
/// clients set the metadata `gorums-group` to the id. The call fails with `InvalidArgument` if it
/// selects no group, and with `NotFound` if the server does not have the group.
///
/// Cloning is cheap, and clones share the replicas. Groups can be added and removed while the
/// server runs. A client's requests are handled in order across all groups, so a handler that waits
/// should call [`release`](Context::release).
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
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
/// let second = register.with_options(CallOptions::inherit().group(2));
/// # Ok(())
/// # }
/// ```
pub struct Groups<T>(Arc<Inner<T>>);

struct Inner<T> {
    replicas: RwLock<HashMap<u64, Arc<T>>>,
    /// Notified after a replica is removed or replaced.
    on_removal: Notify,
}

impl<T> Groups<T> {
    /// Creates an empty set of groups.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the replica of `group`, and returns the previous one, if any.
    pub fn insert(&self, group: u64, replica: impl Into<Arc<T>>) -> Option<Arc<T>> {
        let previous = self.0.replicas.write().insert(group, replica.into());
        previous.inspect(|_| self.0.on_removal.notify_waiters())
    }

    /// Removes a group and returns its replica. Running handlers are not affected.
    pub fn remove(&self, group: u64) -> Option<Arc<T>> {
        let removed = self.0.replicas.write().remove(&group);
        removed.inspect(|_| self.0.on_removal.notify_waiters())
    }

    /// Returns the replica of `group`.
    pub fn get(&self, group: u64) -> Option<Arc<T>> {
        let replicas = self.0.replicas.read();
        replicas.get(&group).cloned()
    }

    /// Returns the replica of the group that the call selects.
    #[doc(hidden)]
    pub fn called(&self, context: &Context) -> Result<Arc<T>, Status> {
        let named = context.group().and_then(|group| group.parse().ok());
        let group = named.ok_or_else(|| {
            Status::invalid_argument(
                "the call has no group; set one with CallOptions::group, or with the metadata gorums-group in other gRPC clients",
            )
        })?;

        let replica = self.get(group);
        replica.ok_or_else(|| Status::not_found(format!("there is no group {group} here")))
    }

    /// Waits until the call's group no longer has `replica`. For `gorums-openraft`, which ends the
    /// calls of a removed member.
    #[doc(hidden)]
    pub async fn removed(&self, context: &Context, replica: &Arc<T>) {
        loop {
            let removal = self.0.on_removal.notified();
            let current = self.called(context);
            if !current.is_ok_and(|current| Arc::ptr_eq(&current, replica)) {
                return;
            }
            removal.await;
        }
    }
}

impl<T> Default for Groups<T> {
    fn default() -> Self {
        Self(Arc::new(Inner {
            replicas: RwLock::default(),
            on_removal: Notify::new(),
        }))
    }
}

impl<T> Clone for Groups<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

debug_fields!([T] Groups<T>, |groups| (groups.0.replicas.read().keys()));

/// The target of a service's calls: a single replica, or one per group.
pub(super) enum Replicas<T> {
    One(Arc<T>),
    Groups(Groups<T>),
}

impl<T> Replicas<T> {
    /// Returns the replica that handles the call.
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
