//! Compares each example protocol with its floor: the same rounds of messages, sent to no-op
//! handlers. The ratio shows the cost of the protocol itself.
//!
//! Each measurement spawns fresh replica processes. Each protocol has one file, with its server and
//! a [`Candidate`] per workload.

mod abd;
mod candidate;
mod epaxos;
mod etcd;
mod floor;
mod groups;
mod idle;
mod measure;
mod openraft;
mod raft;
mod replica;
mod replicas;
mod results;
mod rounds;
mod sharded;
mod table;
mod tonic_raft;

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::time::Duration;

use crate::args::{Replicated, State, Systems};
use crate::error::Error;
use crate::progress::Progress;
use crate::{report, usage};
use candidate::Candidate;
use floor::Floor;
use groups::Sharding;
use measure::{Measurement, Setting, measure};
pub(crate) use replica::serve;
use results::{Cell, Comparison, Results, Row};

/// The estimated time for a process to start, connect and exit.
const START: Duration = Duration::from_millis(300);

/// Runs the benchmark, prints a table and writes the JSON file, if requested.
pub(crate) fn run(args: &Systems) -> Result<(), Error> {
    let mut plan = Vec::new();
    let mut measurements = 0;
    for setting in settings(args) {
        let candidates = match setting.sharding {
            Some(sharding) => sharded::candidates(args, sharding, setting.clients)?,
            None => candidates(args)?,
        };
        measurements += turns(args, &candidates, setting) * usize::from(args.rounds);
        plan.push((setting, candidates));
    }

    let idle_ms = if args.groups.is_empty() {
        0
    } else {
        args.duration / 2
    };
    let each = Duration::from_millis(idle_ms + args.warmup + args.duration) + START;
    let session = Session {
        args,
        dir: args.dir.clone().unwrap_or_else(std::env::temp_dir),
        progress: Progress::begin(measurements, each * measurements as u32),
    };
    let mut cells = Vec::new();
    for (setting, candidates) in plan {
        let rows = session.rows(&candidates, setting)?;
        cells.push(Cell {
            setting,
            comparisons: comparisons(&candidates, &rows),
            rows,
        });
    }
    session.progress.end();
    let results = Results {
        machine: usage::machine(),
        client_threads: args.threads,
        rounds: args.rounds,
        duration: args.duration,
        dir: session.dir,
        cells,
    };
    print!("{}", table::of(&results));
    match &args.json {
        Some(path) => report::write(path, &results),
        None => Ok(()),
    }
}

/// Returns the workloads of the selected systems.
fn candidates(args: &Systems) -> Result<Vec<Box<dyn Candidate>>, Error> {
    let mut candidates: Vec<Box<dyn Candidate>> = Vec::new();
    for system in &args.systems {
        match system {
            Replicated::Abd => {
                candidates.push(Box::new(abd::Writes));
                candidates.push(Box::new(abd::Reads));
            }
            Replicated::Epaxos => {
                for &conflicts in &args.conflicts {
                    candidates.push(Box::new(epaxos::Puts { conflicts }));
                }
            }
            Replicated::Raft => candidates.push(Box::new(raft::Puts)),
            Replicated::Etcd => {
                candidates.push(Box::new(etcd::Puts::new().map_err(Error::Process)?))
            }
            Replicated::Openraft => {
                candidates.push(Box::new(openraft::Puts::All));
                candidates.push(Box::new(openraft::Puts::Clients));
                candidates.push(Box::new(openraft::Puts::Nothing));
                candidates.push(Box::new(openraft::Puts::AllInMessagePack));
            }
        }
    }
    candidates.retain(|candidate| states(args, candidate.as_ref()).count() > 0);
    Ok(candidates)
}

/// Returns the selected storage modes that `candidate` supports.
fn states(args: &Systems, candidate: &dyn Candidate) -> impl Iterator<Item = State> {
    let states = args.state.iter().copied();
    states.filter(|state| candidate.states().contains(state))
}

