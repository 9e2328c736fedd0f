//! The quorum intersection check.

use std::fmt;

use crate::rule::{Rule, Selection};
use crate::{Disjoint, NodeSet, QuorumError, Quorums, Universe};

/// The maximum number of node assignments that the search examines.
const MAX_STEPS: usize = 2_000_000;

/// Checks that any choice of one quorum from each of `systems` has at least `common` nodes in
/// common.
///
/// Use 1 for read and write quorums, and `f + 1` or `2f + 1` for Byzantine systems. Fast Paxos
/// requires any two fast quorums and any classic quorum to share a node:
///
/// ```
/// use gorums_quorum::{Quorums, check_common};
///
/// let classic = Quorums::majority(1..=5);
/// let fast = Quorums::fast(3, 1..=5)?;
/// check_common(&[&classic, &fast, &fast], 1)?;
///
/// let slow = Quorums::majority(1..=5);
/// let error = check_common(&[&classic, &slow, &slow], 1).unwrap_err();
/// assert_eq!(error.to_string(), "the quorums {2, 3, 4} and {1, 4, 5} and {1, 2, 3} have no node in common");
/// # Ok::<(), gorums_quorum::QuorumError>(())
/// ```
///
/// The search groups interchangeable nodes, so it can check systems with a thousand nodes if there
/// are few distinct roles.
///
/// # Errors
///
/// Returns [`QuorumError::Disjoint`] with a counterexample if the check fails, or
/// [`QuorumError::Undecided`] if there are too many sets to examine.
pub fn check_common<N: Ord + Clone + fmt::Display>(
    systems: &[&Quorums<N>],
    common: usize,
) -> Result<(), QuorumError> {
    let nodes = systems.iter().flat_map(|system| system.nodes());
    let universe: Universe<N> = nodes.cloned().collect();
    let rules: Vec<Rule> = systems
        .iter()
        .map(|system| system.rule_in(&universe))
        .collect();

    // A counterexample has at most this many nodes in common.
    let Some(budget) = common.checked_sub(1) else {
        return Ok(());
    };

    // Two systems intersect if one implies the dual of the other. That spares the search.
    if budget == 0
        && let [one, other] = &rules[..]
        && (one.implies(&other.dual()) || other.implies(&one.dual()))
    {
        return Ok(());
    }

    let mut search = Search {
        excluded: vec![NodeSet::new(); rules.len()],
        classes: classes(&rules, universe.len()),
        rules,
        steps_left: MAX_STEPS,
    };
    match search.exclude(0, budget) {
        Err(TooManySteps) => Err(QuorumError::Undecided { steps: MAX_STEPS }),
        Ok(false) => Ok(()),
        Ok(true) => Err(QuorumError::Disjoint(
            search.counterexample(&universe, common),
        )),
    }
}

/// Partitions the nodes into classes that are interchangeable in all rules.
fn classes(rules: &[Rule], nodes: usize) -> Vec<Vec<usize>> {
    // A node's role lists the leaves that contain it, each with the node's weight in that leaf.
    let mut roles: Vec<Vec<(usize, u64)>> = vec![Vec::new(); nodes];
    let mut leaf_index = 0;
    for rule in rules {
        rule.for_each_leaf(&mut |leaf| {
            match leaf {
                Rule::Nodes { of, .. } => {
                    for position in of.iter() {
                        roles[position].push((leaf_index, 0));
                    }
                }
                Rule::Weights { of, .. } => {
                    for node in of.iter() {
                        roles[node.position].push((leaf_index, node.weight));
                    }
                }
                Rule::Rules { .. } => {}
            }
            leaf_index += 1;
        });
    }

    let mut positions: Vec<usize> = (0..nodes).collect();
    positions.sort_by_key(|&position| &roles[position]);
    positions
        .chunk_by(|&a, &b| roles[a] == roles[b])
        .map(<[usize]>::to_vec)
        .collect()
}

struct TooManySteps;

/// A backtracking search for quorums with a small intersection. Every node outside the intersection
/// is excluded from one of the quorums.
struct Search {
    rules: Vec<Rule>,
    classes: Vec<Vec<usize>>,
    /// The nodes excluded from each rule's quorum.
    excluded: Vec<NodeSet>,
    steps_left: usize,
}

impl Search {
    /// Searches for quorums that share at most `budget` nodes from `classes[class..]`. On success,
    /// the quorums are the complements of `excluded`.
    fn exclude(&mut self, class: usize, budget: usize) -> Result<bool, TooManySteps> {
        let Some(nodes) = self.classes.get(class) else {
            return Ok(true);
        };
        let nodes = nodes.clone();

        // Try large intersections first: a shared node helps every quorum.
        for common in (0..=budget.min(nodes.len())).rev() {
            if self.split(class, 0, &nodes[common..], budget - common)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Excludes each of `nodes`, which belong to `class`, from the quorum of one of
    /// `rules[rule..]`.
    fn split(
        &mut self,
        class: usize,
        rule: usize,
        nodes: &[usize],
        budget: usize,
    ) -> Result<bool, TooManySteps> {
        let is_last = rule + 1 == self.rules.len();
        let min_count = if is_last { nodes.len() } else { 0 };
        for count in min_count..=nodes.len() {
            self.steps_left = self.steps_left.checked_sub(1).ok_or(TooManySteps)?;

            let before = self.excluded[rule].clone();
            self.excluded[rule].extend(nodes[..count].iter().copied());
            if !self.rules[rule].is_satisfied_by(Selection::NotIn(&self.excluded[rule])) {
                // Rules are monotone, so excluding more nodes cannot help.
                self.excluded[rule] = before;
                return Ok(false);
            }

            let found = if is_last {
                self.exclude(class + 1, budget)?
            } else {
                self.split(class, rule + 1, &nodes[count..], budget)?
            };
            if found {
                return Ok(true);
            }
            self.excluded[rule] = before;
        }
        Ok(false)
    }

    /// Reduces the quorums that the search found to minimal ones.
    fn counterexample<N: Ord + fmt::Display>(
        &self,
        universe: &Universe<N>,
        required: usize,
    ) -> Disjoint {
        let mut common = universe.all();
        let mut quorums = Vec::new();
        for (rule, excluded) in self.rules.iter().zip(&self.excluded) {
            let mut quorum = universe.all();
            quorum.subtract(excluded);
            for node in (0..universe.len()).rev() {
                let was_member = quorum.remove(node);
                if was_member && !rule.is_satisfied_by(Selection::In(&quorum)) {
                    quorum.insert(node);
                }
            }

            let mut outside_quorum = common.clone();
            outside_quorum.subtract(&quorum);
            common.subtract(&outside_quorum);
            quorums.push(universe.nodes(&quorum).map(N::to_string).collect());
        }

        Disjoint {
            quorums,
            common: common.len(),
            required,
        }
    }
}
