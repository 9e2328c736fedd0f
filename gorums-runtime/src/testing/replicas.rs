//! In-memory replicas.

use std::fmt;

use super::link::Link;
use super::servers::Servers;
use crate::client::configuration::Configuration;
use crate::client::manager::{Manager, ManagerError};
use crate::rpc::NodeId;
use crate::server::Server;
use crate::server::service::{Router, Servable};

/// Starts `n` in-memory replicas with the ids 1 to `n`, each created by `replica`. The manager
/// connects to a replica on the first call. The replicas serve until the returned value is dropped.
/// For slow links or other options, use [`Servers`].
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # use gorums_runtime::CallOptions;
/// use gorums_runtime::{NodeId, testing};
/// use register::register_gorums::{RegisterConfiguration, RegisterReplica, RegisterReplicaServer};
///
/// # async fn example<Replica: RegisterReplica>(replica: fn() -> Replica) -> Result<(), Box<dyn std::error::Error>> {
/// let replicas = testing::replicas(3, |_| RegisterReplicaServer::new(replica())).await?;
/// let register = RegisterConfiguration::new(replicas.configuration());
/// replicas.stop(NodeId::new(3));
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// See [`ManagerBuilder::connect_lazy`](crate::ManagerBuilder::connect_lazy).
///
/// # Panics
///
/// Outside a tokio runtime.
pub async fn replicas<R: Servable<Router>>(
    n: u32,
    mut replica: impl FnMut(NodeId) -> R,
) -> Result<Replicas, ManagerError> {
    let ids = (1..=n).map(NodeId::new);
    let servers = Servers::start(ids.map(|id| (Server::new(replica(id)), Link::new())));
    let manager = servers.client().connect_lazy().await?;
    Ok(Replicas { manager, servers })
}

/// In-memory replicas, started by [`replicas`].
pub struct Replicas {
    manager: Manager,
    servers: Servers,
}

impl Replicas {
    /// Returns the manager of the replicas' nodes.
    pub fn manager(&self) -> &Manager {
        &self.manager
    }

    /// Returns the configuration of all replicas.
    pub fn configuration(&self) -> Configuration {
        self.manager.configuration()
    }

    /// Kills a replica: its connections are reset, and it refuses new ones. Running handlers may
    /// continue, but cannot send anything. Does nothing if there is no such replica.
    ///
    /// This corresponds to [`Systems::kill`](super::Systems::kill), whereas `Systems::stop` is
    /// graceful.
    pub fn stop(&self, id: NodeId) {
        self.servers.kill(id);
    }
}

impl Drop for Replicas {
    fn drop(&mut self) {
        self.servers.kill_all();
    }
}

impl fmt::Debug for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Replicas")
            .field(&self.manager.configuration())
            .finish()
    }
}
