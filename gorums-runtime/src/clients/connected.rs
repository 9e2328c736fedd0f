//! One client that is connected.

use crate::node::Node;
use crate::node_info::DISCONNECTED;
use crate::wire::StreamMessage;

use super::Clients;

/// A client while it is connected. Dropping it fails the calls on the client, and removes it.
#[derive(Debug)]
pub(crate) struct ConnectedClient {
    pub(super) clients: Clients,
    /// The client as a node.
    pub(crate) node: Node,
}

impl ConnectedClient {
    /// Delivers a reply of the client to its call.
    pub(crate) fn deliver(&self, reply: StreamMessage<'_>) {
        self.node.stream().deliver(reply);
    }
}

impl Drop for ConnectedClient {
    fn drop(&mut self) {
        self.clients.remove(&self.node);
        self.node.remove(DISCONNECTED);
    }
}
