//! Constructors for grid, hierarchical, Byzantine and fast quorum systems.

use std::collections::BTreeMap;
use std::fmt;

use crate::quorums::check_threshold;
use crate::{QuorumError, Quorums};

impl<N: Ord + Clone> Quorums<N> {
    /// Creates a grid system that requires all nodes of any one row.
    ///
    /// These are the read quorums of a grid. Its write quorums, the [dual](Self::dual), contain one
    /// node from each row (Cheung, Ammar and Ahamad 1992). Rows may differ in length.
    ///
    /// Two such write quorums need not intersect. If they must, let each contain a row as well:
    /// `reads.dual().and(reads)`.
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// let reads = Quorums::row([["a", "b"], ["c", "d"]])?;
    /// assert_eq!(reads.to_string(), "a & b | c & d");
    /// assert_eq!(reads.dual().to_string(), "(a | b) & (c | d)");
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if there are no rows or a row is empty.
    pub fn row<R>(rows: impl IntoIterator<Item = R>) -> Result<Self, QuorumError>
    where
        R: IntoIterator<Item = N>,
    {
        let rows: Vec<Self> = rows.into_iter().map(Self::all).collect();
        check_threshold(1, "rows", rows.len())?;
        for row in &rows {
            check_threshold(1, "nodes of a row", row.nodes().len())?;
        }
        Ok(Self::combined(1, rows))
    }

    /// Creates a system that requires a quorum in more than half of `groups`.
    ///
    /// If each group is a majority system, this is hierarchical quorum consensus (Kumar 1991). With
    /// three groups of three nodes, a quorum has four nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if there are no groups or a single-node group is listed twice.
    pub fn hierarchical(groups: impl IntoIterator<Item = Self>) -> Result<Self, QuorumError>
    where
        N: fmt::Display,
    {
        let groups: Vec<Self> = groups.into_iter().collect();
        Self::choose(groups.len() / 2 + 1, groups)
    }

    /// Creates a system that requires at least `min` nodes in at least `domains` failure domains.
    ///
    /// `nodes` pairs each node with its domain, such as a zone or rack. A node that is listed with
    /// two domains counts for both.
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// let zones = [(1, "a"), (2, "a"), (3, "b"), (4, "b"), (5, "c")];
    /// let writes = Quorums::spread(3, 2, zones)?;
    /// assert!(writes.is_quorum_of(&[1, 2, 3]));
    /// // To intersect every write, a read needs three nodes or two complete zones.
    /// let reads = writes.dual();
    /// assert_eq!(reads.to_string(), "choose(3, [1, 2, 3, 4, 5]) | choose(2, [1 & 2, 3 & 4, 5])");
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if `min` or `domains` is 0 or exceeds the number of nodes or domains.
    pub fn spread<D: Ord>(
        min: usize,
        domains: usize,
        nodes: impl IntoIterator<Item = (N, D)>,
    ) -> Result<Self, QuorumError> {
        let mut by_domain = BTreeMap::<D, Vec<N>>::new();
        for (node, domain) in nodes {
            by_domain.entry(domain).or_default().push(node);
        }
        check_threshold(domains, "domains", by_domain.len())?;

        let all = by_domain.values().flatten().cloned();
        let enough_nodes = Self::at_least(min, all)?;
        let one_per_domain = by_domain.into_values().map(Self::any).collect();
        Ok(enough_nodes.and(Self::combined(domains, one_per_domain)))
    }

