//! A linearizability checker.
//!
//! A history is linearizable if each operation appears to take effect atomically at some point
//! between its invocation and its return (Herlihy and Wing, "Linearizability", 1990). A lost
//! operation may take effect at any time after its invocation, or never.
//!
//! The algorithm is the search of Wing and Gong ("Testing and verifying concurrent objects", 1993),
//! with Lowe's memoization ("Testing for linearizability", 2017). It checks each key separately
//! (Horn and Kroening, "Faster linearizability checking via P-compositionality", 2015). It adds the
//! following:
//!
//! * A set of linearized operations is stored as the first missing return and the members after it.
//!   Its size depends on the concurrency of the history, not on its length.
//! * Lost operations are tried last. A position is skipped if it was already reached with a subset
//!   of the lost operations.
//! * An operation that [changes nothing](Model::changes_nothing) is linearized as soon as its
//!   outcome fits, without backtracking.
//! * Operations that leave the state unchanged are tried first, then the next operation to return,
//!   then operations that make its outcome fit.
//! * The number of steps is limited, because the problem is NP-complete.
//!
//! The checkers in stateright 0.31 and `todc-utils` 0.1.1 cannot be bounded, and do not report
//! where the search failed. The former has no memoization or partitioning, and the latter does not
//! support lost operations.

mod search;
mod violation;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::history::History;
use crate::models::{EntryOf, Model};

pub use violation::Violation;

use search::{Search, Verdict};
use violation::Presentation;

/// The step limit of [`check`] for each key. A step is a bounded amount of work, such as trying one
/// operation, so the limit bounds both time and memory. Locating a violation can take as many steps
/// again.
pub const MAX_STEPS: u64 = 5_000_000;

/// The error of [`check`].
#[derive(thiserror::Error)]
pub enum CheckError {
    /// The history is not linearizable.
    #[error("not linearizable: {0}")]
    Violation(Box<Violation>),
    /// The step limit was reached before the check could decide.
    #[error(
        "undecided: key {key} has {operations} operations, of which up to {concurrent} were concurrent and {lost} were lost; \
         {steps} steps do not decide whether they are linearizable. Use more keys, fewer clients or shorter runs"
    )]
    Undecided {
        /// The key whose operations are undecided.
        key: String,
        /// The number of operations on the key.
        operations: usize,
        /// The max number of returned operations that were in flight at once.
        concurrent: usize,
        /// The number of lost operations.
        lost: usize,
        /// The step limit.
        steps: u64,
    },
}

/// Same as `Display`, so that `unwrap` and `main` print a readable report.
impl fmt::Debug for CheckError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Checks that the history is linearizable, in up to [`MAX_STEPS`] for each key.
///
/// # Errors
///
/// [`CheckError::Violation`] if any key is not linearizable. Otherwise [`CheckError::Undecided`] if
/// the check of any key reached the step limit.
pub fn check<M: Model>(
    history: &History<M::Operation, M::Outcome>,
    model: &M,
) -> Result<(), CheckError> {
    check_within(history, model, MAX_STEPS)
}

/// Like [`check`], with a limit of `steps` for each key.
///
/// # Errors
///
/// See [`check`].
pub fn check_within<M: Model>(
    history: &History<M::Operation, M::Outcome>,
    model: &M,
    steps: u64,
) -> Result<(), CheckError> {
    let presentation = Presentation {
        recorded: None,
        times: &[],
    };
    check_keys(history, model, steps, &presentation)
}

/// Checks a recorded history after [settling](Model::settle) it. `times` maps logical times to
/// clock times.
pub(crate) fn settle_and_check<M: Model<Operation: Clone, Outcome: Clone>>(
    history: &History<M::Operation, M::Outcome>,
    model: &M,
    times: &[Duration],
) -> Result<(), CheckError> {
    let presentation = Presentation {
        recorded: Some(history.entries()),
        times,
    };
    let settled = model.settle(history.clone());
    check_keys(&settled, model, MAX_STEPS, &presentation)
}

fn check_keys<M: Model>(
    history: &History<M::Operation, M::Outcome>,
    model: &M,
    steps: u64,
    presentation: &Presentation<'_, M>,
) -> Result<(), CheckError> {
    let mut partitions: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (index, entry) in history.entries().iter().enumerate() {
        let key = model.key(&entry.operation);
        partitions.entry(key).or_default().push((index, entry));
    }

    let mut result = Ok(());
    for (key, entries) in partitions {
        let mut budget = steps;
        match Search::new(model, &key, &entries, u64::MAX).run(&mut budget) {
            Verdict::Linearizable => {}
            // Keep the first undecided key, but go on: a later key may have a violation.
            Verdict::Undecided => {
                let lost = entries.iter().filter(|(_, entry)| entry.returned.is_none());
                result = result.and(Err(CheckError::Undecided {
                    key: format!("{key:?}"),
                    operations: entries.len(),
                    concurrent: max_concurrency::<M>(&entries),
                    lost: lost.count(),
                    steps,
                }));
            }
            Verdict::Stuck(stuck) => {
                // The searches that locate the violation share a new budget.
                budget = steps;
                let (last, stuck) = violation::smallest_prefix::<M>(&entries, stuck, |until| {
                    Search::new(model, &key, &entries, until).run(&mut budget)
                });
                let violation = Violation::new(
                    model,
                    &key,
                    history.entries(),
                    &entries,
                    last,
                    stuck,
                    presentation,
                );
                return Err(CheckError::Violation(Box::new(violation)));
            }
        }
    }
    result
}

/// Returns the max number of returned operations that were in flight at once.
fn max_concurrency<M: Model>(entries: &[(usize, &EntryOf<M>)]) -> usize {
    let mut changes: Vec<(u64, isize)> = Vec::new();
    for (_, entry) in entries {
        if let Some(returned) = &entry.returned {
            changes.extend([(entry.invoked, 1), (returned.at, -1)]);
        }
    }
    // Invocations come first: an operation that returns at the same time counts as concurrent.
    changes.sort_unstable_by_key(|&(time, change)| (time, -change));

    let mut in_flight = 0;
    let mut max: isize = 0;
    for (_, change) in changes {
        in_flight += change;
        max = max.max(in_flight);
    }
    max.unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Recorder;
    use crate::models::registers::{Operation, Outcome, Registers};

    #[test]
    fn an_old_lost_write_of_the_offending_value_is_drawn_as_lost() {
        let recorder = Recorder::new();
        recorder.invoke(1, Operation::Write((), 1)).lost();
        recorder
            .invoke(2, Operation::Read(()))
            .returned(Outcome::Read(1));
        for value in 2..20 {
            recorder
                .invoke(2, Operation::Write((), value))
                .returned(Outcome::Written);
        }
        recorder
            .invoke(2, Operation::Read(()))
            .returned(Outcome::Read(1));

        let times: Vec<_> = (100..200).map(Duration::from_millis).collect();
        let report = settle_and_check(&recorder.history(), &Registers::new(0), &times)
            .unwrap_err()
            .to_string();
        assert!(report.contains("|write 1 ..."), "{report}");
        assert!(
            report.contains("100 ms      lost  client 1: write 1  <- produced"),
            "{report}"
        );
    }
}
