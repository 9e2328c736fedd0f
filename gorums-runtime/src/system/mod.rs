//! Systems of peers: processes that serve and call each other.

mod builder;
mod error;
mod serving_client;
#[cfg(feature = "_tls-any")]
mod tls;

pub use builder::SystemBuilder;
pub use error::SystemError;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::StreamExt;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

#[cfg(feature = "_tls-any")]
use self::tls::SystemTls;
use crate::client::configuration::{Configuration, ConfigurationError, Membership};
use crate::client::manager::{Manager, ManagerError};
use crate::client::node::Node;
use crate::client::node_state::{Connectivity, ConnectivityEvent, ConnectivityEvents};
use crate::client::stream::ReverseService;
#[cfg(feature = "_tls-any")]
use crate::net::tls::Credentials;
use crate::observe::telemetry;
use crate::rpc::NodeId;
use crate::server::accept::Incoming;
use crate::server::peer::{Clients, Members};
use crate::server::service::Servable;
use crate::server::{Server, ServerError, ended};
use crate::util::{AbortOnDrop, Mutex};

/// One process of a system of peers, which serve each other and call each other: a [`Manager`] and a [`Server`] that
/// know who is a member.
///
/// A cheap handle: clones are the same system.
///
/// * **Membership** is fixed until it is changed. [`configuration`](Self::configuration) has all members, this process
///   included, whether they are connected or not: a majority is a majority of the members. A member that is down fails
///   with `Unavailable` in each call.
/// * **Connectivity** is separate. All members are connected in the background, in whatever order they start, and
///   connected again after a failure; [`connectivity`](Self::connectivity) reports the state and its changes.
/// * **Identity**: members introduce themselves when they call and when they are called. A handler gets the id of a
///   calling member from [`Context::peer`](crate::Context::peer). A member that answers with another id than expected is
///   refused. Without TLS a claimed id is believed; with `SystemBuilder::tls` it is proved by a certificate. If two
///   processes claim one id, the newer one is believed, and the older one's stream ends.
/// * **Clients** that accept calls can be called, too, without an address of their own: [`clients`](Self::clients).
/// * **Calls to itself** do not use the network. They keep all rules of other calls: order, deadlines, bounds.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::System;
/// use register::ReadRequest;
/// use register::register_gorums::{RegisterConfiguration, RegisterReplicaServer};
///
/// let members = [(1, "10.0.0.1:4000"), (2, "10.0.0.2:4000"), (3, "10.0.0.3:4000")];
/// let system = System::builder(1, members).bind().await?;
/// let register = RegisterConfiguration::new(system.configuration());
/// let running = system.serve(RegisterReplicaServer::new(replica))?;
///
/// system.connectivity().wait_for(2).await?;
/// for node in register.nodes() {
///     println!("{}: {:?}", node.id(), node.read_no_qc(ReadRequest {}).await);
/// }
/// running.stop().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct System(Arc<SystemParts>);

struct SystemParts {
    id: NodeId,
    address: Option<SocketAddr>,
    manager: Manager,
    members: Members,
    clients: Clients,
    /// Serves the calls that members make to this process on the streams that it opens.
    reverse: ReverseService,
    #[cfg(feature = "_tls-any")]
    tls: Option<SystemTls>,
    /// `None` once the system serves.
    unserved: Mutex<Option<Unserved>>,
}

/// What waits to be served.
struct Unserved {
    incoming: Incoming,
    /// The process's connections to itself.
    pipes: mpsc::UnboundedReceiver<DuplexStream>,
}

impl System {
    /// Sets up the process with the id `id` in a system of `members`, each with its id and address (`host:port`). The
    /// process itself is one of them.
    ///
    /// All members have to be given the same ids and addresses. Ids are from 1 on.
    pub fn builder<I: Into<NodeId>, A: Into<String>>(
        id: impl Into<NodeId>,
        members: impl IntoIterator<Item = (I, A)>,
    ) -> SystemBuilder {
        let members = members.into_iter();
        let members = members.map(|(id, address)| (id.into(), address.into()));
        SystemBuilder::new(id.into(), members.collect())
    }

    /// This process's id.
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    /// The address that this process listens on. `None` if that is a Unix socket, or if it was given its connections by
    /// [`SystemBuilder::accept`].
    pub fn address(&self) -> Option<SocketAddr> {
        self.0.address
    }

    /// The connections to the members.
    pub fn manager(&self) -> &Manager {
        &self.0.manager
    }

