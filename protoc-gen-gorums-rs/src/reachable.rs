//! Graph algorithms for imports and message references.

use std::collections::HashSet;
use std::hash::Hash;

/// Returns the nodes reachable from `from`, inclusive. `next` returns a node's successors.
pub(crate) fn reachable<T: Copy + Eq + Hash, N: IntoIterator<Item = T>>(
    from: impl IntoIterator<Item = T>,
    next: impl Fn(T) -> N,
) -> HashSet<T> {
    let mut open: Vec<T> = from.into_iter().collect();
    let mut reached = HashSet::new();
    while let Some(node) = open.pop() {
        if reached.insert(node) {
            open.extend(next(node));
        }
    }
    reached
}
