//! Enumeration of the quorum systems in which each node appears once.

use std::ops::ControlFlow;

/// A tree of thresholds. Its leaves are classes of interchangeable nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tree {
    /// A node of the given class.
    Node(usize),
    /// A threshold over two or more subtrees.
    Choose { min: usize, of: Vec<Tree> },
}

impl Tree {
    /// Returns the nesting depth.
    pub(crate) fn height(&self) -> usize {
        match self {
            Self::Node(_) => 0,
            Self::Choose { of, .. } => 1 + of.iter().map(Self::height).max().unwrap_or_default(),
        }
    }

    /// Returns the size of the smallest quorum.
    pub(crate) fn smallest(&self) -> usize {
        self.sum_of_smallest(|min, _| min)
    }

    /// Returns the size of the dual's smallest quorum.
    pub(crate) fn smallest_of_dual(&self) -> usize {
        self.sum_of_smallest(|min, subtrees| subtrees + 1 - min)
    }

    /// Returns the size of the smallest quorum if each threshold needs `needed(min, subtrees)` of
    /// its subtrees.
    fn sum_of_smallest(&self, needed: fn(usize, usize) -> usize) -> usize {
        match self {
            Self::Node(_) => 1,
            Self::Choose { min, of } => {
                let sizes = of.iter().map(|tree| tree.sum_of_smallest(needed));
                let mut sizes: Vec<usize> = sizes.collect();
                sizes.sort_unstable();
                sizes.iter().take(needed(*min, of.len())).sum()
            }
        }
    }

    fn is_any(&self) -> bool {
        matches!(self, Self::Choose { min: 1, .. })
    }

    fn is_all(&self) -> bool {
        matches!(self, Self::Choose { min, of } if *min == of.len())
    }
}

type Visit<'a> = dyn FnMut(&Tree) -> ControlFlow<()> + 'a;

/// An enumerator of trees.
pub(crate) struct Trees<'a> {
    /// Returns whether to stop the enumeration early.
    pub(crate) should_stop: &'a dyn Fn() -> bool,
}

impl Trees<'_> {
    /// Visits every tree with `class_sizes[i]` nodes of class `i`, in order of height. Trees with
    /// the same quorums are visited only once.
    pub(crate) fn for_each(&self, class_sizes: &[usize], visit: &mut Visit<'_>) -> ControlFlow<()> {
        let nodes: usize = class_sizes.iter().sum();
        for height in 0..nodes.max(1) {
            self.up_to(class_sizes, height, &mut |tree| {
                if tree.height() == height {
                    visit(tree)
                } else {
                    ControlFlow::Continue(())
                }
            })?;
        }
        ControlFlow::Continue(())
    }

    /// Visits the trees of at most the given height.
    fn up_to(
        &self,
        class_sizes: &[usize],
        height: usize,
        visit: &mut Visit<'_>,
    ) -> ControlFlow<()> {
        if (self.should_stop)() {
            return ControlFlow::Break(());
        }

        let nodes: usize = class_sizes.iter().sum();
        match (nodes, height) {
            (0, _) => ControlFlow::Continue(()),
            (1, _) => {
                let class = class_sizes.iter().position(|&count| count > 0);
                visit(&Tree::Node(class.unwrap_or_default()))
            }
            (_, 0) => ControlFlow::Continue(()),
            // At height 1, all children are leaves.
            (_, 1) => {
                let classes = class_sizes.iter().enumerate().rev();
                let leaves = classes.flat_map(|(class, &count)| vec![Tree::Node(class); count]);
                visit_thresholds(&leaves.collect::<Vec<_>>(), visit)
            }
            _ => self.partitions(
                &mut class_sizes.to_vec(),
                None,
                &mut Vec::new(),
                &mut |parts| self.products(parts, height - 1, &mut Vec::new(), visit),
            ),
        }
    }

    /// Visits each partition of `rest` into two or more parts, with the parts in descending order.
    fn partitions(
        &self,
        rest: &mut Vec<usize>,
        last: Option<&[usize]>,
        parts: &mut Vec<Vec<usize>>,
        visit: &mut dyn FnMut(&[Vec<usize>]) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let Some(first) = rest.iter().position(|&count| count > 0) else {
            return visit(parts);
        };

        // The part must contain a node of the first remaining class, or a later part would be
        // greater.
        let mut part = vec![0; rest.len()];
        part[first] = 1;
        loop {
            let is_whole = parts.is_empty() && part == *rest;
            if !is_whole && last.is_none_or(|last| part.as_slice() <= last) {
                take(rest, &part);
                parts.push(part.clone());
                self.partitions(rest, Some(&part), parts, visit)?;
                parts.pop();
                put_back(rest, &part);
            }

            if !advance(&mut part, rest, first) {
                return ControlFlow::Continue(());
            }
        }
    }

    /// Visits each combination of one tree per part. To avoid duplicates, the trees of equal parts
    /// are in ascending order.
    fn products(
        &self,
        parts: &[Vec<usize>],
        height: usize,
        trees: &mut Vec<Tree>,
        visit: &mut Visit<'_>,
    ) -> ControlFlow<()> {
        let index = trees.len();
        let Some(part) = parts.get(index) else {
            return visit_thresholds(trees, visit);
        };

        let repeats_part = index > 0 && parts[index - 1] == *part;
        self.up_to(part, height, &mut |tree| {
            if repeats_part && trees.last().is_some_and(|last| tree < last) {
                // A duplicate never reaches `visit`, so check here whether to stop.
                return if (self.should_stop)() {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                };
            }

            trees.push(tree.clone());
            let end = self.products(parts, height, trees, visit);
            trees.pop();
            end
        })
    }
}

