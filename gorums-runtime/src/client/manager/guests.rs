//! Nodes that use a manager's options, but are not among its nodes.
//!
//! A client of `gorums-members` keeps its seeds in the manager. A view can give their ids and
//! addresses to other members, so those cannot join the pool.

use std::sync::Arc;

use super::dialer::{Dialer, check_distinct, node_address};
use super::error::ManagerError;
use crate::client::configuration::Configuration;
use crate::client::node::Node;
use crate::rpc::{NodeAddress, NodeId};
use crate::util::Mutex;

/// A manager's guests, for its shutdown. The list does not keep them connected. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Guests(Arc<Mutex<Vec<Node>>>);

impl Guests {
    pub(super) fn nodes(&self) -> Vec<Node> {
        self.0.lock().clone()
    }

    /// Returns a configuration of `nodes`. Each is the node of `pool` with that id and address, or
    /// else that of `reusable`, or else a new guest.
    pub(super) fn configuration<'a>(
        &self,
        nodes: impl IntoIterator<Item = (NodeId, &'a str)>,
        pool: &Configuration,
        reusable: Option<&Configuration>,
        dialer: &Dialer,
    ) -> Result<Configuration, ManagerError> {
        let addresses = nodes
            .into_iter()
            .map(|(id, address)| node_address(id, address))
            .collect::<Result<Vec<_>, _>>()?;
        check_distinct(&addresses)?;

        let nodes = addresses.into_iter().map(|address| {
            let existing = find(pool, &address).or_else(|| find(reusable?, &address));
            existing.map_or_else(|| self.add(address, dialer.clone()), Ok)
        });
        let nodes = nodes.collect::<Result<_, _>>()?;
        Ok(Configuration::of_manager(nodes, dialer.tasks.clone()))
    }

    fn add(&self, address: NodeAddress, mut dialer: Dialer) -> Result<Node, ManagerError> {
        // A seed may lead to the same server under another id. The guest's own id is checked.
        dialer.shared.aliases = None;
        let node = dialer.connect_lazy(dialer.new_destination(address)?);

        let mut nodes = self.0.lock();
        nodes.retain(|node| !node.tasks().is_closed());
        nodes.push(node.without_guard());
        Ok(node)
    }
}

/// Returns the open node of `nodes` that checks the id of `address`, and is at that address.
fn find(nodes: &Configuration, address: &NodeAddress) -> Option<Node> {
    let mut nodes = nodes.nodes();
    let node = nodes.find(|node| node.id() == address.id && node.is_at(address))?;
    let is_usable = node.info().address().is_id_given && !node.tasks().is_closed();
    is_usable.then(|| node.clone())
}
