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
    let expression = |of, text: &Option<String>| {
        let parsed = text.as_ref().map(|text| parse(of, text));
        parsed.transpose()
    };
    let reads = expression("reads", &args.expression)?;
    let writes = expression("writes", &args.writes)?;
    let quorums = match (reads, writes) {
        (Some(reads), Some(writes)) => check_intersection(reads, writes)?,
        (Some(reads), None) => ReadWrite::of_reads(reads),
        (None, Some(writes)) => ReadWrite::of_writes(writes),
        (None, None) => return Err(CliError::Input(gorums_quorums::Error::NoNodes)),
    };
    let system = System::new(
        quorums,
        |name| capabilities.of(name),
        args.common.limit.unwrap_or(System::<String>::LIMIT),
    );
    capabilities.check(system.universe())?;
    let strategy = question.best(&system).map_err(CliError::Analysis)?;
    report::render(&args.common, &system, &question, &strategy, None)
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
