//! Compares searches and truncated enumerations with exhaustive ones.

use std::error::Error;

use fastrand::Rng;
use gorums_quorum::{Quorums, ReadWrite};
use gorums_quorums::{
    Error as AnalysisError, Metric, Node, Question, ReadFractions, Search, Strategy, System,
};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// An enumeration limit that no random system reaches.
const MAX_QUORUMS: usize = 1_000;

/// Draws from few values, so that ties are common. The values have rounding errors.
fn random_node(random: &mut Rng) -> Result<Node, AnalysisError> {
    let reads = [500.0, 1000.0, 3000.0][random.usize(..3)];
    let writes = reads / [1.0, 3.0][random.usize(..2)];
    let latency = [0.001, 0.003, 0.08][random.usize(..3)];
    Node::with_capacities(reads, writes)?.with_latency(latency)
}

fn random_nodes(random: &mut Rng, count: usize) -> Result<Vec<Node>, AnalysisError> {
    (0..count).map(|_| random_node(random)).collect()
}

fn system(reads: &Quorums<usize>, nodes: &[Node], limit: usize) -> System<usize> {
    let quorums = ReadWrite::of_reads(reads.clone());
    System::new(quorums, |&node| nodes[node], limit)
}

fn is_close(one: f64, other: f64) -> bool {
    (one - other).abs() <= 1e-6 * one.max(other)
}

/// Returns every expression that uses each of `parts` once.
fn all_expressions(parts: Vec<Quorums<usize>>) -> Outcome<Vec<Quorums<usize>>> {
    if parts.len() == 1 {
        return Ok(parts);
    }

    let mut all = Vec::new();
    for mask in (0..1_u32 << parts.len()).filter(|mask| mask.count_ones() > 1) {
        let with_bit = |bit| -> Vec<_> {
            let positions = (0..parts.len()).filter(|at| mask >> at & 1 == bit);
            positions.map(|at| parts[at].clone()).collect()
        };
        for min in 1..=with_bit(1).len() {
            let mut fewer = with_bit(0);
            fewer.push(Quorums::choose(min, with_bit(1))?);
            all.extend(all_expressions(fewer)?);
        }
    }

    all.sort_by_cached_key(ToString::to_string);
    all.dedup();
    Ok(all)
}

#[test]
fn search_breaks_ties_by_the_other_metrics() -> Outcome {
    let expressions = all_expressions((0..4).map(Quorums::node).collect())?;
    for seed in 0..60 {
        let mut random = Rng::with_seed(seed);
        let nodes = random_nodes(&mut random, 4)?;
        let reads = ReadFractions::always([0.1, 0.5, 0.9, 1.0][random.usize(..4)])?;
        let optimize = Metric::ALL[random.usize(..3)];
        let resilience = random.usize(..2);
        let search = Search {
            question: Question {
                optimize,
                f: random.usize(..=resilience),
                ..Question::new(reads.clone())
            },
            resilience,
            time_limit: None,
            limit: MAX_QUORUMS,
        };

        let mut reported = Vec::new();
        let named = nodes.iter().copied().enumerate();
        let found = search.run(named, |progress| reported.extend(progress.best))?;
        assert!(reported.iter().rev().is_sorted(), "seed {seed}");

        let mut rivals = expressions
            .iter()
            .map(|expression| system(expression, &nodes, MAX_QUORUMS))
            .filter(|system| system.resilience().both() >= resilience)
            .map(|system| search.question.best(&system))
            .collect::<Result<Vec<_>, _>>()?;
        for metric in [optimize].into_iter().chain(Metric::ALL) {
            let value = |strategy: &Strategy<usize>| strategy.metric(metric, &reads);
            let least = rivals.iter().map(value).fold(f64::INFINITY, f64::min);
            let actual = value(&found.strategy);
            assert!(
                is_close(actual, least),
                "seed {seed}: the {metric} is {actual} instead of {least}"
            );
            rivals.retain(|rival| is_close(value(rival), least));
        }
    }
    Ok(())
}

#[test]
fn truncated_enumeration_claims_only_true_minimums() -> Outcome {
    let expressions = [
        "majority([0, 1, 2, 3, 4, 5, 6])",
        "choose(2, [0, 1, 2, 3, 4, 5, 6])",
        "choose(3, [0, 1, 2, 3, 4]) | 5 & 6",
        "choose(2, [0 & 1 | 2, 2 & 3 | 4, 4 & 5 | 6, 0 & 6])",
    ];
    let mut claims = 0;
    let mut doubts = 0;
    for seed in 0..200 {
        let mut random = Rng::with_seed(seed);
        let nodes = random_nodes(&mut random, 7)?;
        let expression = expressions[random.usize(..expressions.len())].parse()?;
        let whole = system(&expression, &nodes, MAX_QUORUMS);
        let truncated = system(&expression, &nodes, random.usize(..25));

        let reads = ReadFractions::always(random.f64())?;
        let unbounded = Question {
            f: random.usize(..2),
            ..Question::new(reads.clone())
        };
        let minimum = |optimize, bounds| {
            let question = Question {
                optimize,
                bounds,
                ..unbounded.clone()
            };
            let best = question.best(&whole);
            best.map(|best| best.metric(optimize, &reads))
        };

        let mut question = unbounded.clone();
        for metric in Metric::ALL {
            if random.bool() {
                let factor = [0.9, 1.01, 1.2][random.usize(..3)];
                let max = factor * minimum(metric, unbounded.bounds)?;
                question.bounds = question.bounds.with(metric, max)?;
            }
        }

        match question.best(&truncated) {
            Ok(_) => assert!(question.best(&whole).is_ok(), "seed {seed}"),
            Err(AnalysisError::Unattainable {
                metric,
                least,
                given,
                ..
            }) => {
                assert!(is_close(least, minimum(metric, given)?), "seed {seed}");
                claims += 1;
            }
            Err(error) => {
                let message = error.to_string();
                assert!(message.contains("higher limit"), "seed {seed}: {message}");
                doubts += 1;
            }
        }
    }
    assert!(claims > 20 && doubts > 20, "{claims}, {doubts}");
    Ok(())
}

#[test]
fn truncated_enumeration_finds_the_fastest_quorum() -> Outcome {
    let mut nodes = [Node::default().with_latency(0.08)?; 17];
    for position in [3, 5, 7, 9, 11, 13, 14, 15, 16] {
        nodes[position] = Node::default().with_latency(0.001)?;
    }
    let majority = system(&Quorums::majority(0..17), &nodes, 100);

    let mut question = Question::new(ReadFractions::always(0.5)?);
    question.bounds = question.bounds.with(Metric::Latency, 0.01)?;
    assert!(!question.best(&majority)?.is_optimal());

    question.bounds = question.bounds.with(Metric::Latency, 0.0005)?;
    let error = question.best(&majority).expect_err("no node is so fast");
    assert!(error.to_string().ends_with("minimum latency is 0.001 s"));
    Ok(())
}
