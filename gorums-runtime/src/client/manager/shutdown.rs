//! Graceful shutdown of a manager.

use std::error::Error;
use std::fmt;
use std::time::Duration;

use futures::future::join_all;

use super::Manager;
use crate::client::node::Node;
use crate::rpc::NodeId;
use crate::util::debug_is_text;

impl Manager {
    /// Waits up to `timeout` for the requests in flight, and then [closes](Self::close) the
    /// manager.
    ///
    /// A quorum call returns while its stragglers are still on their way to the slower nodes, and a
    /// one-way call returns before its message has arrived. Unlike a
    /// [drop](Self#dropping-the-last-handle), this method waits on any runtime, and reports losses.
    ///
    /// It waits until each call with one reply has ended its last attempt, including retries, the
    /// replacements of a thrifty call and calls that wait for admission, and until the nodes have
    /// confirmed that the handlers of all one-way messages have started. It does not wait for
    /// calls that start later. New one-way calls fail, except in the steps of an earlier
    /// [`each`](crate::calls::EachCall). A call with such steps or with `verify` ends only if it is
    /// polled.
    ///
    /// Nor does it wait for a call with streamed replies, or for its stragglers, so a slow replica
    /// can miss such a request.
    ///
    /// A failed call is not an error here, because its caller or [`node_errors`](Self::node_errors)
    /// reports it.
    ///
    /// It also announces the exit to nodes that have received one-way messages, so that their
    /// handlers are not cancelled. A silent node delays that by up to a second, or by the whole
    /// `timeout` if the last message to it was one-way.
    ///
    /// ```no_run
    /// # async fn example(manager: gorums_runtime::Manager) {
    /// if let Err(error) = manager.shutdown(std::time::Duration::from_secs(2)).await {
    ///     eprintln!("warning: {error}");
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// If calls were still unanswered at the timeout, or one-way messages were not confirmed. That
    /// includes the messages that were [lost](crate::Node::lost_messages) before the shutdown, also
    /// by removed nodes. The manager is closed either way.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future after its first poll closes the manager at once.
    pub async fn shutdown(&self, timeout: Duration) -> Result<(), ShutdownError> {
        if self.dialer.tasks.is_closed() {
            return Ok(());
        }

        let _close = CloseOnDrop(self);
        let nodes = self.nodes_and_guests();
        drain_all(&nodes, timeout).await;

        // The manager's total includes the losses of removed nodes.
        let unconfirmed_on_removed = self.pool.unconfirmed_on_removed();
        let lost_in_total = self.dialer.lost_messages();
        let lost_on_current: usize = nodes.iter().map(lost_messages).sum();
        let lost_on_removed =
            unconfirmed_on_removed + lost_in_total.saturating_sub(lost_on_current);

        ShutdownError::check(&nodes, lost_messages, lost_on_removed)
    }

    /// Shuts down a member's manager. It fails only for the requests that the timeout cuts off,
    /// because members lose messages whenever one of them stops.
    pub(crate) async fn shutdown_member(&self, timeout: Duration) -> Result<(), ShutdownError> {
        let _close = CloseOnDrop(self);
        let nodes = self.nodes_and_guests();
        if self.dialer.tasks.is_closed() {
            return Ok(());
        }

        let is_drained = drain_all(&nodes, timeout).await;
        if is_drained {
            return Ok(());
        }

        // Report only unfinished requests, without lost messages or removed nodes.
        ShutdownError::check(&nodes, |_| 0, 0)
    }

    fn nodes_and_guests(&self) -> Vec<Node> {
        self.nodes().chain(self.guests.nodes()).collect()
    }
}

/// Waits for the requests in flight. Returns `false` at the timeout.
async fn drain_all(nodes: &[Node], timeout: Duration) -> bool {
    nodes.iter().for_each(Node::begin_drain);

    let drained = nodes
        .iter()
        .map(|node| node.tasks().closed().run_until_cancelled(node.drain()));
    tokio::time::timeout(timeout, join_all(drained))
        .await
        .is_ok()
}

fn lost_messages(node: &Node) -> usize {
    usize::try_from(node.lost_messages()).unwrap_or(usize::MAX)
}

struct CloseOnDrop<'a>(&'a Manager);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// The requests that [`Manager::shutdown`] left unfinished. Their nodes may or may not have handled
/// them.
#[derive(Clone)]
pub struct ShutdownError {
    nodes: Vec<Unfinished>,
    /// The one-way messages that were lost with removed nodes.
    removed: usize,
}

#[derive(Clone)]
struct Unfinished {
    node: NodeId,
    calls: usize,
    one_way: usize,
}

impl Unfinished {
    fn at(node: &Node, lost: fn(&Node) -> usize) -> Option<Self> {
        let calls = node.info().drain.calls();
        // In this order, because an unconfirmed message may become a lost one meanwhile.
        let one_way = node.unconfirmed_messages() + lost(node);
        (calls + one_way > 0).then(|| Self {
            node: node.id(),
            calls,
            one_way,
        })
    }
}

impl ShutdownError {
    /// Fails if any request is unfinished or lost. `lost` counts the lost one-way messages of one
    /// of `nodes`, and `removed` is their number for all removed nodes.
    fn check(nodes: &[Node], lost: fn(&Node) -> usize, removed: usize) -> Result<(), Self> {
        let nodes: Vec<_> = nodes
            .iter()
            .filter_map(|node| Unfinished::at(node, lost))
            .collect();
        if nodes.is_empty() && removed == 0 {
            return Ok(());
        }
        Err(Self { nodes, removed })
    }

    /// Returns the number of unanswered calls, summed over all nodes.
    pub fn calls(&self) -> usize {
        self.nodes.iter().map(|node| node.calls).sum()
    }

    /// Returns the number of lost or unconfirmed one-way messages, summed over all nodes. It is an
    /// upper bound on the loss.
    pub fn one_way(&self) -> usize {
        self.removed + self.nodes.iter().map(|node| node.one_way).sum::<usize>()
    }

    /// Returns the nodes with unfinished requests, except those that were removed.
    pub fn node_ids(&self) -> impl ExactSizeIterator<Item = NodeId> {
        self.nodes.iter().map(|unfinished| unfinished.node)
    }
}

/// `shutdown left requests unfinished: node 3 (calls: 6, one-way messages: 0)`
impl fmt::Display for ShutdownError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("shutdown left requests unfinished")?;

        let mut separator = ':';
        for Unfinished {
            node,
            calls,
            one_way,
        } in &self.nodes
        {
            write!(
                f,
                "{separator} node {node} (calls: {calls}, one-way messages: {one_way})"
            )?;
            separator = ';';
        }

        if self.removed > 0 {
            write!(
                f,
                "{separator} removed nodes (one-way messages: {})",
                self.removed
            )?;
        }
        Ok(())
    }
}

debug_is_text!(ShutdownError);

impl Error for ShutdownError {}
