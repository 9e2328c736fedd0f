//! The summary of the runs that passed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use super::plan::Plan;
use crate::clients::{Client, Clients, HistoryOf};
use crate::seeds::Failure;
use crate::text::{escape_lines, shorten};
use crate::trace::Trace;
use crate::unchecked;
use crate::workload::{KindReport, MIN_LOSSES};

const MAX_KINDS_CHARS: usize = 200;

/// Extreme faults can stop a healthy system for a whole run, so few such seeds cause no warning.
const MIN_IDLE_SEEDS: usize = 3;
const SEEDS_PER_IDLE_SEED: usize = 10;

/// The operations of one kind, in all runs.
#[derive(Default)]
struct KindCounts {
    returned: usize,
    lost: usize,
}

#[derive(Default)]
pub(super) struct Summary {
    /// The number of operations that returned in each run.
    returned: Vec<usize>,
    invoked: usize,
    has_checks: bool,
    faults: BTreeMap<String, usize>,
    kinds: BTreeMap<String, KindCounts>,
    /// The number of runs with a warning, and the one with the smallest seed.
    warnings: usize,
    first_warning: Option<(u64, Failure)>,
    /// The reason why some runs did not check the progress with replicas down.
    without_outage: Option<&'static str>,
    /// The number of further runs, whose histories the model could not decide.
    pub(super) undecided: usize,
    inconclusive: usize,
    /// The number of runs in which no operation returned before the faults healed.
    idle: usize,
    /// The kinds that have returned after the faults in any run, if that was checked.
    proven: Option<BTreeSet<String>>,
}

impl Summary {
    pub(super) fn add<C: Client>(
        &mut self,
        plan: &Plan,
        clients: &Clients<C>,
        history: &HistoryOf<C>,
        trace: &Trace,
        report: KindReport,
    ) {
        let entries = history.entries();
        let returned = entries.iter().filter(|entry| entry.returned.is_some());
        self.returned.push(returned.count());
        self.invoked += entries.len();
        self.has_checks |= clients.has_checks();

        // A kind that is too rare to stall one run still shows here.
        for entry in entries {
            if let Some(kind) = clients.kind(&entry.operation) {
                let counts = self.kinds.entry(kind).or_default();
                match entry.returned {
                    Some(_) => counts.returned += 1,
                    None => counts.lost += 1,
                }
            }
        }

        if report.is_idle_under_faults {
            self.idle += 1;
        }
        if report.is_inconclusive {
            self.inconclusive += 1;
        }
        if let Some(returned) = report.returned {
            self.proven.get_or_insert_default().extend(returned);
        }
        if let Some(warning) = report.warning {
            self.warnings += 1;
            if self
                .first_warning
                .as_ref()
                .is_none_or(|(seed, _)| plan.seed < *seed)
            {
                self.first_warning = Some((plan.seed, warning));
            }
        }

        if !clients.checks_recovery {
            self.without_outage = Some("the clients are `without_recovery`");
        } else if plan.settings.tolerated.is_none() {
            self.without_outage = Some("see `Simulation::tolerates`");
        }

        let clocks = plan
            .clock_faults()
            .into_iter()
            .map(|_| "wrong clock".to_owned());
        for name in trace.faults().iter().map(ToString::to_string).chain(clocks) {
            *self.faults.entry(name).or_default() += 1;
        }
    }

    /// Warns of the runs whose histories were not checked.
    pub(super) fn warn_if_unchecked(&self) {
        if self.has_checks && self.returned.iter().all(|&count| count == 0) {
            unchecked::warn_of_empty_history();
        } else if self.has_many_idle_seeds() {
            unchecked::warn(&format!(
                "in {} of {} seeds, no operation returned before the faults healed, so they checked only the recovery; if the system \
                 must first be founded, do that in `Simulation::before_faults`",
                self.idle,
                self.returned.len(),
            ));
        }

        if self.undecided > 0 {
            unchecked::warn(&format!(
                "{} of {} seeds were undecided, and pass because their faults are extreme; use more keys, or write each value only once",
                self.undecided,
                self.undecided + self.returned.len(),
            ));
        }
    }

