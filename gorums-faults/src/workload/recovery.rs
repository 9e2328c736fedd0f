//! Checks that the system makes progress after the faults.

use std::cell::RefCell;
use std::time::Duration;

use fastrand::Rng;
use futures::future::{LocalBoxFuture, try_join_all};
use tokio::time::{sleep, timeout};

use super::progress::Progress;
use super::{Session, Workload};
use crate::clients::{Client, DEFAULT_PAUSE};
use crate::history::Entry;
use crate::host::Host;
use crate::seeds::Failure;
use crate::trace::Event;

/// How many random operations a client must complete after the faults, if it names no last
/// operations.
const RECOVERY_OPERATIONS: usize = 3;

/// The max duration of a check that only warns. A test may have set a recovery time that it never
/// expects to use.
const MAX_WARNING_TIME: Duration = Duration::from_secs(100);

/// The back-off stops growing after this many attempts.
const MAX_BACKOFF_ATTEMPTS: u32 = 10;

type EntryOf<C> = Entry<<C as Client>::Operation, <C as Client>::Outcome>;

/// The conditions after the fault phase.
pub(crate) struct Recovery {
    /// The time that the system has for each check of its progress.
    pub(crate) limit: Duration,
    pub(crate) outage: Option<Outage>,
}

/// Replicas that stay down although all other faults have healed.
pub(crate) struct Outage {
    pub(crate) replicas: Vec<Host>,
    /// Brings them back when it is awaited.
    pub(crate) end: LocalBoxFuture<'static, ()>,
}

/// The outcome of the check of the kinds, in a run that it has not failed.
#[derive(Default)]
pub(crate) struct KindReport {
    /// Whether no operation has returned before the faults healed.
    pub(crate) is_idle_under_faults: bool,
    /// The kinds that returned in each check after the faults, or `None` if the check did not run.
    pub(crate) returned: Option<Vec<String>>,
    /// Whether a kind was lost, and then too rare to tell if it makes progress.
    pub(crate) is_inconclusive: bool,
    /// A failure under [`KindCheck::Warn`].
    pub(crate) warning: Option<Failure>,
}

/// The mode of the progress check for each kind of operation, unless the clients
/// [name their kinds](crate::Clients::kinds).
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum KindCheck {
    Skip,
    /// Checks it after the verdict on the run. A correct protocol may have a kind that never
    /// returns, and a test must say that it has none before that can fail it.
    Warn,
    Require,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "the system did not recover: {waited:?} after {healed}, {symptom}\n\
     {returned} of {invoked} operations returned in this run. If the system is only slow, raise the recovery time."
)]
pub(crate) struct NotRecovered {
    waited: Duration,
    healed: String,
    symptom: String,
    returned: usize,
    invoked: usize,
    /// The logical invocation time of an operation that shows the symptom.
    pub(crate) example: Option<u64>,
}

/// One check of the progress.
struct Check<'a> {
    /// The index in the history of the check's first operation.
    first: usize,
    limit: Duration,
    /// Describes the faults that have healed.
    healed: &'a str,
}

