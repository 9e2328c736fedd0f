//! Selection of a low-cost quorum.

use crate::rule::Rule;
use crate::{NodeSet, QuorumSystem, Quorums};

/// The cost of a set of nodes: its highest node cost, with ties broken by its size.
type Cost = (u64, usize);

impl<N: Ord> Quorums<N> {
    /// Picks a quorum, trying to minimize the cost of its most expensive node.
    ///
    /// `cost` returns `None` for a node that is unavailable. If the available nodes contain no
    /// quorum, this returns `None`.
    ///
    /// Use latencies as costs to get the fastest quorum, or random numbers to get a random one. The
    /// result is optimal if every node appears only once in the expression. Otherwise, as in
    /// `a & b | a & c`, it is a heuristic.
    ///
    /// ```
    /// use gorums_quorum::{QuorumSystem, Quorums};
    ///
    /// let system = Quorums::row([[1, 2], [3, 4]])?;
    /// let latency = |node: &i32| (*node != 3).then_some(*node as u64);
    /// let picked = system.pick(latency).unwrap();
    /// assert_eq!(system.universe().nodes(&picked).collect::<Vec<_>>(), [&1, &2]);
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    pub fn pick(&self, mut cost: impl FnMut(&N) -> Option<u64>) -> Option<NodeSet> {
        let costs: Vec<Option<u64>> = self.universe().iter().map(&mut cost).collect();
        let (_, mut picked) = cheapest(self.rule(), &costs)?;

        // Drop redundant nodes: a node picked for one subrule may also satisfy another.
        let mut order: Vec<usize> = picked.iter().collect();
        order.sort_by_key(|&position| std::cmp::Reverse(costs[position]));
        for position in order {
            picked.remove(position);
            if !self.is_quorum(&picked) {
                picked.insert(position);
            }
        }
        Some(picked)
    }
}

fn cheapest(rule: &Rule, costs: &[Option<u64>]) -> Option<(Cost, NodeSet)> {
    match rule {
        Rule::Nodes { min, of } => {
            let mut nodes: Vec<(u64, usize)> = of
                .iter()
                .filter_map(|position| Some((costs[position]?, position)))
                .collect();
            nodes.sort_unstable();

            let picked = nodes.get(..*min)?;
            let cost = picked.last().map_or(0, |(cost, _)| *cost);
            let set = picked.iter().map(|(_, position)| *position).collect();
            Some(((cost, *min), set))
        }
        Rule::Weights { min, of } => {
            let mut nodes: Vec<_> = of
                .iter()
                .filter_map(|node| Some((costs[node.position]?, node)))
                .collect();
            nodes.sort_unstable_by_key(|(cost, node)| (*cost, std::cmp::Reverse(node.weight)));

            let mut weight = 0;
            let mut max_cost = 0;
            let mut set = NodeSet::new();
            for (cost, node) in nodes {
                if weight >= *min {
                    break;
                }
                weight += u128::from(node.weight);
                max_cost = cost;
                set.insert(node.position);
            }
            (weight >= *min).then(|| ((max_cost, set.len()), set))
        }
        Rule::Rules { min, of } => {
            let mut sets: Vec<(Cost, NodeSet)> =
                of.iter().filter_map(|rule| cheapest(rule, costs)).collect();
            sets.sort_by_key(|(cost, _)| *cost);

            let mut max_cost = 0;
            let mut all = NodeSet::new();
            for ((cost, _), set) in sets.get(..*min)? {
                max_cost = max_cost.max(*cost);
                all.extend_from(set);
            }
            Some(((max_cost, all.len()), all))
        }
    }
}