    fn has_many_idle_seeds(&self) -> bool {
        self.idle >= MIN_IDLE_SEEDS && self.idle * SEEDS_PER_IDLE_SEED > self.returned.len()
    }

    /// Describes the operations that made no progress, although their seeds passed.
    pub(super) fn warning(&self) -> Option<String> {
        if let Some((seed, failure)) = &self.first_warning {
            return Some(format!(
                "{} of {} seeds failed in further operations after the last ones. SEED={seed}: {}\n\
                 `Simulation::tolerates` makes such seeds fail the test, and `Clients::kinds` exempts operations that need not return.",
                self.warnings,
                self.returned.len(),
                escape_lines(failure),
            ));
        }

        let (kind, KindCounts { lost, .. }) = self
            .kinds
            .iter()
            .find(|(_, counts)| counts.returned == 0 && counts.lost >= MIN_LOSSES)?;
        Some(format!(
            "no `{kind}` returned in {lost} attempts. If that is correct, exempt it with `Clients::kinds`."
        ))
    }

    /// Writes the first line. There must be at least one run.
    fn write_verdict(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let mut returned = self.returned.clone();
        returned.sort_unstable();
        let (seeds, hold) = match returned.len() {
            1 => ("1 seed".to_owned(), "holds"),
            count => (format!("{count} seeds"), "hold"),
        };

        let total: usize = returned.iter().sum();
        if total == 0 {
            write!(f, "{seeds} ran, but nothing was checked")?;
        } else if self.warning().is_some() {
            write!(
                f,
                "{seeds} ran, but some operations failed (see the warning)"
            )?;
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
        )
    }

    fn write_faults(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let faults: Vec<_> = self
            .faults
            .iter()
            .map(|(name, count)| format!("{name} {count}"))
            .collect();
        if faults.is_empty() {
            f.write_str("no faults were injected")
        } else {
            write!(f, "faults injected: {}", faults.join(", "))
        }
    }

    fn write_kinds(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let kinds: Vec<_> = self.kinds.keys().map(String::as_str).collect();
        match kinds[..] {
            [] => {}
            [kind] => write!(
                f,
                "\nall operations are of the kind `{kind}`; `Clients::kinds` can tell them apart"
            )?,
            _ => write!(
                f,
                "\nkinds of operations: {}",
                shorten(&kinds.join(", "), MAX_KINDS_CHARS)
            )?,
        }

        let Some(proven) = &self.proven else {
            return Ok(());
        };
        let mut unproven = kinds;
        unproven.retain(|kind| !proven.contains(*kind));
        if !unproven.is_empty() {
            let unproven = shorten(&unproven.join(", "), MAX_KINDS_CHARS);
            write!(
                f,
                "\nkinds whose progress after the faults no seed has shown: {unproven}"
            )?;
        }
        Ok(())
    }

    fn write_unchecked(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(reason) = self.without_outage {
            write!(f, "\nprogress with replicas down was not checked; {reason}")?;
        }
        if self.idle > 0 {
            write!(
                f,
                "\nseeds in which no operation returned before the faults healed: {}",
                self.idle
            )?;
        }
        if self.inconclusive > 0 {
            write!(
                f,
                "\nseeds in which a lost kind of operation was too rare to check its progress: {}",
                self.inconclusive
            )?;
        }
        if self.undecided > 0 {
            write!(
                f,
                "\nother seeds that lost too many operations to be checked: {}",
                self.undecided
            )?;
        }
        Ok(())
    }
}

impl Display for Summary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.returned.is_empty() {
            return f.write_str(match self.undecided {
                0 => "no seeds were run, so nothing was checked",
                _ => "all seeds were undecided, so nothing was checked",
            });
        }

        self.write_verdict(f)?;
        self.write_faults(f)?;
        self.write_kinds(f)?;
        self.write_unchecked(f)
    }
}
