//! The state of one run of a member, and its end through lost state or a failed file.

use std::future::pending;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use gorums_runtime::prost::Message;
use gorums_runtime::store::Gate;
use gorums_runtime::{NodeId, System};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::event::{WARNING_INTERVAL, emit};
use super::label::{MAX_MEMBERS, NO_DISK_ID, Runs};
use super::proto::{Greeting, Label};
use super::witnesses::Witnesses;
use super::writer::{Failure, Writer};
use super::{Store, StoreError, Witness};
use crate::Durable;

/// The time for which the report of lost state waits for the file's mark. The program must get the
/// report even if its disk has stalled.
const MAX_MARK_WAIT: Duration = Duration::from_secs(2);

/// A member from its start until it stops. Its service and its background task share it.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) store: Store,
    pub(super) system: System,
    pub(super) gate: Gate,
    pub(super) phase: watch::Sender<Phase>,
    /// The durable counter of this run, once greetings announce the run.
    pub(super) announced: watch::Sender<Option<u64>>,
    pub(super) witnesses: watch::Sender<Witnesses>,
    /// The member that has reported lost state. It is set under the lock of the label.
    rejected_by: watch::Sender<Option<Witness>>,
    /// The time of the latest warning about a member that the file cannot record.
    warned_at: Mutex<Option<Instant>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Checking,
    Serving,
    Ended(End),
}

/// The reason why a member no longer serves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum End {
    Lost(Witness),
    Write,
    Deleted { copy: PathBuf },
}

impl Run {
    pub(super) fn new(store: Store, system: System, gate: Gate) -> Self {
        Self {
            store,
            system,
            gate,
            phase: watch::Sender::new(Phase::Checking),
            announced: watch::Sender::new(None),
            witnesses: watch::Sender::default(),
            rejected_by: watch::Sender::new(None),
            warned_at: Mutex::default(),
        }
    }

    pub(super) fn writer(&self) -> &Writer {
        self.store.0.file.writer()
    }

    pub(super) fn is_serving(&self) -> bool {
        *self.phase.borrow() == Phase::Serving
    }

    /// Returns the member that has reported lost state, if one has.
    pub(super) fn witness(&self) -> Option<Witness> {
        *self.rejected_by.borrow()
    }

    /// Returns a greeting from the member with this `label`; see [`Label::greeting`].
    pub(super) fn greeting(&self, label: &Label, announced: Option<u64>, runs: Runs) -> Greeting {
        Greeting {
            epoch: self.store.0.views.epoch(),
            ..label.greeting(announced, runs)
        }
    }

    /// Checks this member's state against the `greeting` of `member`, and starts to record the run
    /// that it announces.
    ///
    /// # Errors
    ///
    /// Returns the witness if this or an earlier greeting has shown lost state.
    pub(super) fn receive(&self, member: NodeId, greeting: &Greeting) -> Result<(), Witness> {
        let shares_epoch = self.store.0.views.shares_epoch(greeting);
        let mut label = self.store.label();
        let is_outdated = match shares_epoch {
            // The runs of two epochs say nothing about which one is current.
            Some(false) => label.is_superseded_by(greeting),
            _ => label.is_outdated_by(greeting),
        };

        if self.witness().is_none() && is_outdated {
            let is_final = shares_epoch == Some(true) && !label.disputes(member.get(), greeting);
            self.reject(&mut label, Witness { member, is_final });
        }
        // A rejected file must not vouch for other members, or record their runs.
        if let Some(witness) = self.witness() {
            return Err(witness);
        }
        if shares_epoch == Some(false) {
            return Ok(());
        }

        // A member that has lost its own state knows nothing of this one. Neither does a disk that
        // no view has listed.
        if !greeting.awaits_view && !label.rejects_greeting(member.get(), greeting) {
            self.witnesses.send_modify(Witnesses::count_acceptance);
        }

        if label.record(member.get(), greeting) {
            drop(self.save(&label));
        } else if label.is_too_full_for(member.get(), greeting.disk_id) {
            drop(label);
            self.warn_of_unrecorded(member, greeting.disk_id);
        }
        Ok(())
    }

    /// Stops all handlers and commits, because `witness` has seen a later state.
    fn reject(&self, label: &mut Label, witness: Witness) {
        self.gate.close("the member has lost its state");
        self.writer().seal();

        // A mark keeps the member out even if the witness is down at its next start. Other files get
        // none, because a witness on a leftover directory rejects healthy members too, and they must
        // serve again once it has gone.
        if witness.is_final {
            label.outdated_by = witness.member.get();
            drop(self.save(label));
        } else if label.is_new() {
            label.rejected_by = witness.member.get();
            drop(self.save(label));
        }
        self.rejected_by.send_replace(Some(witness));
    }

    /// Starts to write `label`. Call this under its lock, so that the latest label is written last.
    pub(super) fn save(&self, label: &Label) -> Durable {
        self.writer().set_label(label.encode_to_vec())
    }

    /// Waits until a member has reported lost state, and the file has stored its mark, if any.
    pub(super) async fn lost_state(&self) -> End {
        let mut rejected_by = self.rejected_by.subscribe();
        let _ = rejected_by.wait_for(Option::is_some).await;
        let Some(witness) = self.witness() else {
            return pending().await;
        };

        let _ = timeout(MAX_MARK_WAIT, self.writer().sync_label()).await;
        End::Lost(witness)
    }

    /// Waits until a write has failed, or the file has been deleted and saved. Until it is saved,
    /// this process holds the last copy, so the program must not exit.
    pub(super) async fn failed_file(&self) -> End {
        let mut failures = self.writer().watch_failure();
        let mut _problem = None;

        loop {
            let failure = failures.borrow_and_update().clone();
            if failure.is_some() {
                self.gate.close("the member cannot write its file");
            }

            match failure {
                Some(Failure::Write { .. }) => return End::Write,
                Some(Failure::Saved { copy }) => return End::Deleted { copy },
                Some(Failure::Deleted { cause }) => {
                    _problem = cause.map(|cause| self.system.report_problem(&cause));
                }
                None => {}
            }

            // The channel cannot close, because the writer has a sender.
            let _ = failures.changed().await;
        }
    }

    pub(super) fn error(&self, end: End) -> StoreError {
        let path = &self.store.0.path;
        match end {
            End::Lost(witness) => self.store.lost(witness),
            End::Write => StoreError::write(path),
            End::Deleted { copy } => StoreError::Deleted {
                path: path.clone(),
                copy,
            },
        }
    }

    /// Warns that the file has no room for a record of `member`, unless it has warned recently.
    fn warn_of_unrecorded(&self, member: NodeId, disk_id: u64) {
        let mut warned_at = self
            .warned_at
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if warned_at.is_some_and(|time| time.elapsed() < WARNING_INTERVAL) {
            return;
        }
        *warned_at = Some(Instant::now());

        let path = self.store.0.path.display();
        let ids = match disk_id {
            NO_DISK_ID => "member ids",
            _ => "disk ids",
        };
        emit!(
            warn,
            name: "member_ids_exhausted",
            "{path} has recorded {MAX_MEMBERS} {ids}, which is its limit, so this member cannot detect lost state \
             at node {member}; replace this member with one that has a new id and a new file"
        );
    }
}
