//! The linear program whose solution is a strategy.

use std::time::Duration;

use microlp::{ComparisonOp, OptimizationDirection, Problem, Solution, SolveOutcome, Variable};

use crate::candidates::Candidate;
use crate::{Bounds, Error, Metric, Node, ReadFractions};

const SOLVER_TIMEOUT: Duration = Duration::from_secs(60);

/// Probabilities up to this value are rounded to 0.
const MIN_PROBABILITY: f64 = 1e-7;

/// The maximum number of times that the problem is rescaled and solved again.
const MAX_RESCALES: usize = 8;

/// The smallest trusted optimum, as a fraction of the load unit. The solver's tolerance is
/// absolute, so a smaller optimum is solved again with a smaller unit.
const SMALL_LOAD_FRACTION: f64 = 0.05;

/// The smallest initial load unit, as a fraction of the uniform strategy's load. Loads are divided
/// by the unit, so it must be positive even if the load is bounded by 0.
const MIN_UNIT_FRACTION: f64 = 1e-6;

/// The factors for the load unit in successive retries. Each makes the solver take different steps.
const RETRY_FACTORS: [f64; 4] = [0.731, 1.37, 0.29, 2.9];

/// A variable and its coefficient.
type Term = (Variable, f64);

/// The inputs of the linear program.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Program<'a> {
    pub(crate) reads: &'a [Candidate],
    pub(crate) writes: &'a [Candidate],
    pub(crate) nodes: &'a [Node],
    pub(crate) fractions: &'a ReadFractions,
}

/// A solution: the probability of each candidate and the objective value.
#[derive(Clone, Debug)]
pub(crate) struct Optimum {
    pub(crate) reads: Vec<f64>,
    pub(crate) writes: Vec<f64>,
    pub(crate) value: f64,
}

/// The variables for the probabilities of the candidates, in the same order.
struct Variables {
    reads: Vec<Variable>,
    writes: Vec<Variable>,
}

