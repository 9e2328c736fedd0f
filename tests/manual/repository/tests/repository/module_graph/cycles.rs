use std::collections::{BTreeMap, BTreeSet};

/// Returns the strongly connected components that have more than one node.
pub(super) fn cycles<'a>(
    edges: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<BTreeSet<&'a str>> {
    let mut successors: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (from, to) in edges {
        successors.entry(from).or_default().insert(to);
    }
    let reached: BTreeMap<&str, BTreeSet<&str>> = successors
        .keys()
        .map(|node| (*node, reach(node, &successors)))
        .collect();
    let mut cycles = Vec::new();
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    for (node, reach) in &reached {
        if !reach.contains(node) || seen.contains(node) {
            continue;
        }
        let cycle: BTreeSet<&str> = reach
            .iter()
            .copied()
            .filter(|other| reached.get(other).is_some_and(|back| back.contains(node)))
            .collect();
        seen.extend(&cycle);
        if cycle.len() > 1 {
            cycles.push(cycle);
        }
    }
    cycles
}

/// Returns the nodes reachable from `start` in one or more steps.
fn reach<'a>(
    start: &'a str,
    successors: &BTreeMap<&'a str, BTreeSet<&'a str>>,
) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut next = vec![start];
    while let Some(node) = next.pop() {
        for to in successors.get(node).into_iter().flatten() {
            if reached.insert(*to) {
                next.push(to);
            }
        }
    }
    reached
}

#[test]
fn cycle_contains_only_mutually_reachable_nodes() {
    let edges = [
        ("a", "b"),
        ("b", "c"),
        ("c", "a"),
        ("c", "d"),
        ("d", "e"),
        ("x", "a"),
    ];
    assert_eq!(cycles(edges.into_iter()), [BTreeSet::from(["a", "b", "c"])]);
}

#[test]
fn self_edge_is_not_a_cycle() {
    assert!(cycles([("a", "a"), ("a", "b")].into_iter()).is_empty());
}
