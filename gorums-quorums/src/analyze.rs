//! The `analyze` subcommand.

use gorums_quorum::{QuorumError, Quorums, ReadWrite};
use gorums_quorums::{Bounds, Metric, Question, System};

use crate::args::{Analyze, CommonArgs};
use crate::capabilities::Capabilities;
use crate::expression::parse;
use crate::failure::CliError;
use crate::report;

/// Runs the analysis and returns the report.
pub(crate) fn run(args: &Analyze) -> Result<String, CliError> {
    let capabilities = Capabilities::new(&[], &args.common)?;
    let question = question(&args.common)?;
    let system = System::new(
        quorums(args)?,
        |name| capabilities.of(name),
        args.common.limit.unwrap_or(System::<String>::LIMIT),
    );
    capabilities.check(system.universe())?;

    let strategy = question.best(&system).map_err(CliError::Analysis)?;
    report::render(&args.common, &system, &question, &strategy, None)
}

/// Parses the read and write quorums. If only one kind is given, the other is its dual.
fn quorums(args: &Analyze) -> Result<ReadWrite<String>, CliError> {
    match (&args.expression, &args.writes) {
        (Some(reads), Some(writes)) => {
            check_intersection(parse("reads", reads)?, parse("writes", writes)?)
        }
        (Some(reads), None) => Ok(ReadWrite::of_reads(parse("reads", reads)?)),
        (None, Some(writes)) => Ok(ReadWrite::of_writes(parse("writes", writes)?)),
        (None, None) => Err(CliError::Input(gorums_quorums::Error::NoNodes)),
    }
}

fn check_intersection(
    reads: Quorums<String>,
    writes: Quorums<String>,
) -> Result<ReadWrite<String>, CliError> {
    ReadWrite::new(reads, writes).map_err(|error| match error {
        QuorumError::Undecided { .. } => CliError::Undecided,
        error => CliError::Disjoint(error),
    })
}

/// Builds the optimization problem from the command-line options.
pub(crate) fn question(common: &CommonArgs) -> Result<Question, CliError> {
    let mut bounds = Bounds::default();
    for (metric, max) in [
        (Metric::Load, common.max_load),
        (Metric::Latency, common.max_latency),
        (Metric::Network, common.max_network),
    ] {
        if let Some(max) = max {
            bounds = bounds.with(metric, max).map_err(CliError::Input)?;
        }
    }

    Ok(Question {
        optimize: common.optimize.into(),
        bounds,
        f: common.failures,
        ..Question::new(common.reads.clone())
    })
}
