//! The summary of the runs that passed.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use super::plan::Plan;
use crate::history::History;
use crate::trace::Trace;

#[derive(Default)]
pub(super) struct Summary {
    /// The number of operations that returned in each run.
    returned: Vec<usize>,
    invoked: usize,
    has_checks: bool,
    faults: BTreeMap<String, usize>,
}

impl Summary {
    pub(super) fn add<O, R>(
        &mut self,
        plan: &Plan,
        history: &History<O, R>,
        trace: &Trace,
        has_checks: bool,
    ) {
        let entries = history.entries();
        self.returned.push(
            entries
                .iter()
                .filter(|entry| entry.returned.is_some())
                .count(),
        );
        self.invoked += entries.len();
        self.has_checks |= has_checks;
        let clocks = plan
            .clock_faults()
            .into_iter()
            .map(|_| "wrong clock".to_owned());
        for name in trace
            .faults()
            .iter()
            .map(|injected| injected.fault.to_string())
            .chain(clocks)
        {
            *self.faults.entry(name).or_default() += 1;
        }
    }
}

impl Display for Summary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let mut returned = self.returned.clone();
        returned.sort_unstable();
        let (seeds, hold) = match returned.len() {
            0 => return f.write_str("no seeds were run, so nothing was checked"),
            1 => ("1 seed".to_owned(), "holds"),
            count => (format!("{count} seeds"), "hold"),
        };
        let total: usize = returned.iter().sum();
        if total == 0 {
            write!(f, "{seeds} ran, but nothing was checked")?;
        } else if self.has_checks {
            write!(f, "{seeds} {hold}")?;
        } else {
            write!(
                f,
                "{seeds} ran, but no outcome was checked (the clients have no model or invariant)"
            )?;
        }
        let median = returned[returned.len() / 2];
        writeln!(
            f,
            ": {total} of {} operations returned (per seed: min {}, median {median})",
            self.invoked, returned[0]
        )?;
        let faults: Vec<_> = self
            .faults
            .iter()
            .map(|(name, count)| format!("{name} {count}"))
            .collect();
        if faults.is_empty() {
            return f.write_str("no faults were injected");
        }
        write!(f, "faults injected: {}", faults.join(", "))
    }
}