    /// Creates a system that requires `f + 1` of `nodes`. With up to `f` Byzantine nodes, every
    /// quorum contains a correct node.
    ///
    /// That node may be stale, so equal replies prove that a value is genuine, but not that it is
    /// the newest.
    ///
    /// # Errors
    ///
    /// Returns an error if there are fewer than `f + 1` nodes.
    pub fn one_correct(f: usize, nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError> {
        Self::at_least(f.saturating_add(1), nodes)
    }

    /// Creates a system that requires `2f + 1` of `nodes`. With up to `f` Byzantine nodes, the
    /// majority of every quorum is correct.
    ///
    /// Two quorums are sure to share a correct node only if there are at most `3f + 1` nodes. For
    /// certificates that must never conflict, use [`dissemination`](Self::dissemination).
    ///
    /// # Errors
    ///
    /// Returns an error if there are fewer than `2f + 1` nodes.
    pub fn most_correct(f: usize, nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError> {
        Self::at_least(f.saturating_mul(2).saturating_add(1), nodes)
    }

    /// Creates a Byzantine dissemination system (Malkhi and Reiter 1998).
    ///
    /// Any two quorums share `f + 1` nodes, so at least one shared node is correct. This is
    /// sufficient for signed values, which nodes cannot forge.
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// assert_eq!(Quorums::dissemination(1, 1..=4)?.to_string(), "choose(3, [1, 2, 3, 4])");
    /// assert_eq!(Quorums::masking(1, 1..=5)?.to_string(), "choose(4, [1, 2, 3, 4, 5])");
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if there are fewer than `3f + 1` nodes, because `f` unresponsive nodes
    /// could then block every quorum.
    pub fn dissemination(
        f: usize,
        nodes: impl IntoIterator<Item = N>,
    ) -> Result<Self, QuorumError> {
        Self::byzantine(f, 3, nodes)
    }

    /// Creates a Byzantine masking system (Malkhi and Reiter 1998).
    ///
    /// Any two quorums share `2f + 1` nodes, of which `f + 1` are correct. So a read takes the
    /// newest of the values that `f + 1` nodes report.
    ///
    /// # Errors
    ///
    /// Returns an error if there are fewer than `4f + 1` nodes, because `f` unresponsive nodes
    /// could then block every quorum.
    pub fn masking(f: usize, nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError> {
        Self::byzantine(f, 4, nodes)
    }

    /// Creates a system in which any two quorums share `(factor - 2) * f + 1` nodes. It needs more
    /// than `factor * f` nodes.
    ///
    /// With a factor of 3, the shared nodes include a correct one. With 4, the correct ones among
    /// them outvote the liars.
    fn byzantine(
        f: usize,
        factor: usize,
        nodes: impl IntoIterator<Item = N>,
    ) -> Result<Self, QuorumError> {
        let nodes: Vec<N> = nodes.into_iter().collect();
        let quorums = Self::with_threshold(nodes, |nodes| {
            // Two quorums of `q` nodes share at least `2 * q - nodes`.
            let common = f.saturating_mul(factor - 2).saturating_add(1);
            nodes.saturating_add(common).div_ceil(2)
        });

        let node_count = quorums.nodes().len();
        let max_insufficient = f.saturating_mul(factor);
        if node_count > max_insufficient {
            Ok(quorums)
        } else {
            Err(QuorumError::TooFew {
                nodes: node_count,
                byzantine: f,
                needed: max_insufficient.saturating_add(1),
            })
        }
    }

    /// Creates the fast quorums of Fast Flexible Paxos (Howard, Charapko and Mortier 2021).
    ///
    /// `phase_1` is the size of a phase 1 quorum. The result has the smallest threshold for which
    /// any two fast quorums and any phase 1 quorum share a node. If phase 1 uses majorities, these
    /// are the fast quorums of Fast Paxos (Lamport 2006).
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// assert_eq!(Quorums::fast(3, 1..=5)?, Quorums::at_least(4, 1..=5)?);
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if `phase_1` is 0 or exceeds the number of nodes.
    pub fn fast(phase_1: usize, nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError> {
        let all = Self::all(nodes);
        let nodes = all.nodes();
        check_threshold(phase_1, "nodes", nodes.len())?;

        // The three quorums always share a node if `phase_1 + 2 * min > 2 * nodes.len()`.
        let min = (2 * nodes.len() - phase_1) / 2 + 1;
        Self::at_least(min, nodes.iter().cloned())
    }

    /// Creates the fast quorums of EPaxos (Moraru, Andersen and Kaminsky 2013).
    ///
    /// With `2f + 1` nodes, of which `f` may fail, a fast quorum has `f + (f + 1) / 2` nodes,
    /// including the command leader.
    ///
    /// They are safe only with the recovery of the optimised protocol. The basic one needs all nodes
    /// but one.
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// assert_eq!(Quorums::epaxos(1..=3)?, Quorums::at_least(2, 1..=3)?);
    /// assert_eq!(Quorums::epaxos(1..=5)?, Quorums::at_least(3, 1..=5)?);
    /// assert_eq!(Quorums::epaxos(1..=7)?, Quorums::at_least(5, 1..=7)?);
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if the number of nodes is even. EPaxos only defines its quorums for
    /// `2f + 1` nodes; with four nodes, for example, they need not intersect.
    pub fn epaxos(nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError> {
        let quorums = Self::with_threshold(nodes, |nodes| {
            let f = nodes / 2;
            f + f.div_ceil(2)
        });

        let nodes = quorums.nodes().len();
        if nodes.is_multiple_of(2) {
            Err(QuorumError::Even { nodes })
        } else {
            Ok(quorums)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check_common;

    #[test]
    fn byzantine_systems_reject_too_few_nodes() {
        let error = Quorums::dissemination(1, 1..=3).unwrap_err().to_string();
        assert_eq!(error, "3 nodes, of which 1 may be Byzantine: 4 are needed");
        let error = Quorums::masking(2, 1..=8).unwrap_err().to_string();
        assert_eq!(error, "8 nodes, of which 2 may be Byzantine: 9 are needed");
        assert!(Quorums::masking(usize::MAX, 1..=8).is_err());
        assert!(Quorums::one_correct(8, 1..=8).is_err());
        assert!(Quorums::most_correct(4, 1..=8).is_err());
    }

    #[test]
    fn hierarchies_of_nine_nodes_have_quorums_of_four() -> Result<(), QuorumError> {
        let groups = [[1, 2, 3], [4, 5, 6], [7, 8, 9]].map(Quorums::majority);
        let system = Quorums::hierarchical(groups)?;
        assert!(system.is_quorum_of(&[1, 2, 8, 9]));
        assert!(!system.is_quorum_of(&[1, 2, 3, 4, 7]));
        Ok(())
    }

    #[test]
    fn epaxos_needs_an_odd_number_of_nodes() {
        for nodes in [0, 2, 4, 6, 8] {
            let error = Quorums::epaxos(0..nodes).unwrap_err().to_string();
            let expected = format!("expected an odd number of nodes (2f + 1), got {nodes}");
            assert_eq!(error, expected);
        }
        for nodes in [1, 3, 5, 7, 9, 11] {
            let quorums = Quorums::epaxos(0..nodes).expect("odd");
            assert_eq!(check_common(&[&quorums, &quorums], 1), Ok(()), "{quorums}");
        }
    }

    #[test]
    fn empty_rows_and_unreachable_thresholds_are_rejected() {
        assert!(Quorums::<u32>::row([[]; 0]).is_err());
        assert!(Quorums::row([vec![1], vec![]]).is_err());
        assert!(Quorums::spread(2, 3, [(1, "a"), (2, "b")]).is_err());
        assert!(Quorums::spread(3, 2, [(1, "a"), (2, "b")]).is_err());
    }
}
