//! A manager's current nodes, and their creation from addresses.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::error::ManagerError;
use crate::client::configuration::Configuration;
use crate::client::node::{Node, Shared};
use crate::client::node_state::{NodeError, REMOVED};
use crate::net::channel::{Channels, Endpoint};
use crate::net::dial::{ConnectionOptions, Connector};
use crate::observe::telemetry;
use crate::rpc::status::never_sent;
use crate::rpc::{Address, NodeAddress, NodeId, NodeSpec};
use crate::util::{Mutex, RuntimeWatch, RwLock, Tasks};

/// A manager's current nodes, with unique ids and addresses. Clones share the pool.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    nodes: Arc<RwLock<Configuration>>,
    /// Removed nodes that may not have counted all their lost messages yet.
    closing: Arc<Mutex<Vec<Node>>>,
}

/// The effect of replacing a pool's nodes.
#[derive(Debug)]
pub(crate) struct NodeChanges {
    pub(crate) removed: Vec<NodeId>,
    /// The added and moved nodes.
    pub(crate) changed: Vec<Node>,
}

/// The source of a list of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Addresses {
    /// A wrong address is an error.
    Trusted,
    /// A wrong address affects only its node.
    Untrusted,
}

/// Checks that a node at `address` can be added to `others`.
fn check_addition<'a>(
    others: impl Iterator<Item = &'a Node>,
    address: &NodeAddress,
) -> Result<(), ManagerError> {
    // Untrusted nodes may share an address among themselves.
    let others = others.map(|other| other.info().address());
    let others: Vec<_> = others.collect();
    let with_address = others.iter().find(|other| other.address == address.address);
    let with_id = others.iter().find(|other| other.id == address.id);
    let conflict = with_address.or(with_id).map(|other| &**other);
    check_distinct(conflict.into_iter().chain([address]))
}

impl Pool {
    pub(super) fn new(nodes: Configuration) -> Self {
        nodes.nodes().for_each(Node::join);
        Self {
            nodes: Arc::new(RwLock::new(nodes)),
            closing: Arc::default(),
        }
    }

    /// Returns the nodes in the order they were added.
    pub(super) fn current(&self) -> Configuration {
        let nodes = self.nodes.read();
        nodes.clone()
    }

    /// Adds a node. If several with the same id or address are added concurrently, one of them succeeds.
    pub(super) fn add(&self, node: &Node) -> Result<(), ManagerError> {
        let mut nodes = self.nodes.write();
        check_addition(nodes.nodes(), &node.info().address())?;
        node.join();
        *nodes = nodes.with([node.clone()]);
        Ok(())
    }

    /// Moves a node. Fails if another node has the new address.
    pub(super) fn set_address(&self, node: &Node, to: Destination) -> Result<(), ManagerError> {
        let nodes = self.nodes.write();
        let others = nodes.nodes().filter(|other| other.id() != node.id());
        check_addition(others, &to.address)?;
        to.move_node(node);
        Ok(())
    }

    /// Adds or moves a node as needed. Fails if another node has the address.
    pub(super) fn ensure(
        &self,
        id: NodeId,
        address: &str,
        dialer: &Dialer,
    ) -> Result<Node, ManagerError> {
        loop {
            let destination = dialer.destination_in(&self.current(), node_address(id, address)?)?;
            let mut nodes = self.nodes.write();
            if destination.is_stale(&nodes) {
                continue;
            }
            let others = nodes.nodes().filter(|other| other.id() != id);
            check_addition(others, &destination.address)?;
            let (node, _) = destination.apply(dialer);
            // This is a no-op if the node was already in the pool.
            *nodes = nodes.with([node.clone()]);
            return Ok(node);
        }
    }

    /// Replaces the nodes with `wanted`, in that order. Changes nothing if it fails.
    pub(super) fn change_to(
        &self,
        wanted: &[(NodeId, impl AsRef<str>)],
        source: Addresses,
        dialer: &Dialer,
    ) -> Result<NodeChanges, ManagerError> {
        let addresses = wanted.iter().map(|(id, address)| match source {
            Addresses::Trusted => node_address(*id, address.as_ref()),
            Addresses::Untrusted => check_id(NodeAddress::untrusted(*id, address.as_ref())),
        });
        let addresses: Vec<_> = addresses.collect::<Result<_, _>>()?;
        match source {
            Addresses::Trusted => check_distinct(&addresses)?,
            Addresses::Untrusted => check_distinct_ids(&addresses)?,
        }
        let (mut nodes, destinations) = loop {
            let snapshot = self.current();
            let destinations = addresses
                .iter()
                .map(|address| dialer.destination_in(&snapshot, address.clone()))
                .collect::<Result<Vec<_>, _>>()?;
            let nodes = self.nodes.write();
            if !destinations.iter().any(|it| it.is_stale(&nodes)) {
                break (nodes, destinations);
            }
        };
        let mut changed = Vec::new();
        let all = destinations.into_iter().map(|destination| {
            let (node, has_changed) = destination.apply(dialer);
            changed.extend(has_changed.then(|| node.clone()));
            node
        });
        let all = Configuration::of_manager(all.collect(), nodes.tasks().clone());
        let before = std::mem::replace(&mut *nodes, all);
        let removed = before.nodes().filter(|node| !nodes.contains(node.id()));
        let removed = removed.inspect(|node| self.close(node)).map(Node::id);
        Ok(NodeChanges {
            removed: removed.collect(),
            changed,
        })
    }

