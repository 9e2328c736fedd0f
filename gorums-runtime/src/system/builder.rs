//! The builder for a [`System`].

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use tokio::io::DuplexStream;
use tokio::sync::mpsc;

use super::error::SystemError;
#[cfg(feature = "_tls-any")]
use super::tls::SystemTls;
use super::{System, SystemParts, Unserved};
use crate::client::manager::{Manager, ManagerBuilder};
use crate::client::node_stream::ReverseService;
use crate::client::options::{ClientInterceptor, ClientInterceptors};
use crate::net::dial::Connector;
use crate::net::io::{BoxedConnection, Connection};
#[cfg(feature = "_tls-any")]
use crate::net::tls::{Credentials, IdentityRule, PeerCertificate};
use crate::rpc::NodeId;
use crate::server::Listener;
use crate::server::accept::Incoming;
use crate::server::peer::{Clients, Members};
use crate::util::{Mutex, debug_fields};

/// Buffer size of an in-process connection, in each direction.
const PIPE_CAPACITY_BYTES: usize = 256 * 1024;

/// A builder for a [`System`].
#[must_use = "a builder does nothing until it binds"]
pub struct SystemBuilder {
    id: NodeId,
    members: Vec<(NodeId, String)>,
    listen: Option<String>,
    cluster: Option<String>,
    manager: ManagerBuilder,
    /// The interceptors of the calls to clients.
    client_interceptors: ClientInterceptors,
    #[cfg(feature = "_tls-any")]
    credentials: Option<Credentials>,
    #[cfg(feature = "_tls-any")]
    proof: IdentityRule,
}

impl SystemBuilder {
    pub(super) fn new(id: NodeId, members: Vec<(NodeId, String)>) -> Self {
        Self {
            id,
            members,
            listen: None,
            cluster: None,
            manager: Manager::builder(),
            client_interceptors: ClientInterceptors::default(),
            #[cfg(feature = "_tls-any")]
            credentials: None,
            #[cfg(feature = "_tls-any")]
            proof: IdentityRule::default(),
        }
    }

    /// Listens on `address` (`host:port`, or on Unix `unix:PATH`) instead of this process's address
    /// in the member list. For example, use `0.0.0.0:4000` behind a load balancer. Port 0 selects a
    /// free port.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Sets the cluster name, 1 to 128 visible ASCII characters. All members and
    /// [clients](ManagerBuilder::cluster) need the same name, and having none counts as a name.
    ///
    /// Any other call runs no handler, and fails with a `FailedPrecondition` that shows both names.
    /// Clients in other languages send the name in the header `gorums-cluster`. Only health checks
    /// need none.
    pub fn cluster(mut self, name: impl Into<String>) -> Self {
        self.cluster = Some(name.into());
        self
    }

    /// Enables mutual TLS on all connections. Each member needs a certificate that is signed by a
    /// CA in `credentials` and proves its id:
    ///
    /// * A certificate with the URI `gorums://node/<id>` as a subject alternative name proves only
    ///   that id.
    /// * Any other certificate proves a member's id if its DNS names or IP addresses include the
    ///   host of that member's address. Wildcards do not count. Members that share a host can
    ///   impersonate each other.
    /// * [`identify_by`](Self::identify_by) sets another rule.
    ///
    /// A client that claims a member's id without proof is rejected with `PermissionDenied`. The
    /// error and the [`telemetry`](crate::telemetry) event show both the claimed and the proven
    /// identity. Calls to a server that cannot prove its id fail with `Unavailable`. Clients
    /// without an id also need a certificate from one of the CAs, with any name.
    ///
    /// This overrides the TLS settings of [`manager`](Self::manager) and of the system's
    /// [`Server`](crate::Server). Use [`System::replace_credentials`] to rotate certificates.
    /// Requires the `tls-ring` or `tls-aws-lc` feature.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn tls(mut self, credentials: Credentials) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Sets the function that maps a certificate to a node id, replacing the rules of
    /// [`tls`](Self::tls). It returns `None` if the certificate proves no id.
    ///
    /// The certificate chain has already been verified. `rule` runs for each connection, and may
    /// run for each call. A panic counts as `None`.
    ///
    /// ```
    /// # fn example(builder: gorums_runtime::SystemBuilder) -> gorums_runtime::SystemBuilder {
    /// use gorums_runtime::NodeId;
    ///
    /// // SPIFFE ids such as spiffe://example.com/storage/3.
    /// builder.identify_by(|certificate| {
    ///     let mut uris = certificate.uris().iter();
    ///     let id = uris.find_map(|uri| uri.strip_prefix("spiffe://example.com/storage/"))?;
    ///     id.parse().ok().map(NodeId::new)
    /// })
    /// # }
    /// ```
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn identify_by(
        mut self,
        rule: impl Fn(&PeerCertificate) -> Option<NodeId> + Send + Sync + 'static,
    ) -> Self {
        self.proof = IdentityRule::Rule(Arc::new(rule));
        self
    }

