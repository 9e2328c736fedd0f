//! The report of a failed seed: a shrunk run, its faults and its diagram.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use super::operator::OperatorFailed;
use super::plan::Plan;
use super::shrink::shrink;
use crate::executor::Panicked;
use crate::facts::Disagreement;
use crate::linearizability::CheckError;
use crate::seeds::{self, Failure};
use crate::text::escape;
use crate::timeline::Timeline;
use crate::trace::{Explanation, Focus, Level, Trace};
use crate::unchecked::test_name;
use crate::workload::{InvariantFailed, NotRecovered};
use crate::{env, watchdog};

const NOT_REPRODUCIBLE: &str = "The same seed gave a different result when it was repeated, so \
    the code under test is not deterministic. Look for iteration over a HashMap, `select!` without \
    `biased;`, a `watch` channel with several waiting tasks, and time or random numbers from the \
    operating system.";

pub(super) struct FailedRun {
    pub(super) failure: Failure,
    pub(super) trace: Trace,
}

/// Repeats a run with another plan. Returns `None` if that run passes.
pub(super) type Rerun<'a> = dyn Fn(&Plan, Level) -> Option<FailedRun> + 'a;

/// Shrinking must not turn one kind of failure into another.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Safety,
    Disagreement,
    Liveness,
    Panic,
    Operator,
    Other,
}

impl Kind {
    fn of(failure: &Failure) -> Self {
        if timeline(failure).is_some() {
            Self::Safety
        } else if failure.is::<Disagreement>() {
            Self::Disagreement
        } else if failure.is::<NotRecovered>() {
            Self::Liveness
        } else if failure.is::<Panicked>() {
            Self::Panic
        } else if failure.is::<OperatorFailed>() {
            Self::Operator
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

pub(super) fn report(plan: Plan, first: FailedRun, rerun: &Rerun<'_>) -> String {
    let seed = plan.seed;
    let kind = Kind::of(&first.failure);
    if kind == Kind::Other {
        return first.failure.to_string();
    }

    // Shrinking can take minutes.
    let headline = escape(&title(seed, &first.failure));
    watchdog::report(&format!("{}: {headline}; shrinking...", test_name()));

    let reproduce =
        |plan: &Plan, level| rerun(plan, level).filter(|run| Kind::of(&run.failure) == kind);
    let Some(original) = reproduce(&plan, Level::Record) else {
        return report_unshrunk(&plan, &first);
    };

    let mut shrunk = plan.clone();
    // A system may need all of its clients to make progress.
    let removes_clients = kind != Kind::Liveness;
    shrink(&mut shrunk, removes_clients, &mut |plan| {
        let run = reproduce(plan, Level::Faults)?;
        Some(time_of(&run.failure, &run.trace))
    });
    let Some(FailedRun { failure, trace }) = reproduce(&shrunk, Level::Record) else {
        return report_unshrunk(&plan, &original);
    };

    let explanation = explain(seed, &failure, &trace);
    if seeds::is_single() {
        println!("\nThe same seed after shrinking, with the events that matter least folded:");
        println!("{}", explanation.excerpt.join("\n"));
    }

    let injected = original.trace.faults().len();
    let mut lines = vec![format!("{failure}\n")];
    lines.push(match explanation.faults {
        0 => format!("It needs none of the seed's {injected} faults."),
        needed => format!(
            "It needs {needed} of the seed's {} faults:",
            injected.max(needed)
        ),
    });
    lines.extend(explanation.story);
    lines.extend(shrunk.clock_faults());

    let files = write_files(seed, &explanation.diagram, &trace);
    lines.push(format!("\n{files}"));
    if !seeds::is_single() {
        lines.push(format!(
            "Set SEED={seed} to print every message, commit and fault."
        ));
    }
    lines.join("\n")
}

/// Reports a run that its seed does not repeat.
fn report_unshrunk(plan: &Plan, run: &FailedRun) -> String {
    let FailedRun { failure, trace } = run;
    let explanation = explain(plan.seed, failure, trace);
    let story = [explanation.story, plan.clock_faults()].concat();

    let mut lines = vec![format!("{failure}\n\n{NOT_REPRODUCIBLE}")];
    for (heading, section) in [
        ("The faults and latest notes of the failed run", story),
        ("Its latest operations", explanation.operations),
    ] {
        let none = if section.is_empty() { " none" } else { "" };
        lines.push(format!("\n{heading}:{none}"));
        lines.extend(section);
    }

    let files = write_files(plan.seed, &explanation.diagram, trace);
    lines.push(format!("\n{files}"));
    lines.join("\n")
}

/// Returns the time at which a failure showed. A history is checked only after its run has ended.
fn time_of(failure: &Failure, trace: &Trace) -> Duration {
    timeline(failure)
        .and_then(|timeline| timeline.end)
        .unwrap_or(trace.now())
}

fn title(seed: u64, failure: &Failure) -> String {
    let text = failure.to_string();
    let headline = text.lines().next().unwrap_or_default();
    format!("SEED={seed}: {}", headline.trim_end_matches([':', ' ']))
}

pub(super) fn explain(seed: u64, failure: &Failure, trace: &Trace) -> Explanation {
    let focus = if let Some(timeline) = timeline(failure) {
        Focus::Operations(timeline.highlighted())
    } else if let Some(Disagreement { subject, .. }) = failure.downcast_ref() {
        Focus::Fact(subject)
    } else if let Some(NotRecovered { example, .. }) = failure.downcast_ref() {
        Focus::Operations(example.as_slice())
    } else {
        Focus::End
    };
    trace.explain(&title(seed, failure), &focus)
}

/// Writes the diagram and the whole trace of a failed run, and returns lines that say where they
/// are.
pub(super) fn write_files(seed: u64, diagram: &str, trace: &Trace) -> String {
    let dir = env::diagram_dir();
    let paths = write_file(&dir, seed, "svg", diagram).and_then(|svg| {
        let txt = write_file(&dir, seed, "txt", &trace.text())?;
        Ok((svg, txt))
    });

    match paths {
        Ok((svg, txt)) => format!("Diagram: {}\nTrace: {}", svg.display(), txt.display()),
        Err(error) => format!(
            "Cannot write the diagram to {}: {error}. Set DIAGRAM_DIR to a writable directory.",
            dir.display()
        ),
    }
}

fn write_file(dir: &Path, seed: u64, extension: &str, content: &str) -> io::Result<PathBuf> {
    let path = dir.join(format!("{}-{seed}.{extension}", test_name()));
    fs::create_dir_all(dir)?;
    fs::write(&path, content)?;
    Ok(path)
}
