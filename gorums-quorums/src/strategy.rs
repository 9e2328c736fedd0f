//! Strategies and their metrics.

use std::fmt::Display;
use std::sync::Arc;

use gorums_quorum::{NodeSet, Universe};

use crate::read_fractions::normalized;
use crate::{Error, Kind, Metric, Node, ReadFractions, System};

/// A quorum that a strategy uses.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Choice {
    /// The nodes to contact, as positions in the system's universe.
    pub quorum: NodeSet,
    /// The probability of choosing this quorum.
    pub probability: f64,
    /// The time in seconds until a quorum has replied.
    pub latency: f64,
}

/// A probability distribution over read quorums and one over write quorums.
///
/// ```
/// use gorums_quorum::{Quorums, ReadWrite};
/// use gorums_quorums::{Node, ReadFractions, Strategy, System};
///
/// let pair = ReadWrite::of_reads("a + b".parse::<Quorums<String>>()?);
/// let pair = System::new(pair, |_| Node::default(), 100);
/// let set = |nodes: &[usize]| nodes.iter().copied().collect();
/// let strategy = Strategy::new(&pair, [(set(&[0]), 3.0), (set(&[1]), 1.0)], [(set(&[0, 1]), 1.0)])?;
/// assert_eq!(strategy.load(&ReadFractions::always(1.0)?), 0.75);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Strategy<N> {
    universe: Universe<N>,
    nodes: Arc<[Node]>,
    reads: Distribution,
    writes: Distribution,
    is_optimal: bool,
}

/// The distribution over the read or write quorums.
#[derive(Clone, Debug)]
struct Distribution {
    choices: Vec<Choice>,
    /// The probability that each node is contacted.
    asked: Vec<f64>,
}

impl<N: Ord + Clone + Display> Strategy<N> {
    /// Creates a strategy that chooses quorums in proportion to their weights. Positions outside
    /// the universe are ignored.
    ///
    /// # Errors
    ///
    /// * [`Error::NoQuorum`] if a set is not a quorum of its kind.
    /// * [`Error::Weight`] if a weight is negative or not finite.
    /// * [`Error::NoWeight`] if no weight is positive.
    pub fn new(
        system: &System<N>,
        reads: impl IntoIterator<Item = (NodeSet, f64)>,
        writes: impl IntoIterator<Item = (NodeSet, f64)>,
    ) -> Result<Self, Error> {
        Ok(Self {
            universe: system.universe().clone(),
            nodes: Arc::clone(system.shared_nodes()),
            reads: Distribution::new(system, Kind::Read, reads.into_iter().collect())?,
            writes: Distribution::new(system, Kind::Write, writes.into_iter().collect())?,
            is_optimal: false,
        })
    }

    /// Records whether the strategy is known to be optimal.
    pub(crate) fn with_optimality(self, is_optimal: bool) -> Self {
        Self { is_optimal, ..self }
    }
}

impl<N> Strategy<N> {
    /// Returns the nodes that the quorums' positions refer to.
    pub fn universe(&self) -> &Universe<N> {
        &self.universe
    }

    /// Returns the read or write quorums that the strategy uses.
    pub fn choices(&self, kind: Kind) -> &[Choice] {
        &self.distribution(kind).choices
    }

    /// Returns whether the strategy is known to be optimal for its [`Question`](crate::Question).
    ///
    /// This is `false` if there were too many quorums to enumerate, or if the strategy was created
    /// with [`Strategy::new`].
    pub fn is_optimal(&self) -> bool {
        self.is_optimal
    }

    /// Returns the value of `metric`, in its [unit](Metric::unit).
    pub fn metric(&self, metric: Metric, reads: &ReadFractions) -> f64 {
        match metric {
            Metric::Load => self.load(reads),
            Metric::Latency => self.latency(reads),
            Metric::Network => self.network(reads),
        }
    }

    /// Returns the seconds that the busiest node spends per command, averaged over the read
    /// fractions.
    pub fn load(&self, reads: &ReadFractions) -> f64 {
        reads.expected(|fraction| self.load_at(fraction))
    }