impl<C: Client> Workload<'_, C> {
    /// Checks the progress during the outage, if there is one, and then with all replicas.
    pub(super) async fn check_recovery(
        &self,
        sessions: &mut [Session<C>],
        recovery: Recovery,
    ) -> Result<(), Failure> {
        if let Some(Outage { replicas, end }) = recovery.outage {
            let healed = format!(
                "all faults healed but the loss of {}",
                Host::list(&replicas)
            );
            self.check_progress(sessions, recovery.limit, &healed)
                .await?;
            end.await;
        }

        self.check_progress(sessions, recovery.limit, "all faults healed")
            .await
    }

    /// Requires the system to serve every client, and then every kind of operation.
    async fn check_progress(
        &self,
        sessions: &mut [Session<C>],
        limit: Duration,
        healed: &str,
    ) -> Result<(), Failure> {
        let first = self
            .recorder
            .with_history(|history| history.entries().len());
        let mut check = Check {
            first,
            limit,
            healed,
        };
        self.check_clients(sessions, &check).await?;

        match self.kind_check {
            KindCheck::Skip => return Ok(()),
            KindCheck::Warn => {
                self.passed.get_or_init(|| self.recorder.history());
                check.limit = limit.min(MAX_WARNING_TIME);
            }
            KindCheck::Require => {}
        }
        self.check_kinds(sessions, &check).await
    }

    /// Requires the system to serve every client.
    async fn check_clients(
        &self,
        sessions: &mut [Session<C>],
        check: &Check<'_>,
    ) -> Result<(), Failure> {
        let recovering = try_join_all(sessions.iter_mut().map(|session| self.recover(session)));
        if let Ok(result) = timeout(check.limit, recovering).await {
            return result.map(drop);
        }

        let waiting: Vec<_> = sessions
            .iter()
            .filter(|session| !session.has_recovered)
            .map(|session| Host::Client(session.number))
            .collect();
        let symptom = format!("it had still not served {}", Host::list(&waiting));
        Err(self.not_recovered(check, symptom, &|entry| {
            waiting.contains(&Host::Client(entry.client as u32))
        }))
    }

    /// Checks that the system serves every kind of operation, and updates the report.
    async fn check_kinds(
        &self,
        sessions: &mut [Session<C>],
        check: &Check<'_>,
    ) -> Result<(), Failure> {
        let Check { first, limit, .. } = *check;
        let progress = RefCell::new(self.progress_since(first));

        // An operation gets a small part of the limit, so that a hung one leaves time for others.
        // Twice the slowest time allows for a client that fails over in every operation.
        const LIMIT_DIVISOR: u32 = 10;
        let patience = limit / LIMIT_DIVISOR + 2 * self.slowest_since(first);

        let trying = sessions
            .iter_mut()
            .map(|session| self.try_all_kinds(session, &progress, patience));
        let result = timeout(limit, try_join_all(trying)).await;

        let progress = progress.into_inner();
        let mut report = self.report.borrow_mut();
        let returned = report.returned.get_or_insert_with(|| progress.returned());
        returned.retain(|kind| progress.has_returned(kind));
        if let Ok(result) = result {
            return result.map(drop);
        }

        let stalled = progress.stalled(self.elapsed(), limit);
        if stalled.is_empty() {
            report.is_inconclusive |= !progress.is_complete();
            return Ok(());
        }

        let symptom = format!("no `{}` had returned", stalled.join("` or `"));
        let failure = self.not_recovered(check, symptom, &|entry| {
            self.clients
                .kind(&entry.operation)
                .is_some_and(|kind| stalled.contains(&kind.as_str()))
        });
        if self.kind_check == KindCheck::Require {
            return Err(failure);
        }
        report.warning = Some(failure);
        Ok(())
    }

    /// Creates the failure of a check, with a lost operation that shows the symptom as its example.
    fn not_recovered(
        &self,
        check: &Check<'_>,
        symptom: String,
        shows_symptom: &dyn Fn(&EntryOf<C>) -> bool,
    ) -> Failure {
        self.recorder.with_history(|history| {
            let entries = history.entries();
            let returned = entries.iter().filter(|entry| entry.returned.is_some());
            let lost: Vec<_> = entries[check.first..]
                .iter()
                .filter(|entry| entry.returned.is_none() && shows_symptom(entry))
                .map(|entry| entry.invoked)
                .collect();
            // The first may have failed for a passing reason, and the last was cut short.
            let middle = lost.len().saturating_sub(1) / 2;

            Failure::from(NotRecovered {
                waited: check.limit,
                healed: check.healed.to_owned(),
                symptom,
                returned: returned.count(),
                invoked: entries.len(),
                example: lost.get(middle).copied(),
            })
        })
    }

    /// Returns the kinds in the history. Only the operations from the index `first` on count as
    /// progress.
    fn progress_since(&self, first: usize) -> Progress {
        let mut progress = Progress::default();
        self.recorder.with_history(|history| {
            for (index, entry) in history.entries().iter().enumerate() {
                if let Some(kind) = self.clients.kind(&entry.operation) {
                    progress.expect(kind, index >= first && entry.returned.is_some());
                }
            }
        });
        progress
    }

    /// Returns the longest duration of the operations from the index `first` on that have returned.
    fn slowest_since(&self, first: usize) -> Duration {
        let times = self.times.borrow();
        self.recorder.with_history(|history| {
            let durations = history.entries()[first..].iter().filter_map(|entry| {
                let returned = entry.returned.as_ref()?;
                Some(times[returned.at as usize] - times[entry.invoked as usize])
            });
            durations.max().unwrap_or_default()
        })
    }

    async fn recover(&self, session: &mut Session<C>) -> Result<(), Failure> {
        session.has_recovered = false;
        let last = session.client.get().last();
        let required = if last.is_empty() {
            RECOVERY_OPERATIONS
        } else {
            last.len()
        };

        for index in 0..required {
            for attempt in 1.. {
                let operation = match last.get(index) {
                    Some(operation) => operation.clone(),
                    None => self.next_operation(session),
                };
                let has_returned = self.perform(session, &operation).await?;
                if has_returned {
                    break;
                }
                back_off(attempt, &mut session.rng).await;
            }
        }

        session.has_recovered = true;
        Ok(())
    }

    /// Performs random operations until each kind has returned at some client.
    ///
    /// An operation that cannot show progress is cancelled after `patience`, so that it does not
    /// block its client.
    async fn try_all_kinds(
        &self,
        session: &mut Session<C>,
        progress: &RefCell<Progress>,
        patience: Duration,
    ) -> Result<(), Failure> {
        let mut attempt = 0;
        while !progress.borrow().is_complete() {
            let operation = self.next_operation(session);
            let kind = self.clients.kind(&operation);
            let can_show_progress = kind
                .as_ref()
                .is_some_and(|kind| !progress.borrow().has_returned(kind));
            progress
                .borrow_mut()
                .invoke(session.number, kind, self.elapsed());

            let performing = self.perform(session, &operation);
            let has_returned = if can_show_progress {
                performing.await?
            } else if let Ok(result) = timeout(patience, performing).await {
                result?
            } else {
                let host = Host::Client(session.number);
                self.trace.detail(|| Event::Cancel { host });
                false
            };

            progress
                .borrow_mut()
                .finish(session.number, has_returned, self.elapsed());
            if !has_returned || progress.borrow().has_searched() {
                attempt += 1;
                back_off(attempt, &mut session.rng).await;
            }
        }
        Ok(())
    }
}

/// Sleeps for a random, growing time, which keeps competing clients from blocking each other
/// forever.
async fn back_off(attempt: u32, rng: &mut Rng) {
    let max = DEFAULT_PAUSE * attempt.min(MAX_BACKOFF_ATTEMPTS);
    sleep(max.mul_f64(rng.f64())).await;
}
