//! Searching for the best quorum system.

use std::fmt::Display;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use gorums_quorum::{Quorums, ReadWrite};

use crate::optimize::Ties;
use crate::trees::{Tree, Trees};
use crate::{Error, Kind, Node, Question, Strategy, System};

/// The fraction by which one value must beat another. A smaller difference counts as a tie.
const MIN_IMPROVEMENT_FRACTION: f64 = 1e-9;

/// A search for the best quorum system over a set of nodes.
///
/// The search covers all systems in which each node appears once, such as
/// `choose(2, [a, b & c, d])` but not `a & b | a & c`, starting with the least nested. Write
/// quorums are the dual of the read quorums. Nodes with equal capacities and latency are treated as
/// interchangeable.
///
/// The other metrics break ties between systems, load first. If all metrics tie, the earlier system
/// wins.
#[derive(Clone, Debug)]
pub struct Search {
    /// The optimization problem to solve for each system.
    pub question: Question,
    /// The number of failures that the system must tolerate.
    pub resilience: usize,
    /// The time limit. The search can overrun it slightly, because it finishes the current system.
    pub time_limit: Option<Duration>,
    /// The maximum number of read quorums and of write quorums to enumerate per system.
    pub limit: usize,
}

/// The best quorum system that was found.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Found<N: Display> {
    /// The system.
    pub system: System<N>,
    /// The optimal strategy for the system.
    pub strategy: Strategy<N>,
    /// The number of systems examined.
    pub systems: u64,
    /// Whether the search examined all systems and all their quorums. If not, a better system may
    /// exist.
    pub is_complete: bool,
}

/// The progress of a search.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Progress {
    /// The number of systems examined so far.
    pub systems: u64,
    /// The lowest value of the metric so far.
    pub best: Option<f64>,
}

impl Search {
    /// Runs the search, calling `progress` after each system.
    ///
    /// If a node is listed twice, its first entry is used.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NoNodes`] if `nodes` is empty, or [`Error::NoSystem`] if no system
    /// satisfies the requirements.
    pub fn run<N: Ord + Clone + Display>(
        &self,
        nodes: impl IntoIterator<Item = (N, Node)>,
        progress: impl FnMut(Progress),
    ) -> Result<Found<N>, Error> {
        let nodes = Nodes::new(nodes);
        if nodes.known.is_empty() {
            return Err(Error::NoNodes);
        }

        let start = Instant::now();
        let should_stop = || {
            self.time_limit
                .is_some_and(|limit| start.elapsed() >= limit)
        };
        let mut run = Run {
            search: self,
            nodes: &nodes,
            progress,
            systems: 0,
            is_truncated: false,
            best: None,
            closest: None,
        };

        let class_sizes: Vec<usize> = nodes.classes.iter().map(Vec::len).collect();
        let trees = Trees {
            should_stop: &should_stop,
        };
        let end = trees.for_each(&class_sizes, &mut |tree| {
            if should_stop() {
                return ControlFlow::Break(());
            }
            run.visit(tree);
            ControlFlow::Continue(())
        });

        let systems = run.systems;
        let is_complete = end.is_continue() && !run.is_truncated;
        let Some(best) = run.best else {
            return Err(Error::NoSystem {
                systems,
                is_complete,
                closest: run.closest.map(Box::new),
            });
        };

        Ok(Found {
            system: best.system,
            strategy: best.strategy,
            systems,
            is_complete,
        })
    }
}

/// The nodes, grouped into classes with equal capacities and latency.
struct Nodes<N> {
    known: Vec<(N, Node)>,
    classes: Vec<Vec<N>>,
}

impl<N: Ord + Clone + Display> Nodes<N> {
    fn new(nodes: impl IntoIterator<Item = (N, Node)>) -> Self {
        let mut known: Vec<(N, Node)> = nodes.into_iter().collect();
        known.sort_by(|(one, _), (other, _)| one.cmp(other));
        known.dedup_by(|(one, _), (other, _)| one == other);

        let mut classes: Vec<(Node, Vec<N>)> = Vec::new();
        for (name, node) in &known {
            match classes.iter_mut().find(|(class, _)| class == node) {
                Some((_, names)) => names.push(name.clone()),
                None => classes.push((*node, vec![name.clone()])),
            }
        }

        let classes = classes.into_iter().map(|(_, names)| names).collect();
        Self { known, classes }
    }

    fn node(&self, name: &N) -> Node {
        match self.known.binary_search_by(|(known, _)| known.cmp(name)) {
            Ok(index) => self.known[index].1,
            Err(_) => Node::default(),
        }
    }