    /// Returns the commands per second at which the busiest node is saturated, averaged over the
    /// read fractions.
    pub fn capacity(&self, reads: &ReadFractions) -> f64 {
        reads.expected(|fraction| self.load_at(fraction).recip())
    }

    /// Returns the mean time in seconds until a quorum has replied.
    pub fn latency(&self, reads: &ReadFractions) -> f64 {
        self.average(reads, |choice| choice.latency)
    }

    /// Returns the mean number of nodes contacted per command.
    pub fn network(&self, reads: &ReadFractions) -> f64 {
        self.average(reads, |choice| choice.quorum.len() as f64)
    }

    /// Returns the mean time in seconds that each node spends per command.
    pub fn node_loads(&self, reads: &ReadFractions) -> Vec<f64> {
        self.expected_per_node(reads, |node, fraction| self.node_load(node, fraction))
    }

    /// Returns the mean fraction of time that each node is busy when the system runs at capacity.
    pub fn utilizations(&self, reads: &ReadFractions) -> Vec<f64> {
        self.expected_per_node(reads, |node, fraction| {
            self.node_load(node, fraction) / self.load_at(fraction)
        })
    }

    /// Returns the mean commands per second that each node receives when the system runs at
    /// capacity.
    pub fn throughputs(&self, reads: &ReadFractions) -> Vec<f64> {
        self.expected_per_node(reads, |node, fraction| {
            let commands =
                fraction * self.reads.asked[node] + (1.0 - fraction) * self.writes.asked[node];
            commands / self.load_at(fraction)
        })
    }

    /// Returns the probability that each node is contacted for a command of the given kind.
    pub fn asked(&self, kind: Kind) -> &[f64] {
        &self.distribution(kind).asked
    }

    fn distribution(&self, kind: Kind) -> &Distribution {
        match kind {
            Kind::Read => &self.reads,
            Kind::Write => &self.writes,
        }
    }

    /// Returns `value(node, fraction)` for each node, averaged over the read fractions.
    fn expected_per_node(
        &self,
        reads: &ReadFractions,
        value: impl Fn(usize, f64) -> f64,
    ) -> Vec<f64> {
        (0..self.nodes.len())
            .map(|node| reads.expected(|fraction| value(node, fraction)))
            .collect()
    }

    fn load_at(&self, fraction: f64) -> f64 {
        let nodes = 0..self.nodes.len();
        let loads = nodes.map(|node| self.node_load(node, fraction));
        loads.fold(0.0, f64::max)
    }

    fn node_load(&self, node: usize, fraction: f64) -> f64 {
        let reads = self.reads.asked[node];
        let writes = self.writes.asked[node];
        self.nodes[node].load(fraction, reads, writes)
    }

    fn average(&self, reads: &ReadFractions, value: impl Fn(&Choice) -> f64) -> f64 {
        let fraction = reads.mean();
        fraction * self.reads.average(&value) + (1.0 - fraction) * self.writes.average(&value)
    }
}

impl Distribution {
    fn new<N: Ord + Clone + Display>(
        system: &System<N>,
        kind: Kind,
        weighted: Vec<(NodeSet, f64)>,
    ) -> Result<Self, Error> {
        let mut asked = vec![0.0; system.nodes().len()];
        let mut choices = Vec::new();
        let item_name = match kind {
            Kind::Read => "read quorum",
            Kind::Write => "write quorum",
        };

        for (mut quorum, probability) in normalized(weighted, item_name)? {
            // Ignore positions outside the universe.
            let mut unknown = quorum.clone();
            unknown.subtract(&system.universe().all());
            quorum.subtract(&unknown);

            let Some(latency) = system.latency(kind, &quorum) else {
                let nodes = system.universe().nodes(&quorum);
                let nodes = nodes.map(N::to_string).collect();
                return Err(Error::NoQuorum { kind, nodes });
            };

            for node in quorum.iter() {
                asked[node] += probability;
            }
            choices.push(Choice {
                quorum,
                probability,
                latency,
            });
        }

        Ok(Self { choices, asked })
    }

    /// Returns the expected `value` of the chosen quorum.
    fn average(&self, value: impl Fn(&Choice) -> f64) -> f64 {
        self.choices
            .iter()
            .map(|choice| choice.probability * value(choice))
            .sum()
    }
}
