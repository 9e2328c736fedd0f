//! The read or write quorums of a system.

use std::fmt::Display;

use gorums_quorum::{NodeSet, QuorumSystem, Quorums, Universe};

use crate::sets::{Sets, enumerate};

/// The read or write quorums, with positions in the combined universe of both.
#[derive(Clone, Debug)]
pub(crate) struct Family<N: Display> {
    rule: Quorums<N>,
    /// Maps combined positions to those of `rule`. `None` if the universes are equal.
    positions: Option<Vec<Option<usize>>>,
    /// The minimal quorums.
    pub(crate) minimal: Sets,
}

impl<N: Ord + Clone + Display> Family<N> {
    /// Enumerates up to `limit` minimal quorums.
    pub(crate) fn new(rule: &Quorums<N>, universe: &Universe<N>, limit: usize) -> Self {
        let own = rule.universe();
        let positions = if **own == **universe {
            None
        } else {
            Some(universe.iter().map(|node| own.position(node)).collect())
        };

        Self {
            rule: rule.clone(),
            positions,
            minimal: enumerate(rule, universe, limit),
        }
    }

    /// Returns whether `nodes` contain a quorum.
    pub(crate) fn is_quorum(&self, nodes: &NodeSet) -> bool {
        match &self.positions {
            None => self.rule.is_quorum(nodes),
            Some(positions) => {
                let in_rule = nodes.iter().filter_map(|node| *positions.get(node)?);
                self.rule.is_quorum(&in_rule.collect())
            }
        }
    }

    /// Returns the size of the smallest quorum, or an upper bound if the enumeration is incomplete.
    pub(crate) fn smallest(&self) -> usize {
        smallest(&self.rule, &self.minimal)
    }
}

/// Returns the size of the smallest known quorum of `rule`. `minimal` may be incomplete.
pub(crate) fn smallest<N: Ord>(rule: &Quorums<N>, minimal: &Sets) -> usize {
    let picked = rule.pick(|_| Some(0)).map(|quorum| quorum.len());
    let sizes = minimal.sets.iter().map(NodeSet::len);
    sizes.chain(picked).min().unwrap_or_default()
}
