//! Enumeration of minimal quorums.

use std::collections::HashSet;
use std::ops::ControlFlow;

use crate::rule::Rule;
use crate::weight_table::Weight;
use crate::{NodeSet, QuorumSystem, Quorums};

/// The minimal quorums of a system, as returned by [`Quorums::minimal`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Minimal {
    /// The quorums, starting with those that contain the first nodes.
    pub quorums: Vec<NodeSet>,
    /// Whether the enumeration finished within the limit.
    pub is_complete: bool,
}

impl<N: Ord> Quorums<N> {
    /// Enumerates the minimal quorums: those that contain no smaller quorum.
    ///
    /// The enumeration stops after `limit` candidate sets. If a node appears more than once in the
    /// expression, this may yield fewer than `limit` quorums.
    ///
    /// ```
    /// use gorums_quorum::{QuorumSystem, Quorums};
    ///
    /// let system = Quorums::majority(["a", "b", "c"]);
    /// let minimal = system.minimal(100);
    /// let names = minimal.quorums.iter().map(|quorum| system.universe().nodes(quorum).copied().collect());
    /// assert_eq!(names.collect::<Vec<String>>(), ["ab", "ac", "bc"]);
    /// assert!(minimal.is_complete);
    /// ```
    pub fn minimal(&self, limit: usize) -> Minimal {
        let goals = Goals {
            goal: Goal::of(self.rule()),
            rest: None,
        };

        let mut seen = HashSet::new();
        let mut quorums = Vec::new();
        let mut remaining = limit;
        let outcome = goals.satisfy(&NodeSet::new(), &mut |set| {
            if remaining == 0 {
                return ControlFlow::Break(());
            }
            remaining -= 1;

            if self.is_minimal(set) {
                let is_new = seen.insert(set.clone());
                if is_new {
                    quorums.push(set.clone());
                }
            }
            ControlFlow::Continue(())
        });

        Minimal {
            quorums,
            is_complete: outcome.is_continue(),
        }
    }

    /// Returns whether the quorum `set` contains no smaller quorum.
    fn is_minimal(&self, set: &NodeSet) -> bool {
        let mut smaller = set.clone();
        set.iter().all(|node| {
            smaller.remove(node);
            let is_needed = !self.is_quorum(&smaller);
            smaller.insert(node);
            is_needed
        })
    }
}

/// A requirement that a partial quorum must still satisfy.
#[derive(Clone)]
enum Goal<'a> {
    /// A number of nodes to choose from a list.
    Nodes(usize, Vec<usize>),
    /// A weight to collect from a list of nodes.
    Weights(u128, &'a [Weight]),
    /// A number of rules to satisfy from a list.
    Rules(usize, &'a [Rule]),
}

impl<'a> Goal<'a> {
    fn of(rule: &'a Rule) -> Self {
        match rule {
            Rule::Nodes { min, of } => {
                let mut nodes: Vec<usize> = of.iter().collect();
                // Reversed because `satisfy` pops from the end.
                nodes.reverse();
                Self::Nodes(*min, nodes)
            }
            Rule::Weights { min, of } => Self::Weights(*min, of),
            Rule::Rules { min, of } => Self::Rules(*min, of),
        }
    }
}

/// A linked list of goals that must all be satisfied.
struct Goals<'a> {
    goal: Goal<'a>,
    rest: Option<&'a Goals<'a>>,
}

impl Goals<'_> {
    /// Calls `found` for each extension of `set` that satisfies the goals, until it breaks.
    fn satisfy(
        &self,
        set: &NodeSet,
        found: &mut impl FnMut(&NodeSet) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let rest = self.rest;
        match &self.goal {
            Goal::Nodes(0, _) | Goal::Weights(0, _) | Goal::Rules(0, _) => match rest {
                Some(rest) => rest.satisfy(set, found),
                None => found(set),
            },
            Goal::Nodes(min, nodes) => {
                if nodes.len() < *min {
                    return ControlFlow::Continue(());
                }

                let mut others = nodes.clone();
                while let Some(node) = others.pop() {
                    if others.len() + 1 < *min {
                        break;
                    }
                    let goal = Goal::Nodes(min - 1, others.clone());
                    Goals { goal, rest }.satisfy(&with_node(set, node), found)?;
                }
                ControlFlow::Continue(())
            }
            Goal::Weights(min, nodes) => {
                let mut others = *nodes;
                while let [node, next @ ..] = others {
                    let remaining: u128 = others.iter().map(|node| u128::from(node.weight)).sum();
                    if remaining < *min {
                        break;
                    }
                    let goal = Goal::Weights(min.saturating_sub(node.weight.into()), next);
                    Goals { goal, rest }.satisfy(&with_node(set, node.position), found)?;
                    others = next;
                }
                ControlFlow::Continue(())
            }
            Goal::Rules(min, rules) => {
                let mut others = *rules;
                while let [rule, next @ ..] = others
                    && others.len() >= *min
                {
                    let later = Goals {
                        goal: Goal::Rules(min - 1, next),
                        rest,
                    };
                    let now = Goals {
                        goal: Goal::of(rule),
                        rest: Some(&later),
                    };
                    now.satisfy(set, found)?;
                    others = next;
                }
                ControlFlow::Continue(())
            }
        }
    }
}

fn with_node(set: &NodeSet, node: usize) -> NodeSet {
    let mut set = set.clone();
    set.insert(node);
    set
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::QuorumError;

    #[test]
    fn truncated_enumeration_is_marked_incomplete() {
        let system = Quorums::majority(0..40);
        let minimal = system.minimal(50);
        assert_eq!((minimal.quorums.len(), minimal.is_complete), (50, false));
    }

    #[test]
    fn large_systems_with_few_quorums_are_enumerated() -> Result<(), QuorumError> {
        let rows = (0..32).map(|row| (0..32).map(move |column| row * 32 + column));
        let minimal = Quorums::row(rows)?.minimal(100);
        assert_eq!((minimal.quorums.len(), minimal.is_complete), (32, true));
        Ok(())
    }
}
