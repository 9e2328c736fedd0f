//! Checks that no seeded workload is worse on the current code than on a release.

mod exceptions;
mod release;
mod suite;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::process::ExitCode;

use clap::Parser;
use workloads::{Record, Workload};

use crate::exceptions::Exception;
use crate::release::{RELEASES, Release};
use crate::suite::Suite;
use crate::verdict::{Baseline, Regression};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The index of c002395c in [`RELEASES`]. No allowance applies against it, or against a later one.
const FIRST_STRICT: usize = 2;

/// Compares the current code with the releases on seeded workloads.
#[derive(Parser)]
enum Command {
    /// Compares the first COUNT seeds of one suite, or of each.
    Seeds { count: u64, suite: Option<Suite> },
    /// Compares one seed, and prints its results.
    Seed {
        seed: u64,
        #[arg(default_value_t = Suite::Workloads)]
        suite: Suite,
    },
    /// Builds a released commit, and adds its missing records to its folder in tests/released.
    Record {
        commit: String,
        #[arg(default_value_t = Suite::Workloads)]
        suite: Suite,
    },
}

fn main() -> ExitCode {
    if let Err(error) = execute(Command::parse()) {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn execute(command: Command) -> Result<()> {
    match command {
        Command::Seeds { count, suite } => match suite {
            Some(suite) => compare(suite, 0..count),
            None => {
                let results = Suite::ALL.map(|suite| compare(suite, 0..count));
                results.into_iter().collect()
            }
        },
        Command::Seed { seed, suite } => compare(suite, seed..seed.saturating_add(1)),
        Command::Record { commit, suite } => Release::find(&commit)?.record(suite),
    }
}

/// Runs `seeds` on the current code, and checks the results.
fn compare(suite: Suite, seeds: Range<u64>) -> Result<()> {
    let released = released_records(suite, seeds.clone())?;
    check(suite, &released, &suite.run(seeds))
}

fn released_records(suite: Suite, seeds: Range<u64>) -> Result<Vec<Vec<Record>>> {
    RELEASES
        .iter()
        .map(|release| release.records(suite, seeds.clone()))
        .collect()
}

/// Prints each seed that is worse than on a release. Fails if there is one, or if the total is
/// worse.
fn check(suite: Suite, released: &[Vec<Record>], current: &[Record]) -> Result<()> {
    let mut worse_seeds = 0;
    let mut excepted: BTreeMap<Exception, BTreeSet<u64>> = BTreeMap::new();
    for (index, now) in current.iter().enumerate() {
        let before = Vec::from_iter(released.iter().map(|records| &records[index]));
        let mut findings = Vec::new();
        for (position, release) in RELEASES.iter().enumerate() {
            for (regression, exception) in regressions(suite, position, &before, now) {
                match exception {
                    Some(exception) => _ = excepted.entry(exception).or_default().insert(now.seed),
                    None => findings.push(format!("worse than {release}: {regression}")),
                }
            }
        }

        worse_seeds += usize::from(!findings.is_empty());
        if !findings.is_empty() || current.len() == 1 {
            report(suite, &before, now, &findings);
        }
    }

    println!("{suite}:");
    for (release, records) in RELEASES.iter().zip(released) {
        println!("  {release}: {} failures", failures(records));
    }
    println!("  current:  {} failures", failures(current));
    for (exception, seeds) in excepted {
        println!("  the exception {exception:?} applies to the seeds {seeds:?}");
    }

    let seeds = current.len();
    if worse_seeds > 0 {
        return Err(format!("{worse_seeds} of {seeds} {suite} are worse than on a release").into());
    }
    for (release, records) in RELEASES.iter().zip(released).skip(FIRST_STRICT) {
        if seeds > 1 && verdict::is_total_worse(failures(records), failures(current)) {
            return Err(format!("the {suite} have more failures than on {release}").into());
        }
    }
    Ok(())
}

/// Returns the regressions against the release at `position` in `released`, each with its
/// exception.
fn regressions(
    suite: Suite,
    position: usize,
    released: &[&Record],
    now: &Record,
) -> Vec<(Regression, Option<Exception>)> {
    let before = released[position];
    let baseline = match position {
        FIRST_STRICT.. => Baseline::Strict,
        _ => Baseline::Older,
    };
    let regressions = match suite {
        Suite::Workloads => verdict::regressions(&Workload::draw(now.seed), baseline, before, now),
        Suite::StreamWorkloads => {
            verdict::stream_regressions(&stream_workloads::Workload::draw(now.seed), before, now)
        }
    };

    let judged = regressions.into_iter().map(|regression| {
        let exception = match (baseline, suite) {
            (Baseline::Strict, _) => None,
            (Baseline::Older, Suite::Workloads) => {
                let workload = Workload::draw(now.seed);
                exceptions::find(
                    &workload,
                    &regression,
                    before,
                    &released[..FIRST_STRICT],
                    now,
                )
            }
            (Baseline::Older, Suite::StreamWorkloads) => {
                let workload = stream_workloads::Workload::draw(now.seed);
                exceptions::find_for_streams(
                    &workload,
                    &regression,
                    RELEASES[position],
                    before,
                    released[FIRST_STRICT],
                    now,
                )
            }
        };
        (regression, exception)
    });
    judged.collect()
}

fn report(suite: Suite, before: &[&Record], now: &Record, findings: &[String]) {
    let seed = now.seed;
    let (cluster, activities) = suite.describe(seed);
    println!("seed {seed}: {cluster}");

    for (index, activity) in activities.iter().enumerate() {
        println!("  activity {index}: {activity}");
        for (release, record) in RELEASES.iter().zip(before) {
            println!("    {release}: {:?}", record.outcomes[index]);
        }
        println!("    current:  {:?}", now.outcomes[index]);
    }

    findings.iter().for_each(|finding| println!("  {finding}"));
    println!("  repeat with: cargo run --release -p comparison seed {seed} {suite}\n");
}

fn failures(records: &[Record]) -> u64 {
    let outcomes = records.iter().flat_map(|record| &record.outcomes);
    outcomes.map(|outcome| u64::from(outcome.failures)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Enough seeds to include ten that 2f6c8fcc made worse.
    const SEARCHED_SEEDS: Range<u64> = 0..300;

    #[test]
    fn no_workload_is_worse_than_on_a_release() -> Result<()> {
        compare(Suite::Workloads, 0..30)
    }

    #[test]
    fn no_stream_workload_is_worse_than_on_a_release() -> Result<()> {
        compare(Suite::StreamWorkloads, 0..30)
    }

    #[test]
    fn stream_workloads_of_c002395c_fail_the_comparison() -> Result<()> {
        let suite = Suite::StreamWorkloads;
        let released = released_records(suite, 0..30)?;
        let faulty = Release::find("c002395c")?.records(suite, 0..30)?;
        assert!(check(suite, &released, &faulty).is_err());
        Ok(())
    }

    #[test]
    fn workloads_that_2f6c8fcc_made_worse_stay_mended() -> Result<()> {
        let suite = Suite::Workloads;
        let released = released_records(suite, SEARCHED_SEEDS)?;

        let worse = Vec::from_iter(SEARCHED_SEEDS.filter(|&seed| {
            let records = Vec::from_iter(released.iter().map(|records| &records[seed as usize]));
            let found = regressions(suite, 0, &records, records[1]);
            found.iter().any(|(_, exception)| exception.is_none())
        }));
        assert!(worse.len() >= 10, "the comparison finds only {worse:?}");

        worse
            .into_iter()
            .try_for_each(|seed| compare(suite, seed..seed + 1))
    }
}