impl Program<'_> {
    /// Minimizes `metric` subject to `bounds`. Returns `None` if that is infeasible.
    pub(crate) fn minimize(
        &self,
        metric: Metric,
        bounds: &Bounds,
    ) -> Result<Option<Optimum>, Error> {
        // The solver's tolerance is absolute, so scale the loads to bring the optimum close to 1.
        // The scale is found iteratively.
        let uniform = self.uniform_load();
        let mut unit = match bounds.most(Metric::Load) {
            Some(max) => max.max(uniform * MIN_UNIT_FRACTION).min(uniform),
            None => uniform,
        };

        let mut optimum = self.solve_with_retries(metric, bounds, unit)?;
        for _ in 0..MAX_RESCALES {
            match &optimum {
                Some(found) if metric == Metric::Load && is_small(found.value, unit) => {
                    unit = found.value;
                }
                _ => break,
            }
            optimum = self.solve_with_retries(metric, bounds, unit)?;
        }
        Ok(optimum)
    }

    /// Returns the load of the uniform strategy, which is an upper bound on the optimum.
    fn uniform_load(&self) -> f64 {
        let contacted: Vec<_> = self
            .nodes
            .iter()
            .enumerate()
            .map(|(position, node)| {
                let reads = fraction_containing(self.reads, position);
                let writes = fraction_containing(self.writes, position);
                (node, reads, writes)
            })
            .collect();

        self.fractions.expected(|fraction| {
            contacted
                .iter()
                .map(|(node, reads, writes)| node.load(fraction, *reads, *writes))
                .fold(0.0, f64::max)
        })
    }

    /// Solves the program. After a numerical failure, retries with a different scale so that the
    /// solver takes different steps.
    fn solve_with_retries(
        &self,
        metric: Metric,
        bounds: &Bounds,
        unit: f64,
    ) -> Result<Option<Optimum>, Error> {
        let mut result = self.solve(metric, bounds, unit);
        for factor in RETRY_FACTORS {
            if !matches!(result, Err(Error::Solver { .. })) {
                break;
            }
            result = self.solve(metric, bounds, unit * factor);
        }
        result
    }

    /// Solves the program once, with loads measured in multiples of `unit`.
    fn solve(&self, metric: Metric, bounds: &Bounds, unit: f64) -> Result<Option<Optimum>, Error> {
        let mut problem = Problem::new(OptimizationDirection::Minimize);
        problem.set_time_limit(SOLVER_TIMEOUT);

        let max_latency = self.max_latency();
        let variables = self.add_probabilities(&mut problem, |candidate| {
            weight(candidate, metric, max_latency)
        });

        let max_load = bounds.most(Metric::Load);
        if metric == Metric::Load || max_load.is_some() {
            let cost = if metric == Metric::Load { 1.0 } else { 0.0 };
            let loads = self.add_loads(&mut problem, &variables, unit, cost);
            if let Some(max) = max_load {
                problem.add_constraint(loads, ComparisonOp::Le, max / unit);
            }
        }

        for (bounded, scale) in [(Metric::Latency, max_latency), (Metric::Network, 1.0)] {
            if let Some(max) = bounds.most(bounded) {
                let terms = self.terms(&variables, |candidate| {
                    weight(candidate, bounded, max_latency)
                });
                problem.add_constraint(terms, ComparisonOp::Le, max / scale);
            }
        }

        let Some(solution) = run_solver(&problem)? else {
            return Ok(None);
        };

        let scale = match metric {
            Metric::Load => unit,
            Metric::Latency => max_latency,
            Metric::Network => 1.0,
        };
        Ok(Some(Optimum {
            reads: probabilities(&solution, &variables.reads),
            writes: probabilities(&solution, &variables.writes),
            value: solution.objective() * scale,
        }))
    }

    /// Returns the highest candidate latency, which is used to normalize latencies.
    fn max_latency(&self) -> f64 {
        let all = self.reads.iter().chain(self.writes);
        let max_latency = all.map(|candidate| candidate.latency).fold(0.0, f64::max);
        if max_latency > 0.0 { max_latency } else { 1.0 }
    }

    /// Adds a variable for the probability of each candidate, and the expected value of `weight` to
    /// the objective. The probabilities of each kind sum to 1.
    fn add_probabilities(
        &self,
        problem: &mut Problem,
        weight: impl Fn(&Candidate) -> f64,
    ) -> Variables {
        let mean = self.fractions.mean();
        let reads: Vec<Variable> = self
            .reads
            .iter()
            .map(|candidate| problem.add_var(mean * weight(candidate), (0.0, 1.0)))
            .collect();
        let writes: Vec<Variable> = self
            .writes
            .iter()
            .map(|candidate| problem.add_var((1.0 - mean) * weight(candidate), (0.0, 1.0)))
            .collect();

        for variables in [&reads, &writes] {
            let total: Vec<Term> = variables.iter().map(|&variable| (variable, 1.0)).collect();
            problem.add_constraint(total, ComparisonOp::Eq, 1.0);
        }

        Variables { reads, writes }
    }

    /// Adds one load variable per read fraction, constrained to be at least each node's load.
    /// Returns the terms of the expected load.
    fn add_loads(
        &self,
        problem: &mut Problem,
        variables: &Variables,
        unit: f64,
        cost: f64,
    ) -> Vec<Term> {
        let expected_load: Vec<Term> = self
            .fractions
            .iter()
            .map(|(_, probability)| {
                let load = problem.add_var(cost * probability, (0.0, f64::INFINITY));
                (load, probability)
            })
            .collect();

        for (position, node) in self.nodes.iter().enumerate() {
            let mut reads = terms_containing(self.reads, &variables.reads, position);
            let mut writes = terms_containing(self.writes, &variables.writes, position);
            if expected_load.len() > 1 {
                // The constraint of each read fraction needs the same two sums.
                reads = sum(problem, reads);
                writes = sum(problem, writes);
            }

            for ((fraction, _), &(load, _)) in self.fractions.iter().zip(&expected_load) {
                let read_load = node.load(fraction, 1.0, 0.0) / unit;
                let write_load = node.load(fraction, 0.0, 1.0) / unit;

                // The node's load, minus `load`, is at most 0.
                let read_terms = reads.iter().map(|&(variable, _)| (variable, read_load));
                let write_terms = writes.iter().map(|&(variable, _)| (variable, write_load));
                let terms = nonzero(read_terms.chain(write_terms).chain([(load, -1.0)]));
                problem.add_constraint(terms, ComparisonOp::Le, 0.0);
            }
        }

        expected_load
    }

    /// Returns the terms of the expected value of `weight`.
    fn terms(&self, variables: &Variables, weight: impl Fn(&Candidate) -> f64) -> Vec<Term> {
        let mean = self.fractions.mean();
        let reads = self
            .reads
            .iter()
            .zip(&variables.reads)
            .map(|(candidate, &variable)| (variable, mean * weight(candidate)));
        let writes = self
            .writes
            .iter()
            .zip(&variables.writes)
            .map(|(candidate, &variable)| (variable, (1.0 - mean) * weight(candidate)));
        nonzero(reads.chain(writes))
    }
}

