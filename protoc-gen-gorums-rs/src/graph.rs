//! Graph algorithms for imports and message references.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use petgraph::algo::kosaraju_scc;
use petgraph::graph::DiGraph;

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

/// The strongly connected components of a graph of names.
pub(crate) struct Components<'a> {
    ranks: HashMap<&'a str, usize>,
}

impl<'a> Components<'a> {
    pub(crate) fn new(edges: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut graph = DiGraph::<&str, ()>::new();
        let mut nodes = HashMap::new();
        for (from, to) in edges {
            let source = *nodes.entry(from).or_insert_with(|| graph.add_node(from));
            let target = *nodes.entry(to).or_insert_with(|| graph.add_node(to));
            graph.add_edge(source, target, ());
        }

        let mut ranks = HashMap::new();
        // Unlike `tarjan_scc`, this is iterative, so a long chain cannot overflow the stack.
        for (rank, component) in kosaraju_scc(&graph).into_iter().enumerate() {
            ranks.extend(component.into_iter().map(|node| (graph[node], rank)));
        }

        Self { ranks }
    }

    /// Returns a sort key that orders each node after its successors, except within a cycle.
    pub(crate) fn rank(&self, name: &str) -> Option<usize> {
        self.ranks.get(name).copied()
    }

    /// Returns whether an edge of the graph is part of a cycle.
    pub(crate) fn is_cyclic(&self, from: &str, to: &str) -> bool {
        self.rank(from) == self.rank(to)
    }
}