    /// Removes a node and closes its connections.
    pub(super) fn remove(&self, id: NodeId) -> Result<(), ManagerError> {
        let mut nodes = self.nodes.write();
        let node = nodes.node(id)?;
        let rest = nodes.nodes().filter(|other| other.id() != id);
        *nodes = Configuration::of_manager(rest.cloned().collect(), nodes.tasks().clone());
        self.close(&node);
        Ok(())
    }

    /// Closes a node that has left the pool.
    fn close(&self, node: &Node) {
        node.remove(REMOVED);
        let mut closing = self.closing.lock();
        closing.push(node.without_guard());
        closing.retain(|node| node.unconfirmed_messages() > 0);
    }

    /// Returns the number of one-way messages to removed nodes that are about to count as lost.
    pub(super) fn unconfirmed_on_removed(&self) -> usize {
        self.closing
            .lock()
            .iter()
            .map(Node::unconfirmed_messages)
            .sum()
    }
}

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
    fn is_stale(&self, nodes: &Configuration) -> bool {
        match (&self.node, nodes.node(self.address.id).ok()) {
            (Some(before), Some(now)) => !before.is(&now),
            (before, now) => before.is_some() || now.is_some(),
        }
    }

    /// Adds or moves the node as needed. Returns it, and whether anything changed.
    fn apply(mut self, dialer: &Dialer) -> (Node, bool) {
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
    fn move_node(self, node: &Node) {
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
        connection: ConnectionOptions,
        shared: Shared,
        itself: Option<(NodeId, Connector)>,
    ) -> Self {
        let tasks = Tasks::new();
        Self {
            shared,
            itself: itself.map(|(id, connector)| (id, connection.in_process(connector))),
            connection,
            runtime_watch: RuntimeWatch::new(&tasks),
            tasks,
        }
    }

    /// Parses the `address` of a new node.
    pub(super) fn destination(
        &self,
        id: NodeId,
        address: &str,
    ) -> Result<Destination, ManagerError> {
        self.new_destination(node_address(id, address)?)
    }

    fn new_destination(&self, address: NodeAddress) -> Result<Destination, ManagerError> {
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

    fn moved_destination(
        &self,
        node: &Node,
        address: NodeAddress,
    ) -> Result<Destination, ManagerError> {
        Ok(Destination {
            node: Some(node.clone()),
            ..self.destination_with(address, node.tasks().clone())?
        })
    }

    /// Returns the destination of a node that may already be among `nodes`. Fails if the manager is closed.
    fn destination_in(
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

    /// Derives a node id from the resolved IP address or the Unix socket path. If resolution fails
    /// and the node `may_be_down`, the id is derived from the name instead.
    pub(super) async fn id_of(
        &self,
        address: &str,
        may_be_down: bool,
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
        let why = format!(
            "{source}; give the node an id, since the default id is derived from its IP address"
        );
        if may_be_down {
            telemetry::unresolved(address, &why);
            return Ok(NodeId::from_text(&address.to_ascii_lowercase()));
        }
        Err(ManagerError::InvalidAddress {
            address: address.to_owned(),
            source: io::Error::new(source.kind(), why),
        })
    }

    /// Connects to `destination` and returns its node.
    pub(super) async fn connect(&self, destination: Destination) -> Result<Node, NodeError> {
        match destination.endpoint.connect(self.shared.transport).await {
            Ok(channels) => Ok(self.node(destination, channels)),
            Err(status) => {
                let NodeAddress { id, name, .. } = destination.address;
                Err(NodeError::new(id, name, never_sent(&status)))
            }
        }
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
        )
    }

    /// Resolves `address` for deriving a node id, preferring the first IPv4 result.
    async fn look_up(&self, address: &Address) -> io::Result<SocketAddr> {
        let resolving = self.connection.resolver.resolve(address);
        let resolved = tokio::time::timeout(self.connection.connect_timeout, resolving).await??;
        let first = resolved.into_iter().min_by_key(SocketAddr::is_ipv6);
        first.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

/// Validates a node's id and parses its address.
pub(super) fn node_address(id: NodeId, address: &str) -> Result<NodeAddress, ManagerError> {
    check_id(NodeAddress {
        id,
        name: Arc::from(Address::trim(address)),
        address: parse(address)?,
    })
}

fn check_id(address: NodeAddress) -> Result<NodeAddress, ManagerError> {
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

fn check_distinct_ids(addresses: &[NodeAddress]) -> Result<(), ManagerError> {
    let mut by_id = HashMap::new();
    for second in addresses {
        if let Some(first) = by_id.insert(second.id, second) {
            let (first, second) = (first.spec(), second.spec());
            return Err(ManagerError::DuplicateId { first, second });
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
