//! The creation of nodes from addresses.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::future::join_all;

use super::error::ManagerError;
use crate::client::configuration::Configuration;
use crate::client::node::{Node, Shared};
use crate::client::node_state::NodeError;
use crate::net::channel::{Channels, Endpoint};
use crate::net::dial::{ConnectionOptions, Connector, Resolver};
use crate::observe::telemetry;
use crate::rpc::status::never_sent;
use crate::rpc::{Address, NodeAddress, NodeId, NodeSpec};
use crate::util::{ExitWait, RuntimeWatch, Tasks};

/// Creates nodes with one manager's settings.
#[derive(Clone, Debug)]
pub(super) struct Dialer {
    connection: ConnectionOptions,
    /// This process's own node id, and its in-process connection options.
    itself: Option<(NodeId, ConnectionOptions)>,
    pub(super) shared: Shared,
    /// The background work of all nodes.
    pub(super) tasks: Tasks,
    runtime_watch: RuntimeWatch,
    exit_wait: ExitWait,
}

/// The outcome for a node without an id if its name does not resolve.
#[derive(Clone, Copy, Debug)]
pub(super) enum IfUnresolved {
    Fail,
    /// Log a warning and derive the id from the name, because the node may be down.
    UseName,
}

/// A validated address and endpoint for a new or moving node.
///
/// Creating one runs the user's `endpoint` closure, so the pool must not be locked meanwhile.
pub(super) struct Destination {
    /// The node to move, or `None` for a new node.
    node: Option<Node>,
    pub(super) address: NodeAddress,
    endpoint: Endpoint,
    /// The node's background work.
    tasks: Tasks,
}

impl Destination {
    /// Returns `true` if the node was added or removed since this destination was created.
    pub(super) fn is_stale(&self, nodes: &Configuration) -> bool {
        match (&self.node, nodes.node(self.address.id).ok()) {
            (Some(before), Some(now)) => !before.is(&now),
            (Some(_), None) | (None, Some(_)) => true,
            (None, None) => false,
        }
    }

    /// Adds or moves the node as needed. Returns it, and whether anything changed.
    pub(super) fn apply(mut self, dialer: &Dialer) -> (Node, bool) {
        match self.node.take() {
            Some(node) if node.is_at(&self.address) => (node, false),
            Some(node) => {
                self.move_node(&node);
                (node, true)
            }
            None => {
                let node = dialer.connect_lazy(self);
                node.join();
                (node, true)
            }
        }
    }

    /// Moves `node` to this destination, for all its handles.
    pub(super) fn move_node(self, node: &Node) {
        let channels = self.endpoint.connect_lazy();
        node.move_to(self.address, &channels);
    }
}

impl Dialer {
    /// Returns the number of one-way messages that the nodes have lost, including removed nodes.
    pub(super) fn lost_messages(&self) -> usize {
        self.shared.reports.lost_messages.load(Ordering::Relaxed)
    }

    pub(super) fn new(
        mut connection: ConnectionOptions,
        mut shared: Shared,
        itself: Option<(NodeId, Connector)>,
    ) -> Self {
        let tasks = Tasks::new();
        if connection.uses_stale_addresses {
            let timeout = connection.connect_timeout;
            connection
                .resolver
                .keep_last_answers(tasks.clone(), timeout, connection.backoff);
        }

        // A system ends its member's service itself, because it waits for the handlers.
        let is_member = itself.is_some();
        let runtime_watch = match &mut shared.reverse {
            Some(service) if !is_member => {
                // The clones of a builder share a slot, and their managers close separately.
                *service = service.fork();
                let service = service.clone();
                RuntimeWatch::with_cleanup(&tasks, move || drop(service.end()))
            }
            _ => RuntimeWatch::new(&tasks),
        };

        Self {
            shared,
            itself: itself.map(|(id, connector)| (id, connection.in_process(connector))),
            connection,
            runtime_watch,
            exit_wait: ExitWait::new(&tasks),
            tasks,
        }
    }

    pub(super) fn resolver(&self) -> &Resolver {
        &self.connection.resolver
    }

