//! Configurations: the sets of nodes that calls go to.

mod dynamic;

pub use dynamic::{ConfigurationWatch, Membership};

use std::cmp::Ordering;
use std::collections::HashSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use gorums_quorum::Quorums;
use tonic::Status;

use crate::client::node::Node;
use crate::client::node_state::{NodeError, NodeErrors, Reports};
use crate::rpc::{ConfigurationId, NodeId, Transport};
use crate::util::{Tasks, debug_is_text};

/// A set of nodes that quorum calls go to.
///
/// It has at least one node, unless it is that of a manager, or of a server's clients, which has none. Calls on no nodes end
/// at once: quorum calls as [`Incomplete`](crate::errors::QuorumCallErrorKind::Incomplete).
///
/// A cheap immutable value: clones share the nodes, and any number of configurations share a manager's connections. Two
/// configurations with the same nodes are equal, whatever their order.
#[derive(Clone)]
pub struct Configuration(Arc<NodeSet>);

/// Each call counts its handle. The alignment keeps that count away from what all calls read.
#[repr(align(128))]
struct NodeSet {
    id: ConfigurationId,
    nodes: Box<[Node]>,
    tasks: Tasks,
}

impl Configuration {
    /// The configuration of `nodes`, whose manager runs `tasks`. Repeated nodes are left out.
    pub(crate) fn new(
        nodes: impl IntoIterator<Item = Node>,
        tasks: Tasks,
    ) -> Result<Self, ConfigurationError> {
        let mut distinct: Vec<Node> = Vec::new();
        for node in nodes {
            if distinct.iter().all(|other| other.id() != node.id()) {
                distinct.push(node);
            }
        }
        if distinct.is_empty() {
            return Err(ConfigurationError::Empty);
        }
        Ok(Self::of_manager(distinct, tasks))
    }

    /// The configuration of `nodes`, which may be none. They are different ones.
    pub(crate) fn of_manager(nodes: Vec<Node>, tasks: Tasks) -> Self {
        Self(Arc::new(NodeSet {
            id: ConfigurationId::of(nodes.iter().map(Node::id)),
            nodes: nodes.into(),
            tasks,
        }))
    }

    /// Returns a 32-bit hash of the node ids, for logs and traces. Hashes can collide: compare configurations with `==`.
    pub fn id(&self) -> ConfigurationId {
        self.0.id
    }

    /// How many nodes there are.
    pub fn size(&self) -> usize {
        self.0.nodes.len()
    }

    /// Whether there are no nodes.
    pub fn is_empty(&self) -> bool {
        self.0.nodes.is_empty()
    }

    /// The nodes, in the order in which they were given.
    pub fn nodes(&self) -> impl DoubleEndedIterator<Item = &Node> + ExactSizeIterator {
        self.0.nodes.iter()
    }

    /// The nodes' ids, in the same order.
    pub fn node_ids(&self) -> impl DoubleEndedIterator<Item = NodeId> + ExactSizeIterator {
        self.nodes().map(Node::id)
    }

    /// The quorums that are more than half of the nodes. Any two of them have a node in common.
    ///
    /// Other systems are built of the [node ids](Self::node_ids) in the same way; see [`quorum`](crate::quorum).
    pub fn majority(&self) -> Quorums<NodeId> {
        Quorums::majority(self.node_ids())
    }

    /// Whether the node is one of this configuration.
    pub fn contains(&self, id: NodeId) -> bool {
        self.node_ids().any(|node| node == id)
    }

    /// The node with this id.
    ///
    /// # Errors
    ///
    /// [`UnknownNode`] when the configuration does not have it.
    pub fn node(&self, id: NodeId) -> Result<Node, UnknownNode> {
        self.nodes()
            .find(|node| node.id() == id)
            .cloned()
            .ok_or_else(|| UnknownNode::new(id, self.node_ids()))
    }

    /// The errors of this configuration's nodes from now on; see [`NodeErrors`].
    pub fn node_errors(&self) -> NodeErrors {
        // The nodes of one manager report to one place.
        let reports = self.any_node().map(|node| node.info().reports.clone());
        let reports = reports.unwrap_or_else(Reports::new);
        reports.listen(&self.0.tasks).of(self.node_ids())
    }

