//! In-memory clusters.

use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;

use super::link::Link;
use super::network::{Network, address, manager_of};
use crate::client::manager::ManagerBuilder;
use crate::rpc::NodeId;
use crate::server::Server;
use crate::server::service::Servable;
use crate::system::{RunningSystem, System, SystemBuilder, SystemError};
use crate::util::Mutex;

/// Starts an in-memory cluster of `n` systems with the ids 1 to `n`. `replica` creates the services
/// of each system.
///
/// A test can [cut](Systems::cut) and [delay](Systems::slow) links, and [kill](Systems::kill) and
/// [restart](Systems::start) systems. With tokio's clock paused, delays and timeouts take no real
/// time.
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// use gorums_runtime::{NodeId, testing};
/// use register::register_gorums::{RegisterConfiguration, RegisterReplica, RegisterReplicaServer};
///
/// # async fn example<R: RegisterReplica>(replica: fn() -> R) -> Result<(), Box<dyn std::error::Error>> {
/// let systems = testing::systems(3, move |_| RegisterReplicaServer::new(replica())).await?;
/// let [one, two, three] = [1, 2, 3].map(NodeId::new);
/// systems.connected().await;
///
/// systems.cut_off(one); // in both directions
/// systems.system(two).connectivity().wait_until(|connected| !connected.contains(&one)).await?;
/// systems.heal();
/// systems.kill(three);
/// systems.start(three).await?;
/// systems.connected().await;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// If `n` is 0.
///
/// # Panics
///
/// Outside a tokio runtime.
pub async fn systems<S: Servable<Server>>(
    n: u32,
    replica: impl Fn(&System) -> S + Send + Sync + 'static,
) -> Result<Systems, SystemError> {
    systems_with(n, |_, builder| builder, replica).await
}

/// Like [`systems`], but lets `configure` set options on the builder of each system.
///
/// # Errors
///
/// If `n` is 0, or an option is not valid.
///
/// # Panics
///
/// Outside a tokio runtime.
pub async fn systems_with<S: Servable<Server>>(
    n: u32,
    configure: impl Fn(NodeId, SystemBuilder) -> SystemBuilder + Send + Sync + 'static,
    replica: impl Fn(&System) -> S + Send + Sync + 'static,
) -> Result<Systems, SystemError> {
    systems_on(n, |_| None, configure, replica).await
}

/// Like [`systems_with`], but spawns each system's tasks on the runtime that `runtime` returns at
/// each start. The handle is dropped when the system is killed or stopped. Used by `gorums-faults`.
#[doc(hidden)]
pub async fn systems_on<S: Servable<Server>>(
    n: u32,
    runtime: fn(NodeId) -> Option<Arc<Handle>>,
    configure: impl Fn(NodeId, SystemBuilder) -> SystemBuilder + Send + Sync + 'static,
    replica: impl Fn(&System) -> S + Send + Sync + 'static,
) -> Result<Systems, SystemError> {
    let systems = Systems {
        runtime,
        n,
        configure: Box::new(configure),
        replica: Box::new(move |system| replica(system).into_service()),
        network: Network::new(),
        hosts: Mutex::default(),
    };
    if n == 0 {
        return Err(SystemError::NotAMember {
            node_id: NodeId::new(1),
            members: Vec::new(),
        });
    }

    for id in systems.ids() {
        systems.start(id).await?;
    }
    Ok(systems)
}

type Configure = dyn Fn(NodeId, SystemBuilder) -> SystemBuilder + Send + Sync;

type Replica = dyn Fn(&System) -> Server + Send + Sync;

/// An in-memory cluster, started by [`systems`]. Dropping it kills all its systems.
pub struct Systems {
    n: u32,
    configure: Box<Configure>,
    replica: Box<Replica>,
    runtime: fn(NodeId) -> Option<Arc<Handle>>,
    network: Network,
    hosts: Mutex<BTreeMap<NodeId, Host>>,
}

struct Host {
    system: System,
    running: RunningSystem,
    _runtime: Option<Arc<Handle>>,
}