    /// Configures calls and connections to the members; see [`ManagerBuilder`].
    ///
    /// Add no nodes or services here, because the system has its own. A connector, TLS and pings do
    /// not apply to the process's calls to itself.
    ///
    /// The options for calls also apply to the calls to the system's [`Clients`]. Metadata and
    /// interceptors do not, because they may carry the members' token.
    ///
    /// ```
    /// # fn example(builder: gorums_runtime::SystemBuilder) -> gorums_runtime::SystemBuilder {
    /// use gorums_runtime::Transport;
    ///
    /// builder.manager(|manager| manager.transport(Transport::Grpc))
    /// # }
    /// ```
    pub fn manager(mut self, configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> Self {
        self.manager = configure(self.manager);
        self
    }

    /// Adds an interceptor for the calls to the system's [`Clients`]. It runs inside the ones that
    /// were added before.
    pub fn intercept_calls_to_clients(mut self, interceptor: impl ClientInterceptor) -> Self {
        self.client_interceptors.push(interceptor);
        self
    }

    /// Binds the listener and starts connecting to all members in the background. Members may be
    /// down. Incoming calls wait until the system [serves](System::serve).
    ///
    /// # Errors
    ///
    /// If the process is not among the members, an address is not valid or given twice, the process
    /// cannot listen on its address, or its own certificate does not prove its id. Also if the
    /// [`manager`](Self::manager) has nodes or services, or `identify_by` is set without `tls`.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub async fn bind(self) -> Result<System, SystemError> {
        let own = self.members.iter().find(|(id, _)| *id == self.id);
        let own_address = own.map(|(_, address)| address);
        let Some(address) = self.listen.as_ref().or(own_address).cloned() else {
            return Err(self.not_a_member());
        };

        let listener = Listener::bind(address).await?;
        self.build(listener.socket_address(), listener.into_incoming())
            .await
    }

    /// Like [`bind`](Self::bind), but accepts connections from `incoming` instead of a socket.
    /// Together with a [connector](ManagerBuilder::connector) for outgoing connections, this runs a
    /// system on any network, such as a simulated one.
    ///
    /// # Errors
    ///
    /// See [`bind`](Self::bind).
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub async fn accept<C: Connection>(
        self,
        incoming: impl Stream<Item = io::Result<C>> + Send + 'static,
    ) -> Result<System, SystemError> {
        let incoming = incoming
            .map(|accepted| accepted.map(|connection| Box::pin(connection) as BoxedConnection));
        self.build(None, Incoming::Connections(incoming.boxed()))
            .await
    }

    async fn build(
        self,
        address: Option<SocketAddr>,
        incoming: Incoming,
    ) -> Result<System, SystemError> {
        if !self.members.iter().any(|(id, _)| *id == self.id) {
            return Err(self.not_a_member());
        }

        self.check_settings()?;

        let (pipes, loopback) = loopback();
        let ids = self.members.iter().map(|(id, _)| *id);
        let reverse = ReverseService::default();
        let client_options = self
            .manager
            .clone()
            .with_interceptors(self.client_interceptors);
        let clients = Clients::of_system(ids.clone(), client_options);

        let mut options = self.manager.member(self.id, loopback);
        if let Some(name) = self.cluster {
            options = options.cluster(name);
        }
        let local_identity = options.local_identity().clone();
        if let Some(name) = local_identity.invalid_cluster() {
            return Err(SystemError::InvalidCluster { name });
        }

        #[cfg(feature = "_tls-any")]
        let tls = match self.credentials {
            Some(credentials) => Some(SystemTls::new(credentials, self.proof)?),
            None => None,
        };
        #[cfg(feature = "_tls-any")]
        if let Some(tls) = &tls {
            options = options.members_tls(tls.dialled());
        }

        let manager = options
            .nodes(self.members)
            .reverse_service(reverse.clone())
            .connect_lazy()
            .await?;
        #[cfg(feature = "_tls-any")]
        if let Some(tls) = &tls {
            tls.check(&tls.credentials.current(), &manager, self.id)?;
        }

        let cluster = local_identity.cluster.clone();
        let members = Members::of_system(
            local_identity,
            manager.membership(),
            #[cfg(feature = "_tls-any")]
            tls.as_ref().map(|tls| tls.proof.clone()),
        );
        Ok(System(Arc::new(SystemParts {
            id: self.id,
            cluster,
            address,
            manager,
            members,
            clients,
            reverse,
            problems: Arc::default(),
            has_views: false.into(),
            #[cfg(feature = "_tls-any")]
            tls,
            unserved: Mutex::new(Some(Unserved { incoming, pipes })),
        })))
    }

    fn check_settings(&self) -> Result<(), SystemError> {
        let unsupported = |setting, remedy| Err(SystemError::Unsupported { setting, remedy });

        if self.manager.has_nodes() {
            return unsupported(
                "the nodes in SystemBuilder::manager",
                "list them among the members, or call them with a manager of their own",
            );
        }
        if self.manager.has_services() {
            return unsupported(
                "the services in SystemBuilder::manager",
                "pass them to System::serve",
            );
        }
        #[cfg(feature = "_tls-any")]
        if self.credentials.is_none() && matches!(self.proof, IdentityRule::Rule(_)) {
            return unsupported(
                "identify_by without TLS, because any process could pose as a member",
                "pass credentials to SystemBuilder::tls",
            );
        }
        Ok(())
    }

    fn not_a_member(&self) -> SystemError {
        SystemError::NotAMember {
            node_id: self.id,
            members: self.members.iter().map(|(id, _)| *id).collect(),
        }
    }
}

/// Creates the listener and the connector for a system's in-process connections to itself.
fn loopback() -> (mpsc::UnboundedReceiver<DuplexStream>, Connector) {
    // Bounded in practice by the few connections that one node opens.
    let (accept, accepted) = mpsc::unbounded_channel();
    let connector = Connector::new(move |_| {
        let (client, server) = tokio::io::duplex(PIPE_CAPACITY_BYTES);
        let connected = match accept.send(server) {
            Ok(()) => Ok(client),
            Err(_) => Err(io::Error::new(
                io::ErrorKind::ConnectionRefused,
                "the system has been stopped",
            )),
        };
        std::future::ready(connected)
    });
    (accepted, connector)
}

debug_fields!(SystemBuilder, |builder| {
    id: builder.id,
    members: builder.members,
    listen: builder.listen,
    cluster: builder.cluster,
});