    /// The configuration of all members that there are now, this process included, connected or not.
    pub fn configuration(&self) -> Configuration {
        self.0.manager.configuration()
    }

    /// All members that there are at the time of each call, for services that follow those that are added and removed;
    /// see [`Membership`].
    pub fn membership(&self) -> Membership {
        self.0.manager.membership()
    }

    /// The configuration of all members but this process.
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] if there are no others.
    pub fn others(&self) -> Result<Configuration, ConfigurationError> {
        self.configuration().without([self.id()])
    }

    /// Which members are connected now, this process included once it serves; see [`Connectivity`].
    pub fn connectivity(&self) -> Connectivity {
        self.0.manager.connectivity()
    }

    /// The clients that accept calls from this process and are connected now; see [`Clients`].
    pub fn clients(&self) -> &Clients {
        &self.0.clients
    }

    /// Adds a member. It is connected in the background. Configurations that exist do not change:
    /// [`configuration`](Self::configuration) has the member from now on. Only this process learns of it; how all
    /// members come to agree on a new set is up to the protocol that they run.
    ///
    /// # Errors
    ///
    /// Those of [`Manager::add_node`].
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn add_member(&self, id: impl Into<NodeId>, address: &str) -> Result<Node, ManagerError> {
        let node = self.0.manager.add_node(id.into(), address)?;
        self.0.members.review(node.id());
        Ok(node)
    }

    /// Moves a member to another `address` (`host:port`), where it is connected from now on. Its id and its streams to this
    /// process stay, and so do the configurations that have it. Only this process learns of it.
    ///
    /// # Errors
    ///
    /// Those of [`Manager::set_address`].
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn replace_address(
        &self,
        id: impl Into<NodeId>,
        address: &str,
    ) -> Result<(), ManagerError> {
        self.0.manager.set_address(id.into(), address)
    }

    /// Makes a member be at this `address` (`host:port`): it is added, moved, or left as it is. For protocols whose log says
    /// where members are, and may say it again.
    ///
    /// # Errors
    ///
    /// Those of [`Manager::ensure_node`].
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn ensure_member(
        &self,
        id: impl Into<NodeId>,
        address: &str,
    ) -> Result<Node, ManagerError> {
        let node = self.0.manager.ensure_node(id.into(), address)?;
        self.0.members.review(node.id());
        Ok(node)
    }

    /// Removes a member. Its streams are closed in both directions, and calls on it fail with `Unavailable`.
    /// Configurations that have the member keep it, as one that fails. Its id can be added again.
    ///
    /// # Errors
    ///
    /// If there is no such member.
    pub fn remove_member(&self, id: impl Into<NodeId>) -> Result<(), ManagerError> {
        let id = id.into();
        self.0.manager.remove_node(id)?;
        self.0.members.review(id);
        Ok(())
    }

    /// Makes these the members, each with its id and address (`host:port`), in one step: adds, moves and removes what is
    /// needed. For protocols that agree on whole sets of members, and call this with each of them.
    ///
    /// This process is a member of the new set only if it is given. Only this process learns of the change.
    ///
    /// # Errors
    ///
    /// Those of [`Manager::set_nodes`]. Nothing changes then.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn set_members<I: Into<NodeId>, A: AsRef<str>>(
        &self,
        members: impl IntoIterator<Item = (I, A)>,
    ) -> Result<(), ManagerError> {
        let members = members.into_iter();
        let members: Vec<_> = members.map(|(id, address)| (id.into(), address)).collect();
        let changes = self.0.manager.change_to(members)?;
        let changed = changes.changed.iter().map(Node::id);
        let changed = changed.chain(changes.removed);
        changed.for_each(|id| self.0.members.review(id));
        Ok(())
    }

    /// Replaces the certificate, the private key and the authorities that were given to [`SystemBuilder::tls`], for all
    /// connections that are made from now on, in both directions. Connections that exist go on, so no call is lost.
    ///
    /// To change the authority, first give all members credentials that trust both, then certificates of the new one,
    /// then credentials that trust the new one alone.
    ///
    /// # Errors
    ///
    /// If the certificate has expired, is not valid yet or does not prove this process's id, there is no certificate or no
    /// authority, or the system does not use TLS. The credentials stay as they are then.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn replace_credentials(&self, credentials: Credentials) -> Result<(), SystemError> {
        let tls = self.0.tls.as_ref().ok_or(SystemError::NoTls)?;
        tls.check(&credentials, self.manager(), self.id())?;
        tls.replace(credentials)?;
        Ok(())
    }

    /// Serves `services` in the background, on the current tokio runtime: one
    /// [`ReplicaServer`](crate::server::ReplicaServer), a [`Router`](crate::server::Router) of several services, or a
    /// [`Server`] with options of its own.
    ///
    /// # Errors
    ///
    /// [`SystemError::ServesAlready`] at the second call.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn serve(&self, services: impl Servable<Server>) -> Result<RunningSystem, SystemError> {
        let unserved = self.0.unserved.lock().take();
        let Unserved { incoming, pipes } = unserved.ok_or(SystemError::ServesAlready)?;
        let SystemParts {
            manager,
            members,
            clients,
            reverse,
            ..
        } = &*self.0;
        let mut server = services.into_service().clients(clients.clone());
        server.pipes = Some(pipes);
        #[cfg(feature = "_tls-any")]
        if let Some(tls) = &self.0.tls {
            server.tls = Some(tls.credentials.clone());
        }
        // Members also call on the streams that this process opens, and their handlers know the members, too.
        server.router = server.router.join(members.clone());
        reverse.begin(server.router.reverse_server());
        Ok(RunningSystem::start(
            self.id(),
            manager.clone(),
            reverse.clone(),
            server,
            incoming,
        ))
    }
}

