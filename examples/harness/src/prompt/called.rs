//! Connectivity reports for the prompt.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::errors::{NodeError, QuorumCallError};
use gorums_runtime::tonic::Code;
use gorums_runtime::{Connectivity, ConnectivityEvent, Manager, NodeConnectivity, NodeId};
use tokio::time::timeout;

use super::notices::notice;

/// The maximum wait for the initial connections.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The nodes that a client calls. Its manager must [keep them
/// connected](gorums_runtime::ManagerBuilder::keep_connected), and should have the settings of
/// [`attentive`](crate::member::attentive).
#[derive(Clone, Debug)]
pub struct Called {
    connectivity: Connectivity,
    noun: &'static str,
}

impl Called {
    /// Tracks the nodes of `manager`. `noun` is the word for a node in messages, such as `replica`.
    pub fn new(manager: &Manager, noun: &'static str) -> Self {
        Self {
            connectivity: manager.connectivity(),
            noun,
        }
    }

    /// Counts the connected nodes.
    pub fn connected(&self) -> Answering {
        let nodes = self.connectivity.nodes();
        let connected = nodes.iter().filter(|node| node.is_connected);
        Answering {
            nodes: connected.count(),
            of: nodes.len(),
        }
    }

    /// Counts the nodes that were reachable during a failed call. An error reply counts as
    /// reachable.
    pub fn answering(&self, error: &QuorumCallError) -> Answering {
        let failed = error.errors().iter().map(NodeError::node_id);
        let others = error.replied().iter().chain(error.unanswered());
        let called: BTreeSet<NodeId> = failed.chain(others.copied()).collect();
        let connected = self.connectivity.connected();
        let is_silent = |error: &&NodeError| {
            error.code() == Code::DeadlineExceeded || !connected.contains(&error.node_id())
        };
        let silent = error.errors().iter().filter(is_silent).count();
        Answering {
            nodes: called.len().saturating_sub(silent),
            of: called.len(),
        }
    }

    /// Waits until the first connection attempt to each node has succeeded or failed.
    pub(super) async fn first_attempts(&self) {
        let is_tried = |node: &NodeConnectivity| node.is_connected || node.last_failure.is_some();
        let tried = |_: &BTreeSet<NodeId>| self.connectivity.nodes().iter().all(is_tried);
        // `report` covers the slower nodes.
        let _ = timeout(CONNECT_TIMEOUT, self.connectivity.wait_until(tried)).await;
    }

    /// Prints the unreachable nodes, and then each disconnect and reconnect, until the manager
    /// closes.
    pub(super) async fn report(self) {
        let Self { connectivity, noun } = self;
        let mut events = connectivity.events();
        let mut lost = BTreeSet::new();
        for node in connectivity.nodes() {
            if !node.is_connected {
                lost.insert(node.node_id);
                let why = node.last_failure.map(|why| format!(": {}", why.message()));
                let why = why.unwrap_or_default();
                notice(format!("{noun} {} is unreachable{why}", node.node_id));
            }
        }
        while let Some(event) = events.next().await {
            let id = event.node_id();
            match event {
                ConnectivityEvent::Disconnected { reason, .. } => {
                    lost.insert(id);
                    notice(format!("{noun} {id} disconnected: {}", reason.message()));
                }
                _ if lost.remove(&id) => notice(format!("{noun} {id} reconnected")),
                _ => {}
            }
        }
    }

    /// Returns a message such as `1 of 3 servers reachable, 2 required` if no majority is
    /// reachable.
    pub(super) fn shortage(&self, Answering { nodes, of }: Answering) -> Option<String> {
        let needed = of / 2 + 1;
        let plural = if of == 1 { "" } else { "s" };
        let noun = self.noun;
        (nodes < needed)
            .then(|| format!("{nodes} of {of} {noun}{plural} reachable, {needed} required"))
    }
}

/// The number of reachable nodes, out of a total.
#[derive(Clone, Copy, Debug)]
pub struct Answering {
    nodes: usize,
    of: usize,
}

#[cfg(test)]
mod tests {
    use gorums_runtime::errors::ManagerError;

    use super::*;

    #[tokio::test]
    async fn shortage_states_the_counts() -> Result<(), ManagerError> {
        let called = Called::new(&Manager::builder().connect_lazy().await?, "server");
        for (nodes, of, text) in [
            (1, 3, Some("1 of 3 servers reachable, 2 required")),
            (2, 4, Some("2 of 4 servers reachable, 3 required")),
            (0, 1, Some("0 of 1 server reachable, 1 required")),
            (2, 3, None),
        ] {
            assert_eq!(called.shortage(Answering { nodes, of }).as_deref(), text);
        }
        Ok(())
    }
}
