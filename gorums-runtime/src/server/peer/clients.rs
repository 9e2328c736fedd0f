//! The connected clients that a server can call.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use crate::client::configuration::{Configuration, Membership};
use crate::client::manager::{Manager, ManagerBuilder};
use crate::client::node::{Node, Shared};
use crate::client::node_state::{Connections, Connectivity, DISCONNECTED};
use crate::client::node_stream::{CallIds, ReverseStream};
use crate::net::channel::Endpoint;
use crate::net::dial::{ConnectionOptions, Connector};
use crate::observe::telemetry;
use crate::rpc::{Address, NodeAddress, NodeId, Transport};
use crate::util::{ExitWait, Mutex, RuntimeWatch, Tasks, WarningLimit};
use crate::wire::StreamMessage;

/// The connected clients that a server can call, as nodes.
///
/// A client accepts calls if its manager [serves](ManagerBuilder::serve) a service. The calls use
/// the node stream that the client opened, so the client does not need to listen and may be behind
/// a firewall. For example, a multicast to all clients notifies subscribers:
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::Server;
/// use gorums_runtime::server::Clients;
/// use register::register_gorums::{RegisterConfiguration, RegisterReplicaServer};
///
/// let clients = Clients::new();
/// let server = Server::new(RegisterReplicaServer::new(replica)).clients(clients.clone());
/// let running = server.bind("127.0.0.1:4000").await?.start();
///
/// // Each call goes to the clients that are connected at that time.
/// let subscribers = RegisterConfiguration::new(clients.membership());
/// # Ok(())
/// # }
/// ```
///
/// Every client that offers to accept calls joins the set, unless an interceptor refuses it in
/// [`admit_client`](crate::interceptors::ServerInterceptor::admit_client).
///
/// A client with two connections counts twice, and its calls end with their connection, as an
/// exception to the [guarantees](crate::guide::guarantees) of single counting and delivery. A
/// shutdown at either end can therefore fail them. A client that removes the server's node cancels
/// their one-way handlers.
///
/// Each client connection becomes a node with a new id, which is never reused. Ids start at 2²⁰, or
/// above the ids of a system's members. Once they reach `u32::MAX`, new clients do not join the
/// set, and the server logs `client_ids_exhausted`.
///
/// [`ManagerBuilder::queue_limit`] applies as for any node: calls to a slow client fail, and do not
/// delay other clients.
///
/// Cloning is cheap, and clones share the same set of clients.
#[derive(Clone)]
pub struct Clients(Arc<ClientPool>);

struct ClientPool {
    shared: Shared,
    connection: ConnectionOptions,
    tasks: Tasks,
    runtime_watch: RuntimeWatch,
    exit_wait: ExitWait,
    state: Mutex<State>,
}

struct State {
    /// Oldest first.
    clients: Vec<Connected>,
    /// The id of the next client.
    next: u32,
    exhaustion_warning: WarningLimit,
}

struct Connected {
    /// The value of the client's `gorums-client` header, if any.
    name: Option<u128>,
    node: Node,
}

impl Clients {
    /// The id of the first client, as in Gorums after v0.11.0. Member ids are usually lower.
    pub const FIRST_ID: NodeId = NodeId::new(1 << 20);

