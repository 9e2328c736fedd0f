//! A cluster member that both serves and calls its peers.

mod builder;
mod error;
mod running;
mod serving_client;
#[cfg(feature = "_tls-any")]
mod tls;

pub use builder::SystemBuilder;
pub use error::SystemError;
pub use running::RunningSystem;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::HeaderValue;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;

#[cfg(feature = "_tls-any")]
use self::tls::SystemTls;
use crate::client::configuration::{Configuration, ConfigurationError, Membership};
use crate::client::manager::{Addresses, Manager, ManagerError};
use crate::client::node::Node;
use crate::client::node_state::Connectivity;
use crate::client::node_stream::ReverseService;
#[cfg(feature = "_tls-any")]
use crate::net::tls::Credentials;
use crate::rpc::NodeId;
use crate::server::Server;
use crate::server::accept::Incoming;
use crate::server::error::ServerError;
use crate::server::peer::{Clients, Members};
use crate::server::service::{ReplicaServer, Servable};
use crate::status::{self, Problem, Problems, StatusService};
use crate::util::{Mutex, debug_fields};

/// One member of a cluster whose members call each other. It combines a [`Manager`] and a
/// [`Server`] with a shared member list.
///
/// Cloning is cheap, and clones refer to the same system.
///
/// * **Membership** changes only when you change it. [`configuration`](Self::configuration)
///   contains all members, including this process, whether or not they are connected. A majority is
///   therefore always a majority of all members. Calls to a member that is down fail with
///   `Unavailable`.
/// * **Connectivity** is separate. Members may start in any order; the system connects and
///   reconnects in the background. [`connectivity`](Self::connectivity) reports the state and its
///   changes. A member that stays unreachable or refuses messages causes a
///   [warning](crate::telemetry#events).
/// * **Host names**: when a member restarts and connects from a new address, the others resolve its
///   name each second for 40 s, because DNS can lag behind. They close their connections to the old
///   address as soon as DNS has changed. If the member moves without a restart, or its previous
///   process never connected to them, they first need to notice the vanished host.
/// * **Identity**: members send their ids in requests and responses. A handler gets the caller's id
///   from [`Context::peer`](crate::Context::peer). A server that responds with an unexpected id is
///   rejected. Ids are authenticated only with `SystemBuilder::tls`. If two processes claim one id,
///   the newer one wins, and the older one's stream is closed.
/// * **Clients** that accept calls can be called without listening on an address; see
///   [`clients`](Self::clients).
/// * **Calls to itself** bypass the network, with the same ordering, deadlines and limits as other
///   calls.
///
/// ```no_run
/// # mod storage { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/guide/example/generated/storage.rs")); }
/// # async fn example(replica: impl storage::storage_gorums::StorageReplica) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::System;
/// use storage::Key;
/// use storage::storage_gorums::{StorageConfiguration, StorageReplicaServer};
///
/// let members = [(1, "10.0.0.1:4000"), (2, "10.0.0.2:4000"), (3, "10.0.0.3:4000")];
/// let system = System::builder(1, members).bind().await?;
/// let storage = StorageConfiguration::new(system.configuration());
/// let running = system.serve(StorageReplicaServer::new(replica))?;
///
/// system.connectivity().wait_for(2).await?;
/// for node in storage.nodes() {
///     let key = Key { name: "greeting".into() };
///     println!("{}: {:?}", node.id(), node.get(key).await);
/// }
/// running.stop().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct System(Arc<SystemParts>);

struct SystemParts {
    id: NodeId,
    cluster: Option<String>,
    address: Option<SocketAddr>,
    manager: Manager,
    members: Members,
    clients: Clients,
    problems: Arc<Problems>,
    /// Serves the calls that members make to this process on the streams that it opens.
    reverse: ReverseService,
    #[cfg(feature = "_tls-any")]
    tls: Option<SystemTls>,
    /// Whether `gorums-members` has opened a member on this system.
    has_views: AtomicBool,
    /// `None` once the system serves.
    unserved: Mutex<Option<Unserved>>,
}