/// Returns the number of measurements in one round.
fn turns(args: &Systems, candidates: &[Box<dyn Candidate>], setting: Setting) -> usize {
    let mut variants = 0;
    let mut floors = HashSet::new();
    for candidate in candidates {
        variants += states(args, candidate.as_ref()).count();
        floors.insert(candidate.rounds(setting.n.into()));
    }
    variants + floors.len()
}

/// Compares each candidate's row with those of its baselines, ordered by baseline.
fn comparisons(candidates: &[Box<dyn Candidate>], rows: &[Row]) -> Vec<Comparison> {
    let mut comparisons = Vec::new();
    for (baseline, baseline_row) in candidates.iter().zip(rows) {
        for (candidate, row) in candidates.iter().zip(rows) {
            if candidate.role().is_compared_with(baseline.role()) {
                comparisons.extend(row.compare(baseline_row));
            }
        }
    }
    comparisons
}

/// Returns every combination of replica count, value size, client count and group count.
fn settings(args: &Systems) -> Vec<Setting> {
    let mut settings = Vec::new();
    for &n in &args.n {
        for &payload in &args.payload {
            for &clients in &args.clients {
                let setting = Setting {
                    n,
                    payload,
                    clients,
                    keys: args.keys,
                    sharding: None,
                };
                if args.groups.is_empty() {
                    settings.push(setting);
                }
                for &groups in &args.groups {
                    let sharding = Some(Sharding::new(groups));
                    settings.push(Setting {
                        sharding,
                        ..setting
                    });
                }
            }
        }
    }
    settings
}

/// The state of one benchmark run.
struct Session<'a> {
    args: &'a Systems,
    /// The directory for on-disk state.
    dir: PathBuf,
    progress: Progress,
}

impl Session<'_> {
    /// Measures each system in each storage mode, and its floor. Every round runs all of them, so
    /// that background load affects them alike.
    fn rows(&self, candidates: &[Box<dyn Candidate>], setting: Setting) -> Result<Vec<Row>, Error> {
        let mut samples = Vec::new();
        for candidate in candidates {
            let states = states(self.args, candidate.as_ref());
            let variants: Vec<_> = states.map(|state| (state, Vec::new())).collect();
            let rounds = candidate.rounds(setting.n.into());
            samples.push((candidate.as_ref(), variants, rounds, Vec::new()));
        }
        for _ in 0..self.args.rounds {
            // Systems with the same message pattern share a floor.
            let mut measured_floors = HashMap::<_, Measurement>::new();
            for (candidate, variants, rounds, floors) in &mut samples {
                for (state, measurements) in variants {
                    measurements.push(self.measure(*candidate, setting, Some(*state))?);
                }

                let floor = match measured_floors.entry(*rounds) {
                    Entry::Occupied(entry) => entry.into_mut(),
                    Entry::Vacant(entry) => {
                        entry.insert(self.measure(&Floor(*rounds), setting, None)?)
                    }
                };
                floors.push(floor.clone());
            }
        }
        let rows = samples
            .into_iter()
            .map(|(candidate, variants, rounds, floors)| {
                let row = Row::of(candidate.name(), variants, rounds, floors);
                row.unwrap_or_else(|| unreachable!("there is at least one round"))
            });
        Ok(rows.collect())
    }

    /// Measures once. A floor has no state.
    fn measure(
        &self,
        candidate: &dyn Candidate,
        setting: Setting,
        state: Option<State>,
    ) -> Result<Measurement, Error> {
        let name = candidate.name();
        let state_name = state.map_or("", |state| match state {
            State::Memory => ", in memory",
            State::Disk => ", on disk",
        });
        self.progress.show(format!("{setting}: {name}{state_name}"));
        let dir = (state == Some(State::Disk)).then_some(&*self.dir);
        let measurement = measure(self.args, candidate, setting, dir)?;
        self.progress.step();
        Ok(measurement)
    }
}
