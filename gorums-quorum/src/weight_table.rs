//! The weights of a weighted threshold.

use std::ops::Deref;

use crate::NodeSet;

/// A node and its weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Weight {
    pub(crate) position: usize,
    pub(crate) weight: u64,
}

/// A list of distinct nodes with their weights. It is indexed, so that weighing a set visits only
/// that set's nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct WeightTable {
    nodes: Box<[Weight]>,
    positions: NodeSet,
    by_position: Box<[u64]>,
    total: u128,
}

impl WeightTable {
    pub(crate) fn total(&self) -> u128 {
        self.total
    }

    /// Returns the combined weight of `set`. Nodes outside the table weigh nothing.
    pub(crate) fn weigh(&self, set: &NodeSet) -> u128 {
        let positions = self.positions.intersection(set);
        positions
            .map(|position| u128::from(self.by_position[position]))
            .sum()
    }
}

impl FromIterator<Weight> for WeightTable {
    fn from_iter<I: IntoIterator<Item = Weight>>(nodes: I) -> Self {
        let nodes: Box<[Weight]> = nodes.into_iter().collect();

        let len = nodes.iter().map(|node| node.position + 1).max();
        let mut by_position = vec![0; len.unwrap_or(0)];
        for node in &nodes {
            by_position[node.position] = node.weight;
        }

        Self {
            positions: nodes.iter().map(|node| node.position).collect(),
            by_position: by_position.into(),
            total: nodes.iter().map(|node| u128::from(node.weight)).sum(),
            nodes,
        }
    }
}

impl Deref for WeightTable {
    type Target = [Weight];

    fn deref(&self) -> &[Weight] {
        &self.nodes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_weighs_as_much_as_its_listed_nodes() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let listed: NodeSet = (0..rng.usize(..400)).filter(|_| rng.bool()).collect();
            let set: NodeSet = (0..rng.usize(..400)).filter(|_| rng.bool()).collect();
            let table: WeightTable = listed
                .iter()
                .map(|position| Weight {
                    position,
                    weight: rng.u64(..),
                })
                .collect();

            let selected = table.iter().filter(|node| set.contains(node.position));
            let expected: u128 = selected.map(|node| u128::from(node.weight)).sum();
            assert_eq!(table.weigh(&set), expected, "seed {seed}");
            assert_eq!(table.weigh(&listed), table.total(), "seed {seed}");
        }
    }
}
