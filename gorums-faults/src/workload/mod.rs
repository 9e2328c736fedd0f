//! Runs [`Clients`], records their operations and checks the history.

mod progress;
mod recovery;

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use futures::future::{LocalBoxFuture, try_join_all};
use gorums_runtime::Manager;
use tokio::time::{Instant, sleep};

use crate::clients::{Client, Clients, DEFAULT_PAUSE, HistoryOf};
use crate::executor::panics;
use crate::history::Recorder;
use crate::host::Host;
use crate::linearizability::CheckError;
use crate::pacer::Pacer;
use crate::seeds::Failure;
use crate::timeline::{Bar, Timeline};
use crate::trace::{Event, Trace};

pub(crate) use progress::{MIN_LOSSES, kind_of};
pub(crate) use recovery::{KindCheck, KindReport, NotRecovered, Outage, Recovery};

/// How many operations are shown when an invariant fails.
const SHOWN_OPERATIONS: usize = 8;

/// A client adds a pause for each such number of consecutive lost operations.
const LOST_PER_EXTRA_PAUSE: u32 = 8;
const MAX_EXTRA_PAUSES: u32 = 3;

/// The system that the clients run against.
pub(crate) struct Environment<'a> {
    pub(crate) seed: u64,
    pub(crate) managers: Vec<Manager>,
    /// Completes at the end of the fault phase.
    pub(crate) faults: LocalBoxFuture<'a, Result<Recovery, Failure>>,
    pub(crate) pacer: Option<Rc<Pacer>>,
    pub(crate) idle_clients: &'a [u32],
}

#[derive(Debug, thiserror::Error)]
#[error("{reason}\n{timeline}")]
pub(crate) struct InvariantFailed {
    reason: Failure,
    pub(crate) timeline: Timeline,
}

struct Session<C> {
    number: u32,
    client: Contained<C>,
    rng: Rng,
    has_recovered: bool,
}

/// A value of the user's whose destructor does not unwind in a simulation. A second panic during
/// the unwinding of the first would abort the process.
struct Contained<T> {
    value: Option<T>,
    is_simulated: bool,
}

impl<T> Contained<T> {
    fn new(value: T, is_simulated: bool) -> Self {
        Self {
            value: Some(value),
            is_simulated,
        }
    }

    fn get(&mut self) -> &mut T {
        self.value.as_mut().expect("only the destructor takes it")
    }
}

impl<T> Drop for Contained<T> {
    fn drop(&mut self) {
        if self.is_simulated {
            panics::contain(|| drop(self.value.take()));
        }
    }
}

pub(crate) struct Workload<'a, C: Client> {
    clients: &'a Clients<C>,
    trace: &'a Trace,
    recorder: Recorder<C::Operation, C::Outcome>,
    start: OnceCell<Instant>,
    /// The time since the start for each logical time of the history.
    times: RefCell<Vec<Duration>>,
    last_number: Cell<u64>,
    kind_check: KindCheck,
    /// The history of a run that has passed, and continues only for [`KindCheck::Warn`].
    passed: OnceCell<HistoryOf<C>>,
    pub(crate) report: RefCell<KindReport>,
}

impl<'a, C: Client> Workload<'a, C> {
    pub(crate) fn new(clients: &'a Clients<C>, trace: &'a Trace, kind_check: KindCheck) -> Self {
        Self {
            clients,
            trace,
            recorder: Recorder::new(),
            start: OnceCell::new(),
            times: RefCell::default(),
            last_number: Cell::new(0),
            kind_check: if clients.names_kinds() {
                KindCheck::Require
            } else {
                kind_check
            },
            passed: OnceCell::new(),
            report: RefCell::default(),
        }
    }

    /// Runs the clients through the faults and the recovery. Pass the result to
    /// [`check`](Self::check).
    pub(crate) async fn run(&self, environment: Environment<'_>) -> Result<(), Failure> {
        let mut rng = Rng::with_seed(environment.seed);
        let is_simulated = environment.pacer.is_some();
        let sessions = (1..)
            .zip(environment.managers)
            .map(|(number, manager)| Session {
                number,
                client: Contained::new((self.clients.make_client)(manager), is_simulated),
                rng: rng.fork(),
                has_recovered: false,
            });

        // Idle clients last as long as the others, so that their destructors cannot fail the run
        // first.
        let (_idle, mut sessions): (Vec<_>, Vec<_>) =
            sessions.partition(|session| environment.idle_clients.contains(&session.number));

        let operations = sessions
            .iter_mut()
            .map(|session| self.operate(session, environment.pacer.as_deref()));
        let recovery = tokio::select! {
            biased;
            recovery = environment.faults => recovery?,
            Err(failure) = try_join_all(operations) => return Err(failure),
        };

        let has_returned = |history: &HistoryOf<C>| {
            let entries = history.entries();
            entries.iter().any(|entry| entry.returned.is_some())
        };
        self.report.borrow_mut().is_idle_under_faults = !self.recorder.with_history(has_returned);

        if !self.clients.checks_recovery {
            return Ok(());
        }
        self.check_recovery(&mut sessions, recovery).await
    }

    /// Returns whether the run has passed, and has continued only for [`KindCheck::Warn`].
    pub(crate) fn has_passed(&self) -> bool {
        self.passed.get().is_some()
    }

    /// Returns the operations that decide whether the run passes.
    pub(crate) fn history(&self) -> HistoryOf<C> {
        match self.passed.get() {
            Some(history) => history.clone(),
            None => self.recorder.history(),
        }
    }

