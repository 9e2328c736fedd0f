//! Runs measurements one after the other.

use std::collections::BTreeMap;
use std::time::Duration;

use super::results::Load;
use crate::args::{Call, Compare, Memory, Run, Setup, System, majority};
use crate::error::Error;
use crate::process::{self, Job};
use crate::progress::Progress;
use crate::stats::{Measured, Summary, Waiting};

/// The estimated time for a process to start, connect and exit.
const START: Duration = Duration::from_millis(60);

/// The estimated duration of a memory measurement.
const WAITING: Duration = Duration::from_millis(1_500);

/// The duration multiplier for p99 comparisons, which need more samples.
pub(super) const LONG: u64 = 6;

/// The measurements to make.
#[derive(Clone, Copy, Debug)]
pub(super) struct Planned {
    pub(super) calls: usize,
    /// Call measurements that run [`LONG`] times as long.
    pub(super) long_calls: usize,
    pub(super) memory: usize,
}

/// A runner of measurements that reports its progress.
pub(super) struct Measurer<'a> {
    pub(super) args: &'a Compare,
    progress: Progress,
    /// The systems that the remote servers do not support, and the reasons.
    left_out: BTreeMap<System, String>,
}

impl<'a> Measurer<'a> {
    pub(super) fn new(args: &'a Compare, planned: Planned) -> Self {
        let Planned {
            calls,
            long_calls,
            memory,
        } = planned;
        let lasting = |duration| Duration::from_millis(duration + args.setup.warmup) + START;
        let all = lasting(args.setup.duration) * calls as u32
            + lasting(LONG * args.setup.duration) * long_calls as u32
            + WAITING * memory as u32;
        let steps = calls + long_calls + memory;
        Self {
            args,
            progress: Progress::begin(steps, all),
            left_out: BTreeMap::new(),
        }
    }

    /// Measures the quorum calls of `systems` in each named setup, interleaving them in each round.
    /// Returns one summary per system and setup.
    pub(super) fn interleaved(
        &mut self,
        systems: &[System],
        variants: &[(&str, Setup)],
        payload: usize,
        load: Load,
    ) -> Result<Vec<(System, Vec<Summary>)>, Error> {
        let empty = |system: &System| (*system, vec![Vec::new(); variants.len()]);
        let mut rounds: Vec<_> = systems.iter().map(empty).collect();
        for _ in 0..self.args.rounds {
            for (system, rounds) in &mut rounds {
                for ((name, setup), rounds) in variants.iter().zip(rounds) {
                    let n = setup.remotes.len();
                    let what = format!("n={n}, {payload} B, {load}, {} {name}", system.name());
                    let run = quorum_calls(setup.clone(), *system, n, payload, load);
                    rounds.extend(self.run::<Measured>(
                        *system,
                        what.trim_end().to_string(),
                        &run,
                    )?);
                }
            }
        }
        let summaries = rounds.into_iter().filter_map(|(system, rounds)| {
            let summaries: Option<_> = rounds.into_iter().map(Summary::of).collect();
            Some((system, summaries?))
        });
        Ok(summaries.collect())
    }

    /// Measures the memory usage of in-flight calls.
    pub(super) fn memory(&mut self, job: &Memory) -> Result<Option<Waiting>, Error> {
        let what = format!("{} calls that wait, {}", job.calls, job.system.name());
        self.run(job.system, what, job)
    }

    fn run<T: serde::de::DeserializeOwned>(
        &mut self,
        system: System,
        what: String,
        job: &impl Job,
    ) -> Result<Option<T>, Error> {
        self.progress.show(what);
        let measured = if self.left_out.contains_key(&system) {
            None
        } else {
            match process::run(job) {
                Ok(measured) => Some(measured),
                Err(Error::Measurement(why)) if !self.args.setup.remotes.is_empty() => {
                    self.left_out.insert(system, why);
                    None
                }
                Err(error) => return Err(error),
            }
        };
        self.progress.step();
        Ok(measured)
    }

    /// Returns the reasons why systems were skipped.
    pub(super) fn finish(self) -> Vec<String> {
        self.progress.end();
        let left_out = self.left_out.into_iter();
        left_out
            .map(|(system, why)| format!("{} is left out: {why}", system.name()))
            .collect()
    }
}

/// Returns the arguments for majority calls to `n` servers.
pub(super) fn quorum_calls(
    setup: Setup,
    system: System,
    n: usize,
    payload: usize,
    load: Load,
) -> Run {
    Run {
        setup,
        system,
        call: Call::Quorum,
        n: n as u16,
        quorum: Some(majority(n) as u16),
        payload,
        concurrency: match load {
            Load::Concurrency(concurrency) => concurrency,
            Load::Rate(_) => 1,
        },
        rate: match load {
            Load::Concurrency(_) => None,
            Load::Rate(rate) => Some(rate),
        },
        slow: 0,
        json: false,
    }
}
