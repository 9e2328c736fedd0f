//! The report of a failed seed: a shrunk run, its faults and its diagram.

use std::path::PathBuf;
use std::{fs, io, thread};

use super::plan::Plan;
use super::shrink::minimize;
use crate::env;
use crate::executor::Panicked;
use crate::linearizability::CheckError;
use crate::seeds::{self, Failure};
use crate::timeline::Timeline;
use crate::trace::{Level, Trace};
use crate::workload::{InvariantFailed, NotRecovered};

const MAX_SHRINK_RUNS: usize = 300;

const NOT_REPRODUCIBLE: &str = "The same seed gave a different result when it was repeated, so the code under test is not \
    deterministic. Look for iteration over a HashMap, `select!` without `biased;`, a `watch` channel with several waiting \
    tasks, and time or random numbers from the operating system.";

/// Repeats a run with another plan.
pub(super) type Rerun<'a> = dyn Fn(&Plan, Level) -> (Option<Failure>, Trace) + 'a;

/// Shrinking must not turn one kind of failure into another.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Safety,
    Liveness,
    Panic,
    Other,
}

impl Kind {
    fn of(failure: &Failure) -> Self {
        if timeline(failure).is_some() {
            Self::Safety
        } else if failure.is::<NotRecovered>() {
            Self::Liveness
        } else if failure.is::<Panicked>() {
            Self::Panic
        } else {
            Self::Other
        }
    }
}

fn timeline(failure: &Failure) -> Option<&Timeline> {
    match failure.downcast_ref() {
        Some(CheckError::Violation(violation)) => Some(&violation.timeline),
        _ => failure
            .downcast_ref()
            .map(|failed: &InvariantFailed| &failed.timeline),
    }
}

pub(super) fn report(mut plan: Plan, failure: &Failure, rerun: &Rerun<'_>) -> String {
    let kind = Kind::of(failure);
    if kind == Kind::Other {
        return failure.to_string();
    }
    let reproduce = |plan: &Plan, level| {
        let (failure, trace) = rerun(plan, level);
        Some((failure.filter(|failure| Kind::of(failure) == kind)?, trace))
    };
    let Some(original) = reproduce(&plan, Level::Record) else {
        return format!("{failure}\n\n{NOT_REPRODUCIBLE}");
    };
    let injected = original.1.faults().len();
    let mut runs = 0;
    shrink(&mut plan, kind, &mut |plan| {
        runs += 1;
        runs <= MAX_SHRINK_RUNS && reproduce(plan, Level::Faults).is_some()
    });
    let mut level = Level::Record;
    if seeds::is_single() {
        println!("\nThe same seed after shrinking:");
        level = Level::Print;
    }
    let shrunk = reproduce(&plan, level);
    let (failure, trace) = shrunk.as_ref().unwrap_or(&original);
    let faults = trace.faults();
    let mut lines = vec![format!("{failure}\n")];
    lines.push(match faults.len() {
        _ if shrunk.is_none() => format!("{NOT_REPRODUCIBLE}\nAll faults:"),
        0 => format!("It needs none of the seed's {injected} faults."),
        needed => format!(
            "It needs {needed} of the seed's {} faults:",
            injected.max(needed)
        ),
    });
    lines.extend(faults.into_iter().map(|injected| injected.line));
    lines.extend(plan.clock_faults());
    lines.push(format!("\n{}", write_diagram(plan.seed, failure, trace)));
    if !seeds::is_single() {
        lines.push(format!(
            "Set SEED={} to print every message, commit and fault.",
            plan.seed
        ));
    }
    lines.join("\n")
}

/// Removes faults and clients from `plan` as long as it still fails.
fn shrink(plan: &mut Plan, kind: Kind, fails: &mut dyn FnMut(&Plan) -> bool) {
    loop {
        plan.episodes = minimize(plan.episodes.clone(), |episodes| {
            fails(&Plan {
                episodes: episodes.to_vec(),
                ..plan.clone()
            })
        });
        // A system may need all of its clients to make progress.
        if kind == Kind::Liveness {
            return;
        }
        let already_idle = plan.idle_clients.clone();
        for client in (1..=plan.settings.clients)
            .rev()
            .filter(|client| !already_idle.contains(client))
        {
            plan.idle_clients.push(client);
            if !fails(plan) {
                plan.idle_clients.pop();
            }
        }
        if plan.idle_clients == already_idle {
            return;
        }
    }
}

/// Writes the diagram of a failed run, and returns a line that says where it is.
pub(super) fn write_diagram(seed: u64, failure: &Failure, trace: &Trace) -> String {
    let text = failure.to_string();
    let title = format!(
        "SEED={seed}: {}",
        text.lines()
            .next()
            .unwrap_or_default()
            .trim_end_matches([':', ' '])
    );
    let highlighted = timeline(failure).map_or(&[][..], Timeline::highlighted);
    let dir = env::diagram_dir();
    let write = || -> io::Result<PathBuf> {
        let path = dir.join(format!("{}-{seed}.svg", test_name()));
        fs::create_dir_all(&dir)?;
        fs::write(&path, trace.diagram(&title, highlighted))?;
        Ok(path)
    };
    match write() {
        Ok(path) => format!("Diagram: {}", path.display()),
        Err(error) => format!(
            "Cannot write the diagram to {}: {error}. Set DIAGRAM_DIR to a writable directory.",
            dir.display()
        ),
    }
}

/// Returns a file name for the current test. The test harness names each thread after its test.
fn test_name() -> String {
    let name = thread::current()
        .name()
        .unwrap_or("seed")
        .replace("::", "-");
    name.replace(|c: char| !c.is_alphanumeric() && c != '-', "_")
}