    /// Parses the `address` of a new node with a given `id`.
    pub(super) fn destination(
        &self,
        id: NodeId,
        address: &str,
    ) -> Result<Destination, ManagerError> {
        self.new_destination(node_address(id, address)?)
    }

    /// Parses the `address` of a new node, and derives its id from it.
    pub(super) async fn derived_destination(
        &self,
        address: &str,
        if_unresolved: IfUnresolved,
    ) -> Result<Destination, ManagerError> {
        let id = self.id_of(address, if_unresolved).await?;
        self.new_destination(NodeAddress {
            is_id_given: false,
            ..node_address(id, address)?
        })
    }

    pub(super) fn new_destination(
        &self,
        address: NodeAddress,
    ) -> Result<Destination, ManagerError> {
        let destination = self.destination_with(address, self.tasks.child())?;
        if self.tasks.is_closed() {
            Err(ManagerError::Closed {
                node: destination.address.spec(),
            })
        } else {
            Ok(destination)
        }
    }

    /// Parses a new `address` for an existing `node`.
    pub(super) fn destination_of(
        &self,
        node: &Node,
        address: &str,
    ) -> Result<Destination, ManagerError> {
        self.moved_destination(node, node_address(node.id(), address)?)
    }

    pub(super) fn moved_destination(
        &self,
        node: &Node,
        address: NodeAddress,
    ) -> Result<Destination, ManagerError> {
        // The caller names the node by its id, which does not make a derived id a given one.
        let address = NodeAddress {
            is_id_given: node.info().address().is_id_given,
            ..address
        };
        Ok(Destination {
            node: Some(node.clone()),
            ..self.destination_with(address, node.tasks().clone())?
        })
    }

    /// Returns the destination of a node that may already be among `nodes`. Fails if the manager is
    /// closed.
    pub(super) fn destination_in(
        &self,
        nodes: &Configuration,
        address: NodeAddress,
    ) -> Result<Destination, ManagerError> {
        match nodes.node(address.id) {
            Ok(node) if !self.tasks.is_closed() => self.moved_destination(&node, address),
            _ => self.new_destination(address),
        }
    }

    fn destination_with(
        &self,
        address: NodeAddress,
        tasks: Tasks,
    ) -> Result<Destination, ManagerError> {
        let options = match &self.itself {
            Some((itself, options)) if *itself == address.id => options,
            _ => &self.connection,
        };

        match Endpoint::new(&address, options, tasks.clone()) {
            Ok(endpoint) => Ok(Destination {
                node: None,
                address,
                endpoint,
                tasks,
            }),
            Err(source) => Err(ManagerError::InvalidOptions {
                node: address.spec(),
                source,
            }),
        }
    }

    /// Derives a node id from the resolved IP address or the Unix socket path.
    async fn id_of(
        &self,
        address: &str,
        if_unresolved: IfUnresolved,
    ) -> Result<NodeId, ManagerError> {
        let address = Address::trim(address);
        let parsed = parse(address)?;
        #[cfg(unix)]
        if let Address::Unix(_) = parsed {
            return Ok(NodeId::from_text(address));
        }

        let source = match self.look_up(&parsed).await {
            Ok(socket) => return Ok(NodeId::from_address(socket)),
            Err(source) => source,
        };

        let reason = format!(
            "{source}; give the node an id, since the default id is derived from its IP address"
        );
        match if_unresolved {
            IfUnresolved::UseName => {
                telemetry::unresolved(address, &reason);
                Ok(NodeId::from_text(&address.to_ascii_lowercase()))
            }
            IfUnresolved::Fail => Err(ManagerError::InvalidAddress {
                address: address.to_owned(),
                source: io::Error::new(source.kind(), reason),
            }),
        }
    }

