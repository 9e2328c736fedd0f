//! The nodes that a call is addressed to.

use crate::client::configuration::Configuration;
use crate::client::node::Node;
use crate::client::options::DEFAULT_REPLY_LIMIT;
use crate::util::Tasks;
use crate::wire::Capacity;

/// The destination of a call.
pub(crate) enum Target {
    Configuration(Configuration),
    Node(Node),
}

impl Target {
    #[inline]
    pub(crate) fn nodes(&self) -> &[Node] {
        match self {
            Self::Configuration(configuration) => configuration.as_slice(),
            Self::Node(node) => std::slice::from_ref(node),
        }
    }

    /// Returns the task group whose closing ends the call.
    pub(crate) fn tasks(&self) -> &Tasks {
        match self {
            Self::Configuration(configuration) => configuration.tasks(),
            Self::Node(node) => node.tasks(),
        }
    }
}

/// Returns the limit on the streamed replies that a call to `nodes` buffers for each.
#[inline]
pub(crate) fn reply_limit(nodes: &[Node]) -> Capacity {
    match nodes.first() {
        Some(node) => node.manager_options().reply_limit,
        None => DEFAULT_REPLY_LIMIT,
    }
}

/// The nodes that a call contacts next.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Recipients<'a> {
    /// All nodes, at the start of the call.
    All,
    /// The nodes at these indices.
    At(&'a [usize]),
}

impl Recipients<'_> {
    /// Returns the node indices for a call to `size` nodes.
    #[inline]
    pub(super) fn indices(self, size: usize) -> impl Iterator<Item = usize> + Clone {
        let len = match self {
            Self::All => size,
            Self::At(indices) => indices.len(),
        };
        (0..len).map(move |position| match self {
            Self::All => position,
            Self::At(indices) => indices[position],
        })
    }
}
