//! The nodes of a quorum system.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use crate::NodeSet;

/// The sorted, distinct nodes of a quorum system.
///
/// A [`NodeSet`] refers to nodes by their positions in the universe.
///
/// A `Universe` is cheap to clone.
#[derive(PartialEq, Eq, Hash)]
pub struct Universe<N>(Arc<[N]>);

impl<N: Ord> Universe<N> {
    /// Returns the position of `node`, or `None` if it is not in the universe.
    pub fn position(&self, node: &N) -> Option<usize> {
        self.0.binary_search(node).ok()
    }

    /// Converts `nodes` to a set of positions. Nodes outside the universe are ignored.
    pub fn set<'a>(&self, nodes: impl IntoIterator<Item = &'a N>) -> NodeSet
    where
        N: 'a,
    {
        let nodes = nodes.into_iter();
        nodes.filter_map(|node| self.position(node)).collect()
    }
}

impl<N> Universe<N> {
    /// Iterates over the nodes in `set`, in ascending order.
    pub fn nodes<'a>(&'a self, set: &'a NodeSet) -> impl Iterator<Item = &'a N> {
        set.iter().filter_map(|position| self.0.get(position))
    }

    /// Returns the set of all nodes.
    pub fn all(&self) -> NodeSet {
        NodeSet::first(self.0.len())
    }

    /// Returns whether both universes share one allocation. This implies equality and is faster
    /// than comparing their nodes.
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl<N: Ord> FromIterator<N> for Universe<N> {
    fn from_iter<I: IntoIterator<Item = N>>(nodes: I) -> Self {
        let mut nodes: Vec<N> = nodes.into_iter().collect();
        nodes.sort_unstable();
        nodes.dedup();
        Self(nodes.into())
    }
}

impl<N> Deref for Universe<N> {
    type Target = [N];

    fn deref(&self) -> &[N] {
        &self.0
    }
}

impl<N> Clone for Universe<N> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<N: fmt::Debug> fmt::Debug for Universe<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.iter()).finish()
    }
}