    /// Connects to all `destinations`, and returns their nodes. A failure closes all connections.
    pub(super) async fn connect_all(
        &self,
        destinations: Vec<Destination>,
    ) -> Result<Vec<Node>, ManagerError> {
        let attempts = destinations
            .into_iter()
            .map(|destination| self.connect(destination));
        let mut nodes = Vec::new();
        let mut failed = Vec::new();
        for attempt in join_all(attempts).await {
            match attempt {
                Ok(node) => nodes.push(node),
                Err(error) => failed.push(error),
            }
        }

        if !failed.is_empty() {
            self.tasks.close();
            return Err(ManagerError::Connect {
                nodes: nodes.len() + failed.len(),
                failed,
            });
        }

        // A server may call a client as soon as its stream is open, so that must not happen before
        // the manager is sure to exist. Nodes that keep connected open theirs when they join it.
        if !self.shared.keep_connected {
            join_all(nodes.iter().map(open_direct_stream)).await;
        }
        Ok(nodes)
    }

    /// Connects to `destination` and returns its node.
    async fn connect(&self, destination: Destination) -> Result<Node, NodeError> {
        let NodeAddress { id, name, .. } = destination.address.clone();
        let failed = |status| NodeError::new(id, name, never_sent(&status));

        let connecting = destination.endpoint.connect(self.shared.transport);
        let channels = connecting.await.map_err(failed)?;
        Ok(self.node(destination, channels))
    }

    /// Returns a node that connects on its first call.
    pub(super) fn connect_lazy(&self, destination: Destination) -> Node {
        let channels = destination.endpoint.connect_lazy();
        self.node(destination, channels)
    }

    fn node(&self, destination: Destination, channels: Channels) -> Node {
        Node::new(
            destination.address,
            channels,
            None,
            &self.shared,
            destination.tasks,
            self.runtime_watch.clone(),
            self.exit_wait.clone(),
        )
    }

    /// Resolves `address` for deriving a node id, preferring the first IPv4 result.
    async fn look_up(&self, address: &Address) -> io::Result<SocketAddr> {
        let timeout = self.connection.connect_timeout;
        let resolved = self.resolver().resolve_within(address, timeout).await?;

        let first_ipv4 = resolved.iter().find(|socket| socket.is_ipv4());
        let preferred = first_ipv4.or(resolved.first()).copied();
        preferred.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

/// Opens the stream of a connection that has switched, before the server's handshake timeout. A
/// refusal fails only the calls, as over HTTP/2.
async fn open_direct_stream(node: &Node) {
    if node.channels().awaits_stream() {
        node.track_connectivity();
        node.stream().connect().await;
    }
}

/// Validates a node's given id and parses its address.
pub(super) fn node_address(id: NodeId, address: &str) -> Result<NodeAddress, ManagerError> {
    check_id(NodeAddress {
        id,
        is_id_given: true,
        name: Arc::from(Address::trim(address)),
        address: parse(address)?,
    })
}

pub(super) fn check_id(address: NodeAddress) -> Result<NodeAddress, ManagerError> {
    match address.id.get() {
        0 => Err(ManagerError::ReservedId {
            node: address.spec(),
        }),
        _ => Ok(address),
    }
}

/// Checks that ids and addresses are unique.
pub(super) fn check_distinct<'a>(
    addresses: impl IntoIterator<Item = &'a NodeAddress>,
) -> Result<(), ManagerError> {
    let mut by_id: HashMap<NodeId, NodeSpec> = HashMap::new();
    let mut by_address: HashMap<&Address, NodeSpec> = HashMap::new();

    for address in addresses {
        let second = address.spec();
        if let Some(first) = by_address.insert(&address.address, second.clone()) {
            return Err(ManagerError::DuplicateAddress { first, second });
        }
        if let Some(first) = by_id.insert(second.id, second.clone()) {
            return Err(ManagerError::DuplicateId { first, second });
        }
    }
    Ok(())
}

pub(super) fn check_distinct_ids(addresses: &[NodeAddress]) -> Result<(), ManagerError> {
    let mut by_id = HashMap::new();
    for second in addresses {
        if let Some(first) = by_id.insert(second.id, second) {
            return Err(ManagerError::DuplicateId {
                first: first.spec(),
                second: second.spec(),
            });
        }
    }
    Ok(())
}

/// Parses an address (`host:port`).
fn parse(address: &str) -> Result<Address, ManagerError> {
    Address::parse(address).map_err(|source| ManagerError::InvalidAddress {
        address: address.to_owned(),
        source,
    })
}