/// The connection sources, held until the system starts serving.
struct Unserved {
    incoming: Incoming,
    /// The process's connections to itself.
    pipes: mpsc::UnboundedReceiver<DuplexStream>,
}

impl System {
    /// Returns a builder for the member `id`. `members` lists the id and address (`host:port`) of
    /// every member, including this one.
    ///
    /// All members must use the same list. Ids start at 1.
    pub fn builder<I: Into<NodeId>, A: Into<String>>(
        id: impl Into<NodeId>,
        members: impl IntoIterator<Item = (I, A)>,
    ) -> SystemBuilder {
        let members = members
            .into_iter()
            .map(|(id, address)| (id.into(), address.into()));
        SystemBuilder::new(id.into(), members.collect())
    }

    /// Returns this process's id.
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    /// Returns the [cluster name](SystemBuilder::cluster), if the system has one.
    pub fn cluster(&self) -> Option<&str> {
        self.0.cluster.as_deref()
    }

    /// Names the `founders` in this member's calls, and refuses the members that name others.
    pub(crate) fn set_founders(&self, founders: HeaderValue) {
        self.0.members.set_founders(founders.clone());

        for node in self.configuration().nodes() {
            // All nodes share the options.
            node.manager_options()
                .founders
                .get_or_init(|| founders.clone());
            node.reopen_streams();
        }
    }

    /// Returns the address that this process listens on, or `None` if it uses a Unix socket or
    /// [`SystemBuilder::accept`].
    pub fn address(&self) -> Option<SocketAddr> {
        self.0.address
    }

    /// Returns the manager of the connections to the members. Its nodes are the members, so adding
    /// or removing a node changes them too. Only [`remove_member`](Self::remove_member) and
    /// [`set_members`](Self::set_members) also close the node streams that a member has opened.
    pub fn manager(&self) -> &Manager {
        &self.0.manager
    }

    /// Returns a snapshot of all members, connected or not, including this process.
    pub fn configuration(&self) -> Configuration {
        self.0.manager.configuration()
    }

    /// Returns a [`Membership`] that resolves to the current members at the time of each call.
    pub fn membership(&self) -> Membership {
        self.0.manager.membership()
    }

