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
            Some(max) => max.max(uniform * 1e-6).min(uniform),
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
        let contacted = |candidates: &[Candidate], node: usize| {
            let with = candidates.iter().filter(|of| of.set.contains(node));
            with.count() as f64 / candidates.len() as f64
        };
        let nodes = self.nodes.iter().enumerate();
        let contacted =
            nodes.map(|(at, node)| (node, contacted(self.reads, at), contacted(self.writes, at)));
        let contacted: Vec<_> = contacted.collect();
        self.fractions.expected(|fraction| {
            let loads = contacted.iter();
            let loads = loads.map(|(node, reads, writes)| node.load(fraction, *reads, *writes));
            loads.fold(0.0, f64::max)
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
        let solved = self.solve(metric, bounds, unit);
        let others = [0.731, 1.37, 0.29, 2.9].into_iter();
        others.fold(solved, |solved, factor| match solved {
            Err(Error::Solver { .. }) => self.solve(metric, bounds, unit * factor),
            solved => solved,
        })
    }

    fn solve(&self, metric: Metric, bounds: &Bounds, unit: f64) -> Result<Option<Optimum>, Error> {
        let mut problem = Problem::new(OptimizationDirection::Minimize);
        problem.set_time_limit(SOLVER_TIMEOUT);
        let max_latency = self.max_latency();
        let weight = |candidate: &Candidate, of: Metric| match of {
            Metric::Load => 0.0,
            Metric::Latency => candidate.latency / max_latency,
            Metric::Network => candidate.set.len() as f64,
        };
        let mean = self.fractions.mean();
        let mut add = |candidates: &[Candidate], fraction: f64| -> Vec<Variable> {
            let cost = candidates.iter().map(|of| fraction * weight(of, metric));
            let variables = cost.map(|cost| problem.add_var(cost, (0.0, 1.0)));
            variables.collect()
        };
        let reads = add(self.reads, mean);
        let writes = add(self.writes, 1.0 - mean);
        for variables in [&reads, &writes] {
            let all = variables.iter().map(|&variable| (variable, 1.0));
            problem.add_constraint(all.collect::<Vec<_>>(), ComparisonOp::Eq, 1.0);
        }
        let max_load = bounds.most(Metric::Load);
        if metric == Metric::Load || max_load.is_some() {
            let cost = if metric == Metric::Load { 1.0 } else { 0.0 };
            let loads = self.add_loads(&mut problem, [&reads, &writes], unit, cost);
            if let Some(max) = max_load {
                problem.add_constraint(loads, ComparisonOp::Le, max / unit);
            }
        }
        for (bounded, unit) in [(Metric::Latency, max_latency), (Metric::Network, 1.0)] {
            if let Some(max) = bounds.most(bounded) {
                let terms = self.terms([&reads, &writes], mean, |of| weight(of, bounded));
                problem.add_constraint(terms, ComparisonOp::Le, max / unit);
            }
        }
        let Some(solution) = solved(&problem)? else {
            return Ok(None);
        };
        let value = solution.objective();
        Ok(Some(Optimum {
            reads: values(&solution, &reads),
            writes: values(&solution, &writes),
            value: value
                * match metric {
                    Metric::Load => unit,
                    Metric::Latency => max_latency,
                    Metric::Network => 1.0,
                },
        }))
    }

    /// Returns the highest candidate latency, which is used to normalize latencies.
    fn max_latency(&self) -> f64 {
        let all = self.reads.iter().chain(self.writes);
        let max_latency = all.map(|candidate| candidate.latency).fold(0.0, f64::max);
        if max_latency > 0.0 { max_latency } else { 1.0 }
    }

    /// Adds one load variable per read fraction, constrained to be at least each node's load.
    /// Returns the terms of the expected load.
    fn add_loads(
        &self,
        problem: &mut Problem,
        [reads, writes]: [&[Variable]; 2],
        unit: f64,
        cost: f64,
    ) -> Vec<(Variable, f64)> {
        let fractions = self.fractions.iter();
        let loads: Vec<(f64, Variable, f64)> = fractions
            .map(|(fraction, p)| {
                let load = problem.add_var(cost * p, (0.0, f64::INFINITY));
                (fraction, load, p)
            })
            .collect();
        let is_shared = loads.len() > 1;
        for (at, node) in self.nodes.iter().enumerate() {
            let mut contacted = |candidates: &[Candidate], variables: &[Variable]| {
                let pairs = candidates.iter().zip(variables);
                let with = pairs.filter(|(candidate, _)| candidate.set.contains(at));
                let with = with.map(|(_, variable)| (*variable, 1.0)).collect();
                if is_shared { sum(problem, with) } else { with }
            };
            let (reads, writes) = (contacted(self.reads, reads), contacted(self.writes, writes));
            for (fraction, load, _) in &loads {
                let read = node.load(*fraction, 1.0, 0.0) / unit;
                let write = node.load(*fraction, 0.0, 1.0) / unit;
                let reads = reads.iter().map(|(variable, _)| (*variable, read));
                let writes = writes.iter().map(|(variable, _)| (*variable, write));
                let terms = reads.chain(writes).chain([(*load, -1.0)]);
                let terms: Vec<_> = terms.filter(|(_, factor)| *factor != 0.0).collect();
                problem.add_constraint(terms, ComparisonOp::Le, 0.0);
            }
        }
        loads.into_iter().map(|(_, load, p)| (load, p)).collect()
    }

    /// Returns the terms of the expected value of `weight`.
    fn terms(
        &self,
        [reads, writes]: [&[Variable]; 2],
        mean: f64,
        weight: impl Fn(&Candidate) -> f64,
    ) -> Vec<(Variable, f64)> {
        let read = self.reads.iter().zip(reads);
        let read = read.map(|(of, variable)| (*variable, mean * weight(of)));
        let write = self.writes.iter().zip(writes);
        let write = write.map(|(of, variable)| (*variable, (1.0 - mean) * weight(of)));
        let terms = read.chain(write);
        terms.filter(|(_, factor)| *factor != 0.0).collect()
    }
}

/// Returns whether `load` is so small relative to `unit` that the solver's tolerance matters.
fn is_small(load: f64, unit: f64) -> bool {
    0.0 < load && load <= 0.05 * unit
}

/// Introduces a variable for a frequently used sum, to keep the problem small.
fn sum(problem: &mut Problem, mut terms: Vec<(Variable, f64)>) -> Vec<(Variable, f64)> {
    let sum = problem.add_var(0.0, (0.0, f64::INFINITY));
    terms.push((sum, -1.0));
    problem.add_constraint(terms, ComparisonOp::Eq, 0.0);
    vec![(sum, 1.0)]
}

/// Runs the solver. Returns `None` if the problem is infeasible.
fn solved(problem: &Problem) -> Result<Option<Solution>, Error> {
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

fn values(solution: &Solution, variables: &[Variable]) -> Vec<f64> {
    let values = variables
        .iter()
        .map(|&variable| solution.var_value(variable));
    values
        .map(|value| if value > MIN_PROBABILITY { value } else { 0.0 })
        .collect()
}