/// Visits each threshold over the given subtrees. Skips `a | (b | c)` and `a & (b & c)`, which
/// equal their flattened forms.
fn visit_thresholds(of: &[Tree], visit: &mut Visit<'_>) -> ControlFlow<()> {
    for min in 1..=of.len() {
        let can_flatten = (min == 1 && of.iter().any(Tree::is_any))
            || (min == of.len() && of.iter().any(Tree::is_all));
        if !can_flatten {
            let of = of.to_vec();
            visit(&Tree::Choose { min, of })?;
        }
    }
    ControlFlow::Continue(())
}

fn take(rest: &mut [usize], part: &[usize]) {
    for (rest, part) in rest.iter_mut().zip(part) {
        *rest -= part;
    }
}

fn put_back(rest: &mut [usize], part: &[usize]) {
    for (rest, part) in rest.iter_mut().zip(part) {
        *rest += part;
    }
}

/// Advances `part` to the next sub-multiset of `max` that has a node of class `first`. Returns
/// `false` if there is none.
fn advance(part: &mut [usize], max: &[usize], first: usize) -> bool {
    for class in (first..part.len()).rev() {
        if part[class] < max[class] {
            part[class] += 1;
            return true;
        }
        part[class] = if class == first { 1 } else { 0 };
    }
    false
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn all(class_sizes: &[usize]) -> Vec<Tree> {
        let mut trees = Vec::new();
        let enumerator = Trees {
            should_stop: &|| false,
        };
        let end = enumerator.for_each(class_sizes, &mut |tree| {
            trees.push(tree.clone());
            ControlFlow::Continue(())
        });
        assert!(end.is_continue());
        trees
    }

    /// Returns the truth table of a tree that has one node per class.
    fn quorums(tree: &Tree, nodes: usize) -> Vec<bool> {
        fn holds(tree: &Tree, set: usize) -> bool {
            match tree {
                Tree::Node(node) => set >> node & 1 == 1,
                Tree::Choose { min, of } => {
                    of.iter().filter(|tree| holds(tree, set)).count() >= *min
                }
            }
        }
        (0..1 << nodes).map(|set| holds(tree, set)).collect()
    }

    #[test]
    fn trees_of_different_nodes_have_different_quorums() {
        for (nodes, expected) in [(1, 1), (2, 2), (3, 9), (4, 74), (5, 885)] {
            let trees = all(&vec![1; nodes]);
            let distinct: BTreeSet<_> = trees.iter().map(|tree| quorums(tree, nodes)).collect();
            assert_eq!((trees.len(), distinct.len()), (expected, expected));
        }
    }

    #[test]
    fn interchangeable_nodes_yield_no_duplicate_trees() {
        // The thresholds 1, 2 and 3, plus `a | b & c` and `a & (b | c)`.
        assert_eq!(all(&[3]).len(), 5);
        let trees = all(&[2, 2]);
        let distinct: BTreeSet<_> = trees.iter().collect();
        assert_eq!(trees.len(), distinct.len());
    }

    #[test]
    fn trees_are_ordered_by_height() {
        let heights: Vec<usize> = all(&[1; 5]).iter().map(Tree::height).collect();
        assert!(heights.is_sorted());
    }

    #[test]
    fn enumeration_stops_on_request() {
        let trees = Trees {
            should_stop: &|| true,
        };
        let end = trees.for_each(&[1; 40], &mut |_| ControlFlow::Continue(()));
        assert!(end.is_break());
    }
}