    /// The nodes of this configuration, and then those of `other`.
    pub fn union(&self, other: &Self) -> Self {
        self.with(other.nodes().cloned())
    }

    /// The nodes that are also in `other`.
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] when there is none.
    pub fn intersection(&self, other: &Self) -> Result<Self, ConfigurationError> {
        self.filtered(|node| other.contains(node.id()))
    }

    /// The nodes that are not in `other`.
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] when there is none.
    pub fn difference(&self, other: &Self) -> Result<Self, ConfigurationError> {
        self.filtered(|node| !other.contains(node.id()))
    }

    /// The nodes of this configuration, and then these of the same manager.
    pub fn with(&self, nodes: impl IntoIterator<Item = Node>) -> Self {
        let nodes = self.nodes().cloned().chain(nodes);
        Self::new(nodes, self.0.tasks.clone()).unwrap_or_else(|_| self.clone())
    }

    /// All nodes except these. Ids that are not in the configuration are ignored.
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] when none is left.
    pub fn without(
        &self,
        ids: impl IntoIterator<Item = NodeId>,
    ) -> Result<Self, ConfigurationError> {
        let ids: HashSet<NodeId> = ids.into_iter().collect();
        self.filtered(|node| !ids.contains(&node.id()))
    }

    /// All nodes except those that a call failed on: `configuration.without_failed(&error)`.
    ///
    /// A majority of the remaining nodes need not be a majority of this configuration. Retry with the original quorums:
    /// [`quorum_of(&configuration.majority())`](crate::AggregateCall::quorum_of).
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] when none is left.
    pub fn without_failed(
        &self,
        error: impl AsRef<[NodeError]>,
    ) -> Result<Self, ConfigurationError> {
        self.without(error.as_ref().iter().map(NodeError::node_id))
    }

    /// The first `n` nodes, or all if there are fewer.
    ///
    /// # Errors
    ///
    /// [`ConfigurationError::Empty`] when `n` is 0.
    pub fn first(&self, n: usize) -> Result<Self, ConfigurationError> {
        Self::new(self.nodes().take(n).cloned(), self.0.tasks.clone())
    }

    /// The nodes in the order of their ids.
    pub fn sorted_by_id(&self) -> Self {
        self.sorted_by_key(Node::id)
    }

    /// The nodes from the fastest to the slowest by [`Node::latency`], followed by those without a measurement.
    pub fn sorted_by_latency(&self) -> Self {
        self.sorted_by_key(|node| node.latency().unwrap_or(Duration::MAX))
    }

    /// The nodes that never failed, followed by the others in the order of their [`Node::last_error`], the most recent
    /// one last.
    pub fn sorted_by_error(&self) -> Self {
        self.sorted_by_key(|node| node.last_error().map(|error| error.at))
    }

    /// Returns the nodes in the order of their keys. The sort is stable, and calls `key` at most once per node, so the key
    /// may be a value that concurrent calls change, such as [`Node::latency`].
    pub fn sorted_by_key<K: Ord>(&self, key: impl FnMut(&Node) -> K) -> Self {
        let mut nodes: Vec<Node> = self.nodes().cloned().collect();
        nodes.sort_by_cached_key(key);
        Self::of_manager(nodes, self.0.tasks.clone())
    }

    /// The nodes in an order of your own. The sort is stable.
    ///
    /// # Panics
    ///
    /// May panic if `order` is not a total order, as when it compares values that change during the sort. Use
    /// [`sorted_by_key`](Self::sorted_by_key) for those.
    pub fn sorted_by(&self, order: impl FnMut(&Node, &Node) -> Ordering) -> Self {
        let mut nodes: Vec<Node> = self.nodes().cloned().collect();
        nodes.sort_by(order);
        Self::of_manager(nodes, self.0.tasks.clone())
    }

    /// Derives a configuration from this one with `derive`, at once and then every `interval`. The stream yields the
    /// result whenever its nodes or their order have changed. An error of `derive` is yielded in the same way.
    ///
    /// ```no_run
    /// # async fn example(manager: gorums_runtime::Manager) {
    /// use std::time::Duration;
    /// use futures::StreamExt;
    ///
    /// let all = manager.configuration();
    /// let mut fastest = all.watch(Duration::from_secs(1), |all| all.sorted_by_latency().first(3));
    /// while let Some(Ok(three)) = fastest.next().await {
    ///     println!("the fastest are {three:?}");
    /// }
    /// # }
    /// ```
    ///
    /// To follow nodes that are added and removed, let the function use
    /// [`Manager::configuration`](crate::Manager::configuration) instead of its argument.
    ///
    /// # Panics
    ///
    /// When `interval` is zero, and outside of a tokio runtime.
    pub fn watch<F>(&self, interval: Duration, derive: F) -> ConfigurationWatch<F>
    where
        F: FnMut(&Self) -> Result<Self, ConfigurationError>,
    {
        ConfigurationWatch::new(self.clone(), interval, derive)
    }

    fn filtered(&self, keep: impl Fn(&Node) -> bool) -> Result<Self, ConfigurationError> {
        let nodes = self.nodes().filter(|node| keep(node)).cloned();
        Self::new(nodes, self.0.tasks.clone())
    }

    /// How calls travel to the nodes, which are those of one manager.
    pub(crate) fn transport(&self) -> Transport {
        self.any_node()
            .map_or_else(Transport::default, Node::transport)
    }

    /// Any of the nodes, for what they have in common.
    pub(crate) fn any_node(&self) -> Option<&Node> {
        self.0.nodes.first()
    }

    /// The node at `index`, in their order. There has to be one.
    #[inline]
    pub(crate) fn node_at(&self, index: usize) -> &Node {
        &self.0.nodes[index]
    }

    /// The background work of the nodes' manager.
    pub(crate) fn tasks(&self) -> &Tasks {
        &self.0.tasks
    }
}