    /// Converts a tree to read quorums. `used` counts the nodes already assigned from each class.
    fn quorums(&self, tree: &Tree, used: &mut [usize]) -> Option<Quorums<N>> {
        match tree {
            Tree::Node(class) => {
                let node = self.classes.get(*class)?.get(used[*class])?;
                used[*class] += 1;
                Some(Quorums::node(node.clone()))
            }
            Tree::Choose { min, of } => {
                let parts = of.iter().map(|subtree| self.quorums(subtree, used));
                Quorums::choose(*min, parts.collect::<Option<Vec<_>>>()?).ok()
            }
        }
    }
}

/// The state of a running search.
struct Run<'a, N: Display, P> {
    search: &'a Search,
    nodes: &'a Nodes<N>,
    progress: P,
    systems: u64,
    /// Whether some system could not be analysed completely.
    is_truncated: bool,
    best: Option<Best<N>>,
    /// The error for the first system that was resilient enough.
    closest: Option<Error>,
}

/// The best system so far.
struct Best<N: Display> {
    system: System<N>,
    strategy: Strategy<N>,
    /// The lowest value of the metric to minimize among the tied systems, so that a series of near
    /// ties cannot drift upwards.
    value: f64,
}

impl<N: Ord + Clone + Display, P: FnMut(Progress)> Run<'_, N, P> {
    fn visit(&mut self, tree: &Tree) {
        self.systems += 1;

        // The failure of a whole read quorum blocks all writes, and vice versa.
        let resilience = tree.smallest().min(tree.smallest_of_dual()) - 1;
        if resilience >= self.search.resilience.max(self.search.question.f) {
            self.evaluate(tree);
        }

        (self.progress)(Progress {
            systems: self.systems,
            best: self.best.as_ref().map(|best| best.value),
        });
    }

    /// Keeps the system if it is better than the best so far.
    fn evaluate(&mut self, tree: &Tree) {
        let mut used = vec![0; self.nodes.classes.len()];
        let Some(reads) = self.nodes.quorums(tree, &mut used) else {
            return;
        };
        let system = System::new(
            ReadWrite::of_reads(reads),
            |name| self.nodes.node(name),
            self.search.limit,
        );

        if let Err(error) = self.challenge_best(system) {
            // Every tree has quorums, so only the limit can make a system empty.
            self.is_truncated |= matches!(
                error,
                Error::Empty { .. }
                    | Error::TooLarge { .. }
                    | Error::TooSlow { .. }
                    | Error::Solver { .. }
            );
            self.closest.get_or_insert(error);
        }
    }

    /// Replaces the best system if `system` beats it, and records whether candidates were missing.
    fn challenge_best(&mut self, system: System<N>) -> Result<(), Error> {
        let question = &self.search.question;
        let reads = question.candidates(&system, Kind::Read)?;
        let writes = question.candidates(&system, Kind::Write)?;

        // A missing candidate could improve the strategy, or meet a bound that seems unattainable.
        self.is_truncated |= !reads.is_complete || !writes.is_complete;

        // Breaking ties takes more linear programs, so first check that the system can win.
        let strategy = question.strategy(&system, &reads, &writes, Ties::Ignore)?;
        let value = strategy.metric(question.optimize, &question.reads);
        let lowest = self.best.as_ref().map_or(value, |best| best.value);
        if is_lower(lowest, value) {
            return Ok(());
        }

        let strategy = question
            .strategy(&system, &reads, &writes, Ties::Break)
            .unwrap_or(strategy);
        let is_better = self.best.as_ref().is_none_or(|best| {
            is_lower(value, lowest) || wins_tie(question, &strategy, &best.strategy)
        });
        if is_better {
            self.best = Some(Best {
                system,
                strategy,
                value: value.min(lowest),
            });
        }
        Ok(())
    }
}

/// Returns whether `challenger` is better in the first tie-breaking metric that differs.
fn wins_tie<N>(question: &Question, challenger: &Strategy<N>, best: &Strategy<N>) -> bool {
    for metric in question.tie_breakers() {
        let new = challenger.metric(metric, &question.reads);
        let old = best.metric(metric, &question.reads);
        if is_lower(new, old) || is_lower(old, new) {
            return new < old;
        }
    }
    false
}

/// Returns whether `one` is below `other` by more than a rounding error.
fn is_lower(one: f64, other: f64) -> bool {
    one < other * (1.0 - MIN_IMPROVEMENT_FRACTION)
}
