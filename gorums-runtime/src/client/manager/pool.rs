//! A manager's current nodes.

use std::sync::Arc;

use super::dialer::{
    Destination, Dialer, check_distinct, check_distinct_ids, check_id, node_address,
};
use super::error::ManagerError;
use crate::client::configuration::Configuration;
use crate::client::node::{Node, OneWayBacklog};
use crate::client::node_state::REMOVED;
use crate::net::dial::Resolver;
use crate::rpc::{NodeAddress, NodeId};
use crate::util::{Mutex, RwLock};

/// A manager's current nodes, with unique ids and addresses. Clones share the pool.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    nodes: Arc<RwLock<Configuration>>,
    /// The backlogs of removed nodes that may not have counted all their lost messages yet. Each
    /// removal drops the empty ones.
    closing: Arc<Mutex<Vec<OneWayBacklog>>>,
    resolver: Resolver,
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
    // Untrusted nodes may share an address among themselves, so compare only with the new one.
    let others: Vec<_> = others.map(|other| other.info().address()).collect();
    let with_address = others.iter().find(|other| other.address == address.address);
    let with_id = others.iter().find(|other| other.id == address.id);

    match with_address.or(with_id) {
        Some(conflict) => check_distinct([conflict.as_ref(), address]),
        None => Ok(()),
    }
}

impl Pool {
    pub(super) fn new(nodes: Configuration, resolver: Resolver) -> Self {
        nodes.nodes().for_each(Node::join);
        Self {
            nodes: Arc::new(RwLock::new(nodes)),
            closing: Arc::default(),
            resolver,
        }
    }

    /// Returns the nodes in the order they were added.
    pub(super) fn current(&self) -> Configuration {
        self.nodes.read().clone()
    }

    /// Adds a node. If several with the same id or address are added concurrently, one of them
    /// succeeds.
    pub(super) fn add(&self, node: &Node) -> Result<(), ManagerError> {
        let mut nodes = self.nodes.write();
        // The node's name may have been resolved for its id.
        check_addition(nodes.nodes(), &node.info().address())
            .inspect_err(|_| self.forget_unused_names(&nodes))?;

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
        self.forget_unused_names(&nodes);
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
            // The destination is created without the lock, so the pool can change meanwhile.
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
            self.forget_unused_names(&nodes);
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

        // The destinations are created without the lock, so the pool can change meanwhile.
        let (mut nodes, destinations) = loop {
            let snapshot = self.current();
            let destinations = addresses
                .iter()
                .map(|address| dialer.destination_in(&snapshot, address.clone()))
                .collect::<Result<Vec<_>, _>>()?;
            let nodes = self.nodes.write();
            if !destinations
                .iter()
                .any(|destination| destination.is_stale(&nodes))
            {
                break (nodes, destinations);
            }
        };

        let mut all = Vec::with_capacity(destinations.len());
        let mut changed = Vec::new();
        for destination in destinations {
            let (node, has_changed) = destination.apply(dialer);
            if has_changed {
                changed.push(node.clone());
            }
            all.push(node);
        }

        let after = Configuration::of_manager(all, nodes.tasks().clone());
        let before = std::mem::replace(&mut *nodes, after);

        let mut removed = Vec::new();
        for node in before.nodes() {
            if !nodes.contains(node.id()) {
                self.close(node);
                removed.push(node.id());
            }
        }
        self.forget_unused_names(&nodes);
        Ok(NodeChanges { removed, changed })
    }

    /// Removes a node and closes its connections.
    pub(super) fn remove(&self, id: NodeId) -> Result<(), ManagerError> {
        let mut nodes = self.nodes.write();
        let node = nodes.node(id)?;
        let rest = nodes.nodes().filter(|other| other.id() != id);
        *nodes = Configuration::of_manager(rest.cloned().collect(), nodes.tasks().clone());

        self.close(&node);
        self.forget_unused_names(&nodes);
        Ok(())
    }

    /// Drops the resolver's last answers for the names that none of `nodes` has.
    fn forget_unused_names(&self, nodes: &Configuration) {
        let addresses = nodes.nodes().map(|node| node.info().address());
        self.resolver.retain_names(addresses);
    }

    /// Closes a node that has left the pool.
    fn close(&self, node: &Node) {
        node.remove(REMOVED);

        let mut closing = self.closing.lock();
        closing.push(node.one_way_backlog());
        closing.retain(|backlog| backlog.unconfirmed() > 0);
    }

    /// Returns the number of one-way messages to removed nodes that are about to count as lost.
    pub(super) fn unconfirmed_on_removed(&self) -> usize {
        self.closing
            .lock()
            .iter()
            .map(OneWayBacklog::unconfirmed)
            .sum()
    }
}
