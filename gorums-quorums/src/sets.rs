//! Enumeration of quorums within a work limit.

use std::collections::HashSet;
use std::fmt::Display;
use std::ops::ControlFlow;
use std::sync::Arc;

use gorums_quorum::{NodeSet, QuorumSystem, Quorums, Universe};

/// The result of an enumeration.
#[derive(Clone, Debug)]
pub(crate) struct Sets {
    pub(crate) sets: Arc<[NodeSet]>,
    /// Whether all sets were enumerated.
    pub(crate) is_complete: bool,
}

/// The maximum number of node and operator evaluations per enumeration: about one second of work.
const MAX_EVALUATIONS: usize = 300_000_000;

/// The maximum total size of all sets, which bounds the size of the linear program.
const MAX_TOTAL_NODES: usize = 2_000_000;

/// Enumerates the minimal quorums of `rule`, as positions in `universe`.
pub(crate) fn enumerate<N: Ord + Clone + Display>(
    rule: &Quorums<N>,
    universe: &Universe<N>,
    limit: usize,
) -> Sets {
    let nodes = rule.universe().len().max(1);
    // The minimality check evaluates the rule once per node. The length of the rule's text
    // estimates the cost of one evaluation.
    let work = nodes.saturating_mul(rule.to_string().len().max(1));
    let limit = limit
        .min(MAX_EVALUATIONS / work)
        .min(MAX_TOTAL_NODES / nodes)
        .max(1);

    let mut minimal = rule.minimal(limit);
    if !minimal.is_complete
        && let Some(quorums) = subsets(rule, limit)
    {
        minimal.quorums = quorums;
        minimal.is_complete = true;
    }
    if !minimal.is_complete {
        add_balanced(rule, &mut minimal.quorums, limit);
    }

    let sets = minimal
        .quorums
        .iter()
        .map(|quorum| universe.set(rule.universe().nodes(quorum)))
        .collect();
    Sets {
        sets,
        is_complete: minimal.is_complete,
    }
}

/// Finds the minimal quorums by trying all subsets. Returns `None` if there are too many subsets or
/// more than `limit` quorums.
///
/// This helps if nodes appear several times in the expression, because `Quorums::minimal` then
/// reaches the same few quorums in many ways.
fn subsets<N: Ord + Display>(rule: &Quorums<N>, limit: usize) -> Option<Vec<NodeSet>> {
    let nodes = rule.universe().len();
    let sets = 1_usize.checked_shl(u32::try_from(nodes).ok()?)?;
    let work = sets.checked_mul(rule.to_string().len())?;
    if work > MAX_EVALUATIONS {
        return None;
    }

    let mut found = Vec::new();
    let all = rule.universe().all();
    let end = extend(rule, &mut NodeSet::new(), &all, 0, &mut |quorum| {
        if found.len() == limit {
            return ControlFlow::Break(());
        }
        found.push(quorum.clone());
        ControlFlow::Continue(())
    });
    end.is_continue().then_some(found)
}

/// Visits the minimal quorums that extend `set` with nodes from `open` at positions `next..`.
fn extend<N: Ord>(
    rule: &Quorums<N>,
    set: &mut NodeSet,
    open: &NodeSet,
    next: usize,
    visit: &mut impl FnMut(&NodeSet) -> ControlFlow<()>,
) -> ControlFlow<()> {
    if rule.is_quorum(set) {
        return if is_minimal(rule, set) {
            visit(set)
        } else {
            ControlFlow::Continue(())
        };
    }
    if !open.contains(next) || !rule.is_quorum(open) {
        return ControlFlow::Continue(());
    }

    // Try the sets with the next node, and then those without it.
    set.insert(next);
    extend(rule, set, open, next + 1, visit)?;
    set.remove(next);

    let mut open = open.clone();
    open.remove(next);
    extend(rule, set, &open, next + 1, visit)
}

fn is_minimal<N: Ord>(rule: &Quorums<N>, quorum: &NodeSet) -> bool {
    quorum.iter().all(|node| {
        let mut rest = quorum.clone();
        rest.remove(node);
        !rule.is_quorum(&rest)
    })
}

/// The number of balanced quorums to pick per node.
const PICKS_PER_NODE: usize = 20;

/// Replaces the tail of a truncated enumeration with quorums that use all nodes about equally. The
/// first enumerated quorums mostly contain the same nodes.
fn add_balanced<N: Ord + Clone>(rule: &Quorums<N>, quorums: &mut Vec<NodeSet>, limit: usize) {
    let universe = rule.universe();
    // At most half of the quorums are replaced.
    let picks = universe
        .len()
        .saturating_mul(PICKS_PER_NODE)
        .min(limit.div_ceil(2));

    let mut uses = vec![0; universe.len()];
    let mut added = Vec::new();
    let mut seen = HashSet::new();
    for _ in 0..picks {
        let least_used = rule.pick(|node| universe.position(node).map(|position| uses[position]));
        let Some(quorum) = least_used else {
            return;
        };

        for position in quorum.iter() {
            uses[position] += 1;
        }
        if seen.insert(quorum.clone()) {
            added.push(quorum);
        }
    }

    quorums.retain(|quorum| !seen.contains(quorum));
    quorums.truncate(limit - added.len());
    quorums.extend(added);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enumeration_is_complete_despite_repeated_nodes() -> Result<(), gorums_quorum::ParseError> {
        let some = "choose(3, [a & b | c & d, a & d | b & e, c & e | f & a, e & f | b & c])";
        let often: Vec<String> = (0..4).map(|node| format!("({some} | {node})")).collect();
        let rule: Quorums<String> = often.join(" & ").parse()?;
        let few = rule.minimal(1_000);
        assert!(!few.is_complete);

        let found = enumerate(&rule, rule.universe(), 1_000);
        assert!(found.is_complete);
        let once: HashSet<&NodeSet> = found.sets.iter().collect();
        assert_eq!(once.len(), found.sets.len());
        assert!(found.sets.iter().all(|set| is_minimal(&rule, set)));
        assert!(few.quorums.iter().all(|set| once.contains(set)));
        Ok(())
    }

    #[test]
    fn truncated_enumeration_covers_every_node() {
        let majority = Quorums::majority(0..40);
        let sets = enumerate(&majority, majority.universe(), 200);
        assert_eq!((sets.sets.len(), sets.is_complete), (200, false));
        assert!(sets.sets.iter().all(|set| majority.is_quorum(set)));

        let with = |node| sets.sets.iter().filter(|set| set.contains(node)).count();
        // Without balancing, every enumerated quorum would contain node 0.
        assert!(with(0) < 200 && (0..40).all(|node| with(node) > 0));
    }
}