/// Returns the coefficient of `candidate` in `metric`. Latencies are fractions of `max_latency`.
fn weight(candidate: &Candidate, metric: Metric, max_latency: f64) -> f64 {
    match metric {
        // The load is a maximum over the nodes, so `add_loads` gives it its own variables.
        Metric::Load => 0.0,
        Metric::Latency => candidate.latency / max_latency,
        Metric::Network => candidate.set.len() as f64,
    }
}

/// Returns the fraction of the candidates that contain `node`.
fn fraction_containing(candidates: &[Candidate], node: usize) -> f64 {
    let count = candidates
        .iter()
        .filter(|candidate| candidate.set.contains(node))
        .count();
    count as f64 / candidates.len() as f64
}

/// Returns the terms of the probability that the chosen candidate contains `node`.
fn terms_containing(candidates: &[Candidate], variables: &[Variable], node: usize) -> Vec<Term> {
    candidates
        .iter()
        .zip(variables)
        .filter(|(candidate, _)| candidate.set.contains(node))
        .map(|(_, &variable)| (variable, 1.0))
        .collect()
}

fn nonzero(terms: impl Iterator<Item = Term>) -> Vec<Term> {
    terms.filter(|(_, factor)| *factor != 0.0).collect()
}

/// Returns whether `load` is so small relative to `unit` that the solver's tolerance matters.
fn is_small(load: f64, unit: f64) -> bool {
    0.0 < load && load <= SMALL_LOAD_FRACTION * unit
}

/// Introduces a variable for a frequently used sum, to keep the problem small.
fn sum(problem: &mut Problem, mut terms: Vec<Term>) -> Vec<Term> {
    let sum = problem.add_var(0.0, (0.0, f64::INFINITY));
    terms.push((sum, -1.0));
    problem.add_constraint(terms, ComparisonOp::Eq, 0.0);
    vec![(sum, 1.0)]
}

/// Runs the solver. Returns `None` if the problem is infeasible.
fn run_solver(problem: &Problem) -> Result<Option<Solution>, Error> {
    match problem.solve() {
        Ok(SolveOutcome::Solution(solution)) => Ok(Some(solution)),
        Err(microlp::Error::Infeasible) => Ok(None),
        Ok(SolveOutcome::Interrupted(_)) => Err(Error::TooSlow {
            seconds: SOLVER_TIMEOUT.as_secs(),
        }),
        Err(error) => Err(Error::Solver {
            message: error.to_string(),
        }),
    }
}

fn probabilities(solution: &Solution, variables: &[Variable]) -> Vec<f64> {
    variables
        .iter()
        .map(|&variable| solution.var_value(variable))
        .map(|value| if value > MIN_PROBABILITY { value } else { 0.0 })
        .collect()
}
