//! Quorum systems built from thresholds.

use std::fmt;
use std::ops::{BitAnd, BitOr};
use std::sync::Arc;

use crate::rule::{Rule, Selection};
use crate::{NodeSet, QuorumError, QuorumSystem, Universe};

/// A quorum system built from thresholds over nodes, weights and other systems.
///
/// `Quorums` is immutable and cheap to clone. You can print it, parse it back, and compute its
/// [dual](Self::dual).
///
/// ```
/// use gorums_quorum::Quorums;
///
/// let majority = Quorums::majority([1, 2, 3]);
/// assert_eq!(majority.to_string(), "choose(2, [1, 2, 3])");
///
/// // All nodes in any two of three racks.
/// let racks = Quorums::choose(2, [
///     Quorums::all(["a", "b"]),
///     Quorums::all(["c", "d"]),
///     Quorums::all(["e", "f"]),
/// ])?;
/// assert_eq!(racks.to_string(), "choose(2, [a & b, c & d, e & f])");
/// assert_eq!(racks.dual().to_string(), "choose(2, [a | b, c | d, e | f])");
///
/// let parsed: Quorums<String> = "a & b | c".parse()?;
/// let built = Quorums::node("a") & Quorums::node("b") | Quorums::node("c");
/// assert_eq!(parsed.to_string(), built.to_string());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(PartialEq, Eq, Hash)]
pub struct Quorums<N> {
    universe: Universe<N>,
    rule: Arc<Rule>,
}

impl<N: Ord + Clone> Quorums<N> {
    pub(crate) fn new(universe: Universe<N>, rule: Rule) -> Self {
        Self {
            universe,
            rule: Arc::new(rule),
        }
    }

    /// Creates a system that requires a single node.
    pub fn node(node: N) -> Self {
        Self::new(Universe::from_iter([node]), Rule::node(0))
    }

    /// Creates a system that requires all of `nodes`.
    ///
    /// Duplicates are ignored. If `nodes` is empty, no quorum can form.
    pub fn all(nodes: impl IntoIterator<Item = N>) -> Self {
        Self::with_threshold(nodes, |nodes| nodes)
    }

    /// Creates a system that requires any one of `nodes`.
    ///
    /// If `nodes` is empty, no quorum can form.
    pub fn any(nodes: impl IntoIterator<Item = N>) -> Self {
        Self::with_threshold(nodes, |_| 1)
    }

    /// Creates a system that requires more than half of `nodes`, so that any two quorums intersect.
    ///
    /// Duplicates are ignored. If `nodes` is empty, no quorum can form.
    pub fn majority(nodes: impl IntoIterator<Item = N>) -> Self {
        Self::with_threshold(nodes, |nodes| nodes / 2 + 1)
    }

    /// Creates a system that requires at least `min` of `nodes`. Duplicates are ignored.
    ///
    /// # Errors
    ///
    /// Returns an error if `min` is 0 or exceeds the number of nodes.
    pub fn at_least(min: usize, nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError> {
        let universe: Universe<N> = nodes.into_iter().collect();
        check_threshold(min, "nodes", universe.len())?;
        let of = universe.all();
        Ok(Self::new(universe, Rule::Nodes { min, of }))
    }

    /// Creates a system whose threshold is computed from the number of distinct nodes.
    pub(crate) fn with_threshold(
        nodes: impl IntoIterator<Item = N>,
        min: impl FnOnce(usize) -> usize,
    ) -> Self {
        let universe: Universe<N> = nodes.into_iter().collect();
        let of = universe.all();
        let min = min(of.len()).max(1);
        Self::new(universe, Rule::Nodes { min, of })
    }

    /// Creates a system that requires a quorum in at least `min` of `systems`.
    ///
    /// # Errors
    ///
    /// Returns an error if `min` is 0 or exceeds the number of systems, or if a node would count
    /// twice because it is listed twice as a single-node system.
    pub fn choose(min: usize, systems: impl IntoIterator<Item = Self>) -> Result<Self, QuorumError>
    where
        N: fmt::Display,
    {
        let systems: Vec<Self> = systems.into_iter().collect();
        check_threshold(min, "systems", systems.len())?;

        // Duplicates cannot change the result if any one system, or every system, is required.
        if min > 1 && min < systems.len() {
            let mut single: Vec<&N> = systems.iter().filter_map(Self::as_node).collect();
            single.sort_unstable();
            if let Some(duplicate) = single.windows(2).find(|pair| pair[0] == pair[1]) {
                return Err(QuorumError::Twice {
                    node: duplicate[0].to_string(),
                });
            }
        }

        Ok(Self::combined(min, systems))
    }

    /// Like [`Self::choose`], without validation. `min` must not exceed `systems.len()`.
    pub(crate) fn combined(min: usize, systems: Vec<Self>) -> Self {
        let nodes = systems.iter().flat_map(|system| system.universe.iter());
        let universe: Universe<N> = nodes.cloned().collect();
        let rules = systems
            .into_iter()
            .map(|system| system.rule_in(&universe))
            .collect();
        let rule = Rule::choose(min, rules);
        Self::new(universe, rule)
    }

    /// Returns the rule with its positions translated to `universe`, which must contain all nodes
    /// of this system.
    pub(crate) fn rule_in(&self, universe: &Universe<N>) -> Rule {
        let positions: Vec<usize> = self
            .universe
            .iter()
            .filter_map(|node| universe.position(node))
            .collect();
        self.rule.remapped(&positions)
    }

    /// Creates a system that requires a quorum in both systems.
    ///
    /// For example, joint consensus requires majorities of both the old and the new members during
    /// a membership change (Ongaro 2014, section 4.3).
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// let joint = Quorums::majority([1, 2, 3]).and(Quorums::majority([3, 4, 5]));
    /// assert_eq!(joint.to_string(), "choose(2, [1, 2, 3]) & choose(2, [3, 4, 5])");
    /// ```
    pub fn and(self, other: Self) -> Self {
        Self::combined(2, vec![self, other])
    }

    /// Creates a system that requires a quorum in either system.
    pub fn or(self, other: Self) -> Self {
        Self::combined(1, vec![self, other])
    }

    /// Returns the dual system, whose quorums are the sets that intersect every quorum of this one.
    ///
    /// If this system defines the read quorums, its dual contains every write quorum that a
    /// [`ReadWrite`](crate::ReadWrite) accepts. The dual of the dual is the original system.
    pub fn dual(&self) -> Self {
        Self::new(self.universe.clone(), self.rule.dual())
    }

    /// Returns whether `nodes` contain a quorum. Duplicates and nodes outside the universe are
    /// ignored.
    ///
    /// ```
    /// use gorums_quorum::Quorums;
    ///
    /// let majority = Quorums::majority([1, 2, 3]);
    /// assert!(majority.is_quorum_of(&[1, 3]));
    /// assert!(!majority.is_quorum_of(&[1, 1, 4]));
    /// ```
    pub fn is_quorum_of<'a>(&self, nodes: impl IntoIterator<Item = &'a N>) -> bool
    where
        N: 'a,
    {
        self.is_quorum(&self.universe.set(nodes))
    }