impl Systems {
    /// Returns the ids of all systems, running or not.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = NodeId> + use<> {
        (1..=self.n).map(NodeId::new)
    }

    /// Returns a running system.
    ///
    /// # Panics
    ///
    /// If the system does not exist or is not running.
    pub fn system(&self, id: NodeId) -> System {
        let hosts = self.hosts.lock();
        let Some(host) = hosts.get(&id) else {
            panic!("system {id} is not running");
        };
        host.system.clone()
    }

    /// Returns a builder for a client's manager, whose nodes are all the systems. `id` identifies
    /// the client in [`cut`](Self::cut) and [`slow`](Self::slow).
    ///
    /// ```
    /// # async fn example(systems: gorums_runtime::testing::Systems) -> Result<(), Box<dyn std::error::Error>> {
    /// use gorums_runtime::NodeId;
    ///
    /// let client = NodeId::new(101);
    /// let one = NodeId::new(1);
    /// let manager = systems.client(client).connect_lazy().await?;
    /// systems.cut(one, client); // its requests arrive; the replies do not
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Panics
    ///
    /// If `id` belongs to a system.
    pub fn client(&self, id: NodeId) -> ManagerBuilder {
        assert!(
            self.ids().all(|system| system != id),
            "{id} is the id of a system"
        );
        self.network.attach(id, manager_of(self.ids()))
    }

    /// Restarts a killed or stopped system with a new replica. Does nothing if the system is
    /// running.
    ///
    /// # Errors
    ///
    /// If an option is not valid.
    pub async fn start(&self, id: NodeId) -> Result<(), SystemError> {
        if self.hosts.lock().contains_key(&id) {
            return Ok(());
        }

        let runtime = (self.runtime)(id);
        let mut starting = pin!(async {
            let members = self.ids().map(|id| (id, address(id).to_string()));
            let builder =
                System::builder(id, members).manager(|manager| self.network.attach(id, manager));
            let system = (self.configure)(id, builder)
                .accept(self.network.listen(id))
                .await?;

            let running = system.serve((self.replica)(&system))?;
            Ok::<_, SystemError>(Host {
                system,
                running,
                _runtime: runtime.clone(),
            })
        });

        // Each poll enters the system's runtime, so that its tasks are spawned there.
        let host = poll_fn(|cx| {
            let _runtime = runtime.as_deref().map(Handle::enter);
            starting.as_mut().poll(cx)
        })
        .await?;

        self.hosts.lock().insert(id, host);
        Ok(())
    }

    /// Kills a system: its connections are reset, and new connections to it are refused. Running
    /// handlers and tasks that the replica spawned continue, but cannot send anything;
    /// `gorums_faults::Cluster` also ends those. Does nothing if the system is not running.
    pub fn kill(&self, id: NodeId) {
        if let Some(host) = self.hosts.lock().remove(&id) {
            self.network.disconnect(id);
            host.running.abort();
        }
    }

    /// Stops a system gracefully, as [`RunningSystem::stop`] does. Does nothing if the system is
    /// not running.
    ///
    /// # Errors
    ///
    /// If its server failed.
    pub async fn stop(&self, id: NodeId) -> Result<(), SystemError> {
        let host = self.hosts.lock().remove(&id);
        match host {
            Some(host) => host.running.stop().await,
            None => Ok(()),
        }
    }

    /// Cuts a link in one direction: data from `from` to `to` is held until [`heal`](Self::heal).
    /// Data in the other direction still arrives. Neither host can open a new connection to the
    /// other.
    pub fn cut(&self, from: NodeId, to: NodeId) {
        self.network.link(from, to).set_paused(true);
    }

    /// Cuts a system off from all others, in both directions.
    pub fn cut_off(&self, id: NodeId) {
        let others: Vec<NodeId> = self.ids().filter(|other| *other != id).collect();
        self.partition(&[id], &others);
    }

    /// Cuts all links between the systems of `some` and those of `others`, in both directions.
    pub fn partition(&self, some: &[NodeId], others: &[NodeId]) {
        for &one in some {
            for &other in others {
                self.cut(one, other);
                self.cut(other, one);
            }
        }
    }

    /// Sets the one-way delay from one host to another.
    pub fn slow(&self, from: NodeId, to: NodeId, delay: Duration) {
        self.network.link(from, to).set_delay(delay);
    }

    /// Returns the link between two hosts, with `from` as its near host, for example to limit its
    /// rate.
    pub fn link(&self, from: NodeId, to: NodeId) -> Link {
        self.network.link(from, to)
    }

    /// Removes all cuts and delays. Data that was held is delivered.
    pub fn heal(&self) {
        self.network.heal();
    }

    /// Waits until all running systems are connected to each other.
    pub async fn connected(&self) {
        let running: Vec<System> = {
            let hosts = self.hosts.lock();
            hosts.values().map(|host| host.system.clone()).collect()
        };
        let ids: Vec<NodeId> = running.iter().map(System::id).collect();

        for system in running {
            let connectivity = system.connectivity();
            // An error means that the system was killed in the meantime.
            let _ = connectivity
                .wait_until(|connected| ids.iter().all(|id| connected.contains(id)))
                .await;
        }
    }
}

impl Drop for Systems {
    fn drop(&mut self) {
        for id in self.ids() {
            self.kill(id);
        }
    }
}

impl fmt::Debug for Systems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = self.hosts.lock();
        f.debug_struct("Systems")
            .field("n", &self.n)
            .field("running", &hosts.keys().collect::<Vec<_>>())
            .finish_non_exhaustive()
    }
}