impl PartialEq for Configuration {
    fn eq(&self, other: &Self) -> bool {
        // The id is a 32-bit hash, so different sets can share one.
        self.id() == other.id()
            && self.size() == other.size()
            && self.node_ids().all(|id| other.contains(id))
    }
}

impl Eq for Configuration {}

impl Hash for Configuration {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id().hash(state);
    }
}

impl fmt::Debug for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Configuration")
            .field("id", &self.id())
            .field("nodes", &self.0.nodes)
            .finish()
    }
}

/// The id: `configuration 3007678522`.
impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "configuration {}", self.id())
    }
}

/// Why a configuration cannot be made.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigurationError {
    /// No node was given.
    #[error("a configuration needs at least one node")]
    Empty,
    /// The manager does not have a requested node.
    #[error(transparent)]
    UnknownNode(#[from] UnknownNode),
}

debug_is_text!(ConfigurationError);

/// A requested node does not exist.
#[derive(Clone, PartialEq, Eq)]
pub struct UnknownNode {
    id: NodeId,
    known: Vec<NodeId>,
}

debug_is_text!(UnknownNode);

impl UnknownNode {
    pub(crate) fn new(id: NodeId, known: impl IntoIterator<Item = NodeId>) -> Self {
        Self {
            id,
            known: known.into_iter().collect(),
        }
    }

    /// The id of the requested node.
    pub fn id(&self) -> NodeId {
        self.id
    }
}

impl fmt::Display for UnknownNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.known.is_empty() {
            return write!(f, "there is no node {}, nor any other", self.id);
        }
        write!(f, "there is no node {}; the nodes are", self.id)?;
        for (at, id) in self.known.iter().enumerate() {
            write!(f, "{} {id}", if at == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl std::error::Error for UnknownNode {}

/// The error of a call to a node that is not in the configuration.
impl From<UnknownNode> for NodeError {
    fn from(error: UnknownNode) -> Self {
        let status = Status::not_found(error.to_string());
        Self::new(error.id(), Arc::from("unknown"), status)
    }
}
