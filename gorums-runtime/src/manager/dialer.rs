//! Turns addresses into nodes.

use std::io;
use std::net::SocketAddr;

use super::addresses::{node_address, parse};
use super::error::ManagerError;
use crate::connection::{ConnectionOptions, Connector, Endpoint, Link};
use crate::identity::{Address, NodeAddress, NodeId};
use crate::node::{Node, Shared};
use crate::node_info::NodeError;
use crate::status::never_sent;
use crate::support::{RuntimeWatch, Tasks};
use crate::telemetry;

/// Makes the nodes of one manager, all with its settings.
#[derive(Clone, Debug)]
pub(super) struct Dialer {
    connection: ConnectionOptions,
    /// The node that is this process itself, and how it is connected to.
    itself: Option<(NodeId, ConnectionOptions)>,
    pub(super) shared: Shared,
    /// The background work of all nodes.
    pub(super) tasks: Tasks,
    runtime_watch: RuntimeWatch,
}

/// Where a node is to be.
pub(super) struct Destination {
    pub(super) address: NodeAddress,
    endpoint: Endpoint,
    /// The node's background work.
    tasks: Tasks,
}

impl Destination {
    /// Moves `node` there: whatever uses the node is connected to it there from now on.
    pub(super) fn take(self, node: &Node) {
        let link = self.endpoint.connect_lazy();
        node.move_to(self.address, &link);
    }
}

impl Dialer {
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
        let destination = self.destination_with(id, address, self.tasks.child())?;
        match self.tasks.is_closed() {
            false => Ok(destination),
            true => Err(ManagerError::Closed {
                node: destination.address.spec(),
            }),
        }
    }

    /// Parses another `address` of `node`.
    pub(super) fn destination_of(
        &self,
        node: &Node,
        address: &str,
    ) -> Result<Destination, ManagerError> {
        self.destination_with(node.id(), address, node.tasks().clone())
    }

    fn destination_with(
        &self,
        id: NodeId,
        address: &str,
        tasks: Tasks,
    ) -> Result<Destination, ManagerError> {
        let address = node_address(id, address)?;
        let options = match &self.itself {
            Some((itself, options)) if *itself == id => options,
            _ => &self.connection,
        };
        match Endpoint::new(&address, options, tasks.clone()) {
            Ok(endpoint) => Ok(Destination {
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

    /// The id that is derived from an address: from its IP address, for which a name is resolved, or from the path of a
    /// socket. A name that cannot be resolved is an error, unless the node `may_be_down`: then the id follows from the name.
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
        let why = format!("{source}; give the node an id, which else follows from its IP address");
        if may_be_down {
            telemetry::unresolved(address, &why);
            return Ok(NodeId::from_text(&address.to_ascii_lowercase()));
        }
        Err(ManagerError::InvalidAddress {
            address: address.to_owned(),
            source: io::Error::new(source.kind(), why),
        })
    }

    /// The node, once it is connected to.
    pub(super) async fn connect(&self, destination: Destination) -> Result<Node, NodeError> {
        match destination.endpoint.connect(self.shared.transport).await {
            Ok(link) => Ok(self.node(destination, link)),
            Err(status) => {
                let NodeAddress { id, name, .. } = destination.address;
                Err(NodeError::new(id, name, never_sent(&status)))
            }
        }
    }

    /// The node, which is connected to when it is first called.
    pub(super) fn connect_lazy(&self, destination: Destination) -> Node {
        let link = destination.endpoint.connect_lazy();
        self.node(destination, link)
    }

    fn node(&self, destination: Destination, link: Link) -> Node {
        Node::new(
            destination.address,
            link,
            None,
            &self.shared,
            destination.tasks,
            self.runtime_watch.clone(),
        )
    }

    /// The IP address from which the id of the node at `address` is derived: the first IPv4 one, or else the first.
    async fn look_up(&self, address: &Address) -> io::Result<SocketAddr> {
        let resolving = self.connection.resolver.resolve(address);
        let resolved = tokio::time::timeout(self.connection.connect_timeout, resolving).await??;
        let first = resolved.into_iter().min_by_key(SocketAddr::is_ipv6);
        first.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}