impl fmt::Debug for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("System")
            .field("id", &self.id())
            .field("address", &self.address())
            .field("members", &self.configuration())
            .finish_non_exhaustive()
    }
}

/// A [`System`] that serves in the background. [`System::serve`] starts it.
///
/// Dropping it stops the system like [`stop`](Self::stop), but does not wait.
#[derive(Debug)]
#[must_use = "dropping a running system stops it"]
pub struct RunningSystem {
    manager: Manager,
    reverse: ReverseService,
    task: JoinHandle<Result<(), ServerError>>,
    stop: DropGuard,
}

/// Reports the peers that connect, and those that are lost.
async fn tell(own: NodeId, mut peers: ConnectivityEvents) {
    while let Some(event) = peers.next().await {
        match event {
            ConnectivityEvent::Connected { node_id, address } if node_id != own => {
                telemetry::peer_connected(node_id, &address);
            }
            ConnectivityEvent::Disconnected {
                node_id,
                address,
                reason,
            } if node_id != own => telemetry::peer_lost(node_id, &address, &reason),
            _ => {}
        }
    }
}

impl RunningSystem {
    fn start(
        own: NodeId,
        manager: Manager,
        reverse: ReverseService,
        server: Server,
        incoming: Incoming,
    ) -> Self {
        let stop = CancellationToken::new();
        let telling = tokio::spawn(tell(own, manager.connectivity().events()));
        let telling = AbortOnDrop(telling.abort_handle());
        let (stopped, closing, calls) = (stop.clone(), manager.clone(), reverse.clone());
        let serving = async move {
            let grace = server.grace;
            let served = async {
                let served = server.run_accepting(incoming, stopped.cancelled()).await;
                // It may have ended by itself.
                stopped.cancel();
                served
            };
            let answered = async {
                stopped.cancelled().await;
                let stopped_at = Instant::now();
                drop(telling);
                // What has not ended by then is cut off, as it is at the server.
                if let Some(server) = calls.end() {
                    let _ = tokio::time::timeout(grace, server.ended()).await;
                }
                stopped_at
            };
            let (served, stopped_at) = futures::join!(served, answered);
            // Handlers may call their peers until they have ended.
            let remaining = grace.saturating_sub(stopped_at.elapsed());
            if let Err(error) = closing.shutdown(remaining).await {
                telemetry::shutdown_incomplete(&error.to_string());
            }
            served
        };
        Self {
            manager,
            reverse,
            task: tokio::spawn(serving),
            stop: stop.drop_guard(),
        }
    }

    /// Ends the system at once, as if its process had been killed.
    pub(crate) fn abort(&self) {
        self.task.abort();
        self.manager.close();
        self.reverse.end();
    }

    /// Stops the system. It accepts no more calls. Handlers that are running may still call their peers, for at most
    /// the server's [`grace`](Server::grace). The rest of that time goes to [`Manager::shutdown`], so that stragglers and
    /// one-way messages reach the other members; the event `shutdown_incomplete` reports any that may not have. Then all
    /// connections are closed, in both directions.
    ///
    /// # Errors
    ///
    /// If the server failed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the system still stops.
    pub async fn stop(self) -> Result<(), SystemError> {
        drop(self.stop);
        Ok(ended(self.task).await?)
    }
}