    /// Returns a copy of the system with each node mapped through `name`.
    ///
    /// # Errors
    ///
    /// Returns an error if two nodes map to the same name.
    pub fn renamed<M: Ord + Clone + fmt::Display>(
        &self,
        name: impl FnMut(&N) -> M,
    ) -> Result<Quorums<M>, QuorumError> {
        let names: Vec<M> = self.universe.iter().map(name).collect();
        let universe: Universe<M> = names.iter().cloned().collect();
        if universe.len() < names.len() {
            let mut names = names;
            names.sort_unstable();
            let duplicate = names.windows(2).find(|pair| pair[0] == pair[1]);
            let node = duplicate
                .map(|pair| pair[0].to_string())
                .unwrap_or_default();
            return Err(QuorumError::Twice { node });
        }

        let positions: Vec<usize> = names
            .iter()
            .filter_map(|name| universe.position(name))
            .collect();
        Ok(Quorums::new(universe, self.rule.remapped(&positions)))
    }

    fn as_node(&self) -> Option<&N> {
        let position = self.rule.as_node()?;
        self.universe.get(position)
    }
}

impl<N> Quorums<N> {
    /// Returns the nodes in ascending order.
    pub fn nodes(&self) -> &[N] {
        &self.universe
    }

    pub(crate) fn rule(&self) -> &Rule {
        &self.rule
    }
}

/// Checks that `min` is in `1..=total`.
pub(crate) fn check_threshold(
    min: usize,
    of: &'static str,
    total: usize,
) -> Result<(), QuorumError> {
    match min {
        0 => Err(QuorumError::Zero { of }),
        min if min > total => Err(QuorumError::TooMany {
            least: min as u128,
            of,
            there: total as u128,
        }),
        _ => Ok(()),
    }
}

impl<N: Ord> QuorumSystem for Quorums<N> {
    type Node = N;

    fn universe(&self) -> &Universe<N> {
        &self.universe
    }

    fn is_quorum(&self, nodes: &NodeSet) -> bool {
        self.rule.is_satisfied_by(Selection::In(nodes))
    }

    fn is_quorum_without(&self, no: &NodeSet) -> bool {
        self.rule.is_satisfied_by(Selection::NotIn(no))
    }
}

/// Requires a quorum in both systems; see [`Quorums::and`].
impl<N: Ord + Clone> BitAnd for Quorums<N> {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        self.and(other)
    }
}

/// Requires a quorum in either system; see [`Quorums::or`].
impl<N: Ord + Clone> BitOr for Quorums<N> {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        self.or(other)
    }
}

impl<N> Clone for Quorums<N> {
    fn clone(&self) -> Self {
        Self {
            universe: self.universe.clone(),
            rule: Arc::clone(&self.rule),
        }
    }
}

impl<N: fmt::Display> fmt::Debug for Quorums<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Quorums({self})")
    }
}