    /// Completes an [outline](crate::trace::Level::Outline) from the history.
    pub(crate) fn describe_operations(&self) {
        self.recorder.with_history(|history| {
            let entries: BTreeMap<_, _> = history
                .entries()
                .iter()
                .map(|entry| (entry.invoked, entry))
                .collect();
            self.trace.describe_operations(|invoked, has_outcome| {
                let entry = entries[&invoked];
                let returned = entry.returned.as_ref().filter(|_| has_outcome);
                let outcome = returned.map(|returned| &returned.outcome);
                self.clients.describe(&entry.operation, outcome)
            });
        });
    }

    /// Checks the history against the models, and combines that with the result of the run.
    pub(crate) fn check(&self, run: Result<(), Failure>) -> Result<HistoryOf<C>, Failure> {
        let history = self.history();
        let Err(mut failure) = run else {
            self.check_models(&history)?;
            return Ok(history);
        };

        if (failure.is::<InvariantFailed>() || failure.is::<NotRecovered>())
            && let Err(CheckError::Violation(violation)) = self.check_models(&history)
        {
            let Some(failed) = failure.downcast_mut::<InvariantFailed>() else {
                return Err(CheckError::Violation(violation).into());
            };
            // If both blame the same operation, use the model's timeline: only a model can tell
            // which earlier operations matter.
            if failed.timeline.highlighted().last() == violation.timeline.highlighted().last() {
                failed.timeline = violation.timeline;
            }
        }
        Err(failure)
    }

    fn check_models(&self, history: &HistoryOf<C>) -> Result<(), CheckError> {
        let mut result = Ok(());
        for check in &self.clients.models {
            match check(history, &self.times.borrow()) {
                Ok(()) => {}
                // Another model may still find a violation.
                undecided @ Err(CheckError::Undecided { .. }) => result = undecided,
                violation => return violation,
            }
        }
        result
    }

    fn check_invariants(&self, history: &HistoryOf<C>) -> Result<(), InvariantFailed> {
        for invariant in &self.clients.invariants {
            invariant(history).map_err(|reason| InvariantFailed {
                reason,
                timeline: self.recent_operations(history),
            })?;
        }
        Ok(())
    }

    /// Performs random operations until an invariant fails. If the future is dropped, the operation
    /// in flight is lost.
    async fn operate(&self, session: &mut Session<C>, pacer: Option<&Pacer>) -> Result<!, Failure> {
        let mut lost = 0;
        let mut outage_start = Duration::ZERO;
        loop {
            // Operations that fail at once would otherwise fill the history, and lost operations
            // make the check slow.
            let extra_pauses = (lost / LOST_PER_EXTRA_PAUSE).min(MAX_EXTRA_PAUSES);
            for _ in 0..=extra_pauses {
                let now = self.elapsed();
                match (self.clients.max_pause, pacer) {
                    (None, Some(pacer)) => pacer.pause(now, &mut session.rng).await,
                    (max, _) => {
                        sleep(max.unwrap_or(DEFAULT_PAUSE).mul_f64(session.rng.f64())).await
                    }
                }
            }

            if lost == 0 {
                outage_start = self.elapsed();
            }
            let operation = self.next_operation(session);
            let has_returned = self.perform(session, &operation).await?;
            if !has_returned {
                lost += 1;
                continue;
            }

            if lost > 0
                && let Some(pacer) = pacer
            {
                pacer.end_outage(self.elapsed() - outage_start);
            }
            lost = 0;
        }
    }

    fn next_operation(&self, session: &mut Session<C>) -> C::Operation {
        let number = self.last_number.get() + 1;
        self.last_number.set(number);
        session.client.get().next(number, &mut session.rng)
    }

    /// Performs and records an operation. Returns `false` if it was lost.
    async fn perform(
        &self,
        session: &mut Session<C>,
        operation: &C::Operation,
    ) -> Result<bool, Failure> {
        let host = Host::Client(session.number);
        let pending = self
            .recorder
            .invoke(session.number.into(), operation.clone());
        let invoked = self.record_time();
        self.trace.detail(|| Event::Invoke {
            host,
            invoked,
            text: self.trace_text(operation, None),
        });

        let is_simulated = session.client.is_simulated;
        let performing = Box::pin(session.client.get().perform(operation));
        let outcome = Contained::new(performing, is_simulated).get().await;
        self.trace.detail(|| Event::Return {
            host,
            invoked,
            is_lost: outcome.is_none(),
            text: self.trace_text(operation, outcome.as_ref()),
        });

        let Some(outcome) = outcome else {
            pending.lost();
            return Ok(false);
        };
        pending.returned(outcome);
        self.record_time();

        if !self.has_passed() {
            self.recorder
                .with_history(|history| self.check_invariants(history))?;
        }
        Ok(true)
    }

    fn trace_text(&self, operation: &C::Operation, outcome: Option<&C::Outcome>) -> String {
        self.trace
            .content(|| self.clients.describe(operation, outcome))
    }

    fn elapsed(&self) -> Duration {
        self.start.get_or_init(Instant::now).elapsed()
    }

    /// Records the time of the latest event of the history, and returns its logical time.
    fn record_time(&self) -> u64 {
        let mut times = self.times.borrow_mut();
        times.push(self.elapsed());
        times.len() as u64 - 1
    }

    fn recent_operations(&self, history: &HistoryOf<C>) -> Timeline {
        let mut entries: Vec<_> = history.entries().iter().collect();
        entries.sort_by_key(|entry| match &entry.returned {
            Some(returned) => returned.at,
            None => entry.invoked,
        });
        let recent = &entries[entries.len().saturating_sub(SHOWN_OPERATIONS)..];

        let mut bars: Vec<_> = recent
            .iter()
            .map(|entry| {
                Bar::new(entry, |operation, outcome| {
                    self.clients.describe(operation, outcome)
                })
            })
            .collect();
        if let Some(last) = bars.last_mut() {
            last.blame("the invariant failed here");
        }
        Timeline::new(bars, &self.times.borrow())
    }
}
