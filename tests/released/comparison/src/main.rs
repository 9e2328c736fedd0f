//! Checks that no seeded workload is worse on the current code than on a release.

mod exceptions;
mod release;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::process::ExitCode;

use clap::Parser;
use workloads::{Record, Workload};

use crate::release::{RELEASES, Release};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Compares the current code with the releases on seeded workloads.
#[derive(Parser)]
enum Command {
    /// Compares the first COUNT seeds.
    Seeds { count: u64 },
    /// Compares one seed, and prints its results.
    Seed { seed: u64 },
    /// Builds a released commit, and writes its records to its folder in tests/released.
    Record { commit: String },
}

fn main() -> ExitCode {
    let result = match Command::parse() {
        Command::Seeds { count } => compare(0..count),
        Command::Seed { seed } => compare(seed..seed.saturating_add(1)),
        Command::Record { commit } => Release::find(&commit).and_then(Release::record),
    };
    if let Err(error) = result {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Prints each seed that is worse than on a release, and fails if there is one.
fn compare(seeds: Range<u64>) -> Result<()> {
    let released = RELEASES.iter().map(|it| it.records(seeds.clone()));
    let released: Vec<_> = released.collect::<Result<_>>()?;
    let current = workloads::run(seeds);
    let (mut worse, mut excepted) = (0, BTreeMap::<_, BTreeSet<_>>::new());
    for (index, now) in current.iter().enumerate() {
        let workload = Workload::draw(now.seed);
        let before = Vec::from_iter(released.iter().map(|records| &records[index]));
        let mut findings = Vec::new();
        for (release, record) in RELEASES.iter().zip(&before) {
            for regression in verdict::regressions(&workload, record, now) {
                match exceptions::find(&workload, &regression, record, &before, now) {
                    Some(exception) => _ = excepted.entry(exception).or_default().insert(now.seed),
                    None => findings.push(format!("worse than {release}: {regression}")),
                }
            }
        }
        worse += usize::from(!findings.is_empty());
        if !findings.is_empty() || current.len() == 1 {
            report(&workload, &before, now, &findings);
        }
    }
    for (release, records) in RELEASES.iter().zip(&released) {
        println!("{release}: {} failures", failures(records));
    }
    println!("current:  {} failures", failures(&current));
    for (exception, seeds) in excepted {
        println!("the exception {exception:?} applies to the seeds {seeds:?}");
    }
    match worse {
        0 => Ok(()),
        _ => Err(format!(
            "{worse} of {} seeds are worse than on a release",
            current.len()
        )
        .into()),
    }
}

fn report(workload: &Workload, before: &[&Record], now: &Record, findings: &[String]) {
    let Workload {
        seed,
        transport,
        replicas,
        memory_budget_mib,
        freeze,
        ..
    } = workload;
    println!(
        "seed {seed}: {transport:?}, {replicas} replicas with {memory_budget_mib} MiB, {freeze:?}"
    );
    for (index, client) in workload.clients.iter().enumerate() {
        println!("  client {index}: {client:?}");
    }
    for (index, activity) in workload.activities.iter().enumerate() {
        println!("  activity {index}: {activity:?}");
        for (release, record) in RELEASES.iter().zip(before) {
            println!("    {release}: {:?}", record.outcomes[index]);
        }
        println!("    current:  {:?}", now.outcomes[index]);
    }
    findings.iter().for_each(|finding| println!("  {finding}"));
    println!("  repeat with: cargo run --release -p comparison seed {seed}\n");
}

fn failures(records: &[Record]) -> u64 {
    let outcomes = records.iter().flat_map(|record| &record.outcomes);
    outcomes.map(|outcome| u64::from(outcome.failures)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::release::RECORDED_SEEDS;

    #[test]
    fn no_workload_is_worse_than_on_a_release() -> Result<()> {
        compare(0..30)
    }

    #[test]
    fn workloads_that_2f6c8fcc_made_worse_stay_mended() -> Result<()> {
        let (older, newer) = (
            RELEASES[0].records(RECORDED_SEEDS)?,
            RELEASES[1].records(RECORDED_SEEDS)?,
        );
        let is_worse = |(before, now): &(&Record, &Record)| {
            let workload = Workload::draw(now.seed);
            let exception = |it| exceptions::find(&workload, &it, before, &[before, now], now);
            verdict::regressions(&workload, before, now)
                .into_iter()
                .any(|it| exception(it).is_none())
        };
        let worse = Vec::from_iter(older.iter().zip(&newer).filter(is_worse));
        assert!(
            worse.len() >= 10,
            "the comparison finds only {}",
            worse.len()
        );
        worse
            .iter()
            .try_for_each(|(it, _)| compare(it.seed..it.seed + 1))
    }
}