    /// Returns a snapshot of all members except this process. It is a [subset](Configuration), so
    /// its majorities are also majorities of all members.
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] if there are no others.
    pub fn others(&self) -> Result<Configuration, ConfigurationError> {
        self.configuration().without([self.id()])
    }

    /// Returns the members' [`Connectivity`]. This process counts as connected once it serves.
    pub fn connectivity(&self) -> Connectivity {
        self.0.manager.connectivity()
    }

    /// Returns a service that answers [`ClusterStatus::query`](crate::status::ClusterStatus::query)
    /// with this member's [snapshot](Manager::status). Add it with
    /// [`Router::add_replica`](crate::server::Router::add_replica).
    ///
    /// It shows the members' addresses and latest errors to every caller that the server's TLS and
    /// interceptors admit.
    pub fn status_service(&self) -> ReplicaServer<StatusService> {
        status::service(self.id(), self.manager().clone(), self.0.problems.clone())
    }

    /// Reports that this member cannot serve, for example because its disk has stalled, until the
    /// returned value is dropped.
    ///
    /// The [cluster's status](crate::status::ClusterStatus) shows the first 16 descriptions, and
    /// the metric `gorums.server.problems` counts all. Calls and the gRPC health service are not
    /// affected, and nothing is logged.
    pub fn report_problem(&self, description: &str) -> Problem {
        self.0.problems.add(description)
    }

    /// Returns the connected [`Clients`] that accept calls from this process.
    pub fn clients(&self) -> &Clients {
        &self.0.clients
    }

    /// Adds a member and connects to it in the background. Existing configurations do not change;
    /// call [`configuration`](Self::configuration) for a new one. The change is local to this
    /// process, so your protocol must make the members agree on it.
    ///
    /// # Errors
    ///
    /// See [`Manager::add_node`].
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn add_member(&self, id: impl Into<NodeId>, address: &str) -> Result<Node, ManagerError> {
        let node = self.0.manager.add_node(id.into(), address)?;
        self.0.members.close_stale_streams(node.id());
        Ok(node)
    }

    /// Changes a member's `address` (`host:port`). The member keeps its id and its streams to this
    /// process, and stays in existing configurations, so the server at the new address must have
    /// the member's state. The change is local to this process.
    ///
    /// # Errors
    ///
    /// See [`Manager::set_address`].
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

    /// Adds a member at `address` (`host:port`), or updates its address. This is idempotent, which
    /// suits protocols that replay membership changes from a log.
    ///
    /// # Errors
    ///
    /// See [`Manager::ensure_node`].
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
        self.0.members.close_stale_streams(node.id());
        Ok(node)
    }

    /// Removes a member and closes its node streams in both directions. It stays in existing
    /// configurations, where calls to it fail with `Unavailable`. Its id can be added again.
    ///
    /// Its running plain gRPC calls continue; see [`Context::peer`](crate::Context::peer).
    ///
    /// # Errors
    ///
    /// If there is no such member.
    pub fn remove_member(&self, id: impl Into<NodeId>) -> Result<(), ManagerError> {
        let id = id.into();
        self.0.manager.remove_node(id)?;
        self.0.members.close_stale_streams(id);
        Ok(())
    }

    /// Replaces the member list atomically, adding, updating and removing members as needed. Each
    /// member has an id and an address (`host:port`). This suits protocols that agree on complete
    /// member lists.
    ///
    /// This process remains a member only if it is listed. The change is local to this process.
    ///
    /// # Errors
    ///
    /// See [`Manager::set_nodes`]. On error, nothing changes.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn set_members<I: Into<NodeId>, A: AsRef<str>>(
        &self,
        members: impl IntoIterator<Item = (I, A)>,
    ) -> Result<(), ManagerError> {
        self.change_to(members, Addresses::Trusted)
    }

    /// Like [`set_members`](Self::set_members), for addresses that faulty members may have chosen.
    ///
    /// # Errors
    ///
    /// See [`Manager::set_untrusted_nodes`]. On error, nothing changes.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn set_untrusted_members<I: Into<NodeId>, A: AsRef<str>>(
        &self,
        members: impl IntoIterator<Item = (I, A)>,
    ) -> Result<(), ManagerError> {
        self.change_to(members, Addresses::Untrusted)
    }

    fn change_to<I: Into<NodeId>, A: AsRef<str>>(
        &self,
        members: impl IntoIterator<Item = (I, A)>,
        source: Addresses,
    ) -> Result<(), ManagerError> {
        let members = members
            .into_iter()
            .map(|(id, address)| (id.into(), address));
        let changes = self.0.manager.change_to(members, source)?;

        for id in changes.changed.iter().map(Node::id).chain(changes.removed) {
            self.0.members.close_stale_streams(id);
        }
        Ok(())
    }

    /// Replaces the certificate, private key and CAs of [`SystemBuilder::tls`] for new connections
    /// in both directions. Existing connections stay open, so no call is lost. Only those of
    /// [node keys](crate::CredentialsBuilder::node_keys) that are no longer listed are closed.
    ///
    /// A chain that the new or the previous CAs reject is used nevertheless, because the other
    /// members may trust other CAs. It causes the [warning](crate::telemetry#events)
    /// `own_certificate_untrusted`. `docs/identity.md` in the repository describes how to rotate
    /// the CA.
    ///
    /// # Errors
    ///
    /// If the certificate does not prove this process's id, the certificate or CA is missing, or
    /// the system does not use TLS. Without node keys, also if the certificate has expired or is
    /// not valid yet. On error, the credentials do not change.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn replace_credentials(&self, credentials: Credentials) -> Result<(), SystemError> {
        let tls = self.0.tls.as_ref().ok_or(SystemError::NoTls)?;
        tls.check(&credentials, self.manager(), self.id())?;
        tls.replace(credentials)?;
        Ok(())
    }

    /// Returns whether the system's TLS identifies processes by
    /// [node keys](crate::CredentialsBuilder::node_keys). Its clients then have ids too, so
    /// [`Context::claimed_id`](crate::Context::claimed_id) does not imply a future member.
    pub fn has_node_keys(&self) -> bool {
        #[cfg(feature = "_tls-any")]
        if let Some(tls) = &self.0.tls {
            return tls.credentials.current().keys().is_some();
        }
        false
    }

    pub(crate) fn has_tls(&self) -> bool {
        cfg_select! {
            feature = "_tls-any" => self.0.tls.is_some(),
            _ => false,
        }
    }

    /// Returns whether the caller claims no id, but has a certificate that would prove the `id` of
    /// a member at `address`.
    #[cfg(feature = "_tls-any")]
    pub(crate) fn could_prove(&self, context: &crate::Context, id: NodeId, address: &str) -> bool {
        let certificate = context.peer_certificates().and_then(<[_]>::first);
        let (Some(tls), Some(certificate)) = (&self.0.tls, certificate) else {
            return false;
        };

        let address = crate::rpc::NodeAddress::untrusted(id, address);
        !context.claims_id() && tls.proves(certificate, &address)
    }

    /// Serves `services` in the background, on the current tokio runtime: one
    /// [`ReplicaServer`](crate::server::ReplicaServer), a [`Router`](crate::server::Router) of
    /// several services, or a [`Server`] with options of its own.
    ///
    /// # Errors
    ///
    /// [`SystemError::ServesAlready`] if called more than once. Also fails if the server has other
    /// `Clients` than the [system's](Self::clients), has TLS of its own, or has a guard that names
    /// an unknown method. With `gorums-members`, fails if a replica is neither guarded nor
    /// [stateless](crate::server::ReplicaServer::stateless).
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn serve(&self, services: impl Servable<Server>) -> Result<RunningSystem, SystemError> {
        let server = services.into_service();
        self.check_server(&server)?;

        let unserved = self.0.unserved.lock().take();
        let Unserved { incoming, pipes } = unserved.ok_or(SystemError::ServesAlready)?;
        let SystemParts {
            manager,
            members,
            clients,
            reverse,
            ..
        } = &*self.0;

        let mut server = server.clients(clients.clone());
        server.pipes = Some(pipes);
        #[cfg(feature = "metrics")]
        server.router.shared().meter.watch(&self.0.problems);
        #[cfg(feature = "_tls-any")]
        if let Some(tls) = &self.0.tls {
            server.tls = Some(tls.credentials.clone());
        }

        // Join first, so that the handlers of reverse calls also see the membership.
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

    /// Makes [`serve`](Self::serve) fail unless each replica is guarded or stateless.
    pub(crate) fn require_guards(&self) {
        self.0.has_views.store(true, Ordering::Relaxed);
    }

    fn check_server(&self, server: &Server) -> Result<(), SystemError> {
        if server.router.has_other_clients_than(&self.0.clients) {
            return Err(SystemError::Unsupported {
                setting: "the Clients of its server",
                remedy: "call the clients through System::clients",
            });
        }
        #[cfg(feature = "_tls-any")]
        if server.tls.is_some() {
            return Err(SystemError::Unsupported {
                setting: "Server::tls, which does not check the ids of members",
                remedy: "pass the credentials to SystemBuilder::tls",
            });
        }

        let has_views = self.0.has_views.load(Ordering::Relaxed);
        let guarded = server.router.check_fence(has_views);
        guarded.map_err(ServerError::from)?;
        Ok(server.check_guards()?)
    }
}

debug_fields!(System, |system| {
    id: system.id(),
    address: system.address(),
    members: system.configuration(),
});