    /// Creates an empty set of clients.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn new() -> Self {
        Self::with_options(|options| options)
    }

    /// Like [`new`](Self::new), with options for calls to the clients, such as
    /// [`queue_limit`](ManagerBuilder::queue_limit). Connection options, added nodes and
    /// [`metadata`](ManagerBuilder::metadata) are ignored.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn with_options(configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> Self {
        Self::with_ids_from(Self::FIRST_ID, configure)
    }

    /// Creates a set whose ids do not collide with those of `members`.
    pub(crate) fn of_system(
        members: impl Iterator<Item = NodeId>,
        options: ManagerBuilder,
    ) -> Self {
        let above = members.max().and_then(|id| id.get().checked_add(1));
        let first = above.map_or(Self::FIRST_ID, NodeId::new);
        Self::with_ids_from(first.max(Self::FIRST_ID), |_| options)
    }

    fn with_ids_from(
        first: NodeId,
        configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder,
    ) -> Self {
        let options = configure(Manager::builder())
            .of_clients()
            .transport(Transport::NodeStream)
            .keep_connected();
        let tasks = Tasks::new();

        Self(Arc::new(ClientPool {
            shared: Shared {
                connections: Connections::of_clients(),
                call_ids: CallIds::for_reverse_calls(),
                ..options.shared()
            },
            connection: ConnectionOptions::new(ManagerBuilder::DEFAULT_CONNECT_TIMEOUT)
                .in_process(Connector::none("a client has no address to connect to")),
            runtime_watch: RuntimeWatch::new(&tasks),
            exit_wait: ExitWait::new(&tasks),
            tasks,
            state: Mutex::new(State {
                clients: Vec::new(),
                next: first.get(),
                exhaustion_warning: WarningLimit::default(),
            }),
        }))
    }

    /// Returns a snapshot of the connected clients. Calls to a client that disconnects later fail
    /// with `Unavailable`.
    ///
    /// The configuration is empty if no client is connected.
    pub fn configuration(&self) -> Configuration {
        let state = self.0.state.lock();
        let nodes = state.clients.iter().map(|client| client.node.clone());
        Configuration::of_manager(nodes.collect(), self.0.tasks.clone())
    }

    /// Returns a [`Membership`] that resolves to the connected clients at the time of each call.
    pub fn membership(&self) -> Membership {
        let clients = self.clone();
        Membership::following(move || clients.configuration())
    }

    /// Returns the [`Connectivity`], which reports clients as they connect and disconnect.
    pub fn connectivity(&self) -> Connectivity {
        Connectivity::new(&self.0.shared.connections, self.0.tasks.closed().clone())
    }

    /// Adds a client, replacing any older entry with the same `name`. Returns `None` if the ids are
    /// exhausted.
    pub(crate) fn admit(
        &self,
        name: Option<u128>,
        address: Option<SocketAddr>,
        carrier: ReverseStream,
    ) -> Option<ConnectedClient> {
        let mut state = self.0.state.lock();
        let Some(next) = state.next.checked_add(1) else {
            let due = state.exhaustion_warning.record();
            drop(state);
            if let Some(count) = due {
                telemetry::client_ids_exhausted(count);
            }
            return None;
        };

        let id = NodeId::new(state.next);
        let node = self.node(id, address, carrier)?;
        state.next = next;

        if name.is_some() {
            state.clients.retain(|client| client.name != name);
        }
        state.clients.push(Connected {
            name,
            node: node.clone(),
        });
        drop(state);

        node.join();
        let clients = self.clone();
        Some(ConnectedClient { clients, node })
    }

    fn node(
        &self,
        id: NodeId,
        address: Option<SocketAddr>,
        carrier: ReverseStream,
    ) -> Option<Node> {
        let name = match address {
            Some(address) => address.to_string(),
            None => "a client without an address".to_owned(),
        };
        let address = NodeAddress {
            id,
            is_id_given: false,
            name: name.into(),
            address: Address::Socket(address.unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, 0).into())),
        };

        let pool = &*self.0;
        let tasks = pool.tasks.child();
        let endpoint = Endpoint::new(&address, &pool.connection, tasks.clone()).ok()?;
        let channels = endpoint.connect_lazy();

        Some(Node::new(
            address,
            channels,
            Some(carrier),
            &pool.shared,
            tasks,
            pool.runtime_watch.clone(),
            pool.exit_wait.clone(),
        ))
    }

    /// Returns the node of the connected client with this name.
    pub(crate) fn named(&self, name: u128) -> Option<Node> {
        let clients = &self.0.state.lock().clients;
        let client = clients.iter().find(|client| client.name == Some(name))?;
        Some(client.node.clone())
    }

    /// Removes the client with this name, and fails the calls to it.
    pub(crate) fn remove_named(&self, name: u128) {
        if let Some(node) = self.named(name) {
            self.remove(&node);
        }
    }

    /// Returns whether `other` is a clone of this set.
    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    fn remove(&self, node: &Node) {
        let mut state = self.0.state.lock();
        state.clients.retain(|client| !client.node.is(node));
        drop(state);

        node.remove(DISCONNECTED);
    }
}

impl Default for Clients {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for ClientPool {
    fn drop(&mut self) {
        self.tasks.close();
    }
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.0.state.lock();
        let nodes = state.clients.iter().map(|client| &client.node);
        f.debug_list().entries(nodes).finish()
    }
}

/// Guard for a connected client. Dropping it removes the client and fails the calls to it.
#[derive(Debug)]
pub(crate) struct ConnectedClient {
    clients: Clients,
    pub(crate) node: Node,
}

impl ConnectedClient {
    /// Delivers the client's reply to the server's pending call.
    pub(crate) fn deliver(&self, reply: &StreamMessage<'_>) {
        self.node.stream().deliver(reply);
    }
}

impl Drop for ConnectedClient {
    fn drop(&mut self) {
        self.clients.remove(&self.node);
    }
}
