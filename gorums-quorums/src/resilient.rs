//! Enumeration of `f`-resilient quorums.

use std::ops::ControlFlow;

use gorums_quorum::NodeSet;

/// The maximum number of set comparisons in one enumeration.
const MAX_STEPS: usize = 20_000_000;

/// Returns up to `limit` minimal sets that remain quorums after any `f` of their nodes fail, and
/// whether the list is complete.
///
/// A blocking set intersects every quorum, and a set is a quorum exactly if it intersects every
/// blocking set. A set is therefore `f`-resilient if it contains `f + 1` nodes of each blocking
/// set. `blocking` must be complete.
pub(crate) fn resilient(
    blocking: &[NodeSet],
    nodes: usize,
    f: usize,
    limit: usize,
) -> (Vec<NodeSet>, bool) {
    let mut search = Search {
        blocking,
        min_overlap: f.saturating_add(1),
        limit,
        steps_left: MAX_STEPS,
        found: Vec::new(),
    };
    let end = search.extend(&NodeSet::new(), &NodeSet::first(nodes));

    let mut found = search.found;
    found.sort_by_cached_key(|set| set.iter().collect::<Vec<_>>());
    (found, end.is_continue())
}

struct Search<'a> {
    blocking: &'a [NodeSet],
    /// The number of nodes required from each blocking set.
    min_overlap: usize,
    limit: usize,
    steps_left: usize,
    found: Vec<NodeSet>,
}

impl Search<'_> {
    /// Finds all extensions of `set` by nodes from `free` that have enough nodes of each blocking
    /// set.
    fn extend(&mut self, set: &NodeSet, free: &NodeSet) -> ControlFlow<()> {
        self.steps_left = match self.steps_left.checked_sub(self.blocking.len() + 1) {
            Some(steps_left) => steps_left,
            None => return ControlFlow::Break(()),
        };

        let unmet = self
            .blocking
            .iter()
            .find(|blocking| set.common(blocking) < self.min_overlap);
        let Some(unmet) = unmet else {
            return self.record(set);
        };

        // Remove each tried node from `free`, so that no set is found twice.
        let mut free = free.clone();
        for node in unmet.iter().filter(|&node| !set.contains(node)) {
            if set.common(unmet) + free.common(unmet) < self.min_overlap {
                break;
            }

            let was_free = free.remove(node);
            if was_free {
                let mut larger = set.clone();
                larger.insert(node);
                self.extend(&larger, &free)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Records a resilient set if it is minimal. Ends the search if that would exceed the limit.
    fn record(&mut self, set: &NodeSet) -> ControlFlow<()> {
        if self.is_minimal(set) {
            if self.found.len() == self.limit {
                return ControlFlow::Break(());
            }
            self.found.push(set.clone());
        }
        ControlFlow::Continue(())
    }

    /// Returns whether every node of `set` is needed.
    fn is_minimal(&self, set: &NodeSet) -> bool {
        let mut needed = NodeSet::new();
        for blocking in self.blocking {
            if set.common(blocking) == self.min_overlap {
                needed.extend(set.iter().filter(|&node| blocking.contains(node)));
            }
        }
        set.is_subset(&needed)
    }
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;
    use gorums_quorum::{QuorumSystem, Quorums};

    use super::*;

    /// Generates a random system over up to `nodes` nodes.
    fn random(rng: &mut Rng, nodes: u32, depth: usize) -> Quorums<u32> {
        if depth == 0 || rng.f32() < 0.2 {
            return Quorums::node(rng.u32(0..nodes));
        }

        let count = rng.usize(2..=4);
        let parts: Vec<_> = (0..count).map(|_| random(rng, nodes, depth - 1)).collect();
        let any = parts.clone().into_iter().reduce(Quorums::or);
        let chosen = Quorums::choose(rng.usize(1..=count), parts).ok().or(any);
        chosen.unwrap_or_else(|| Quorums::node(0))
    }

    fn survives(system: &Quorums<u32>, set: &NodeSet, f: usize) -> bool {
        if !system.is_quorum(set) {
            return false;
        }
        f == 0
            || set.iter().all(|failed| {
                let mut rest = set.clone();
                rest.remove(failed);
                survives(system, &rest, f - 1)
            })
    }

    #[test]
    fn resilient_sets_match_brute_force() {
        let mut rng = Rng::with_seed(7);
        for round in 0..150 {
            let system = random(&mut rng, 6, 3);
            let nodes = system.nodes().len();
            let f = round % 3;
            let blocking = system.dual().minimal(10_000);
            let (found, is_complete) = resilient(&blocking.quorums, nodes, f, 10_000);
            assert!(is_complete);

            let surviving: Vec<NodeSet> = (0..1_usize << nodes)
                .map(|bits| (0..nodes).filter(|node| bits >> node & 1 == 1).collect())
                .filter(|set| survives(&system, set, f))
                .collect();
            let is_minimal = |set: &&NodeSet| {
                let mut others = surviving.iter();
                !others.any(|other| other != *set && other.is_subset(set))
            };
            let mut expected: Vec<_> = surviving.iter().filter(is_minimal).cloned().collect();
            expected.sort_by_cached_key(|set| set.iter().collect::<Vec<_>>());
            assert_eq!(found, expected, "{system:?}, f = {f}");
        }
    }

    #[test]
    fn truncated_enumeration_is_marked_incomplete() {
        let blocking = Quorums::majority(0..12).dual().minimal(10_000).quorums;
        let (found, is_complete) = resilient(&blocking, 12, 1, 20);
        assert_eq!((found.len(), is_complete), (20, false));
    }
}
