//! The steps that a member takes before it serves.

use std::sync::atomic::Ordering;
use std::time::Duration;

use gorums_runtime::NodeId;
use tokio::time::{Instant, timeout};

use super::event::{WARNING_INTERVAL, emit};
use super::greetings::{GREETING_TIMEOUT, MAX_RETRY_DELAY};
use super::label::NO_DISK_ID;
use super::run::{Phase, Run};
use super::witnesses::{Answer, Requirement, Witnesses};
use crate::DiskFailed;

/// The wait before the first warning. The members of a cluster never start at the same instant.
const MAX_SILENT_WAIT_TIME: Duration = Duration::from_secs(5);

impl Run {
    /// Waits for the answers of the other members, and then lets the member serve. Fails if the
    /// file has been rejected or cannot be written.
    pub(super) async fn check(&self) -> Result<(), DiskFailed> {
        let _problem = self
            .system
            .report_problem("it is still checking its state with the other members");

        let store = &self.store.0;
        if store.views.has_drawn_disk_id() {
            return self.start_serving().await;
        }

        // A file with an earlier disk id is not new. Even if it has stored no view, it can be an
        // outdated copy of a file that has.
        let is_new = self.store.label().is_new();
        let needs_witnesses = is_new && !store.founds_alone.load(Ordering::Relaxed);
        let needs_acceptance = !is_new && !store.starts_alone.load(Ordering::Relaxed);

        // Ask before announcing. A member that recorded the run of a rejected file would later
        // reject the right file.
        self.wait_briefly(Witnesses::has_tried).await;
        if needs_witnesses {
            self.require(Requirement::Majority(Answer::Accepted)).await;
        }
        if needs_acceptance {
            let requirement = if self.store.label().uses_views() {
                Requirement::AcceptanceEvenAlone
            } else {
                Requirement::AnyAcceptance
            };
            self.require(requirement).await;
        }

        if self.store.label().awaits_view() {
            return self.start_serving().await;
        }

        self.announce().await?;
        if needs_witnesses {
            self.require(Requirement::Majority(Answer::Recorded)).await;
        }
        self.wait_briefly(Witnesses::is_settled).await;

        self.start_serving().await
    }

    /// Announces the run once a view has listed the file, unless the check has announced it.
    pub(super) async fn announce_once_listed(&self) -> Result<(), DiskFailed> {
        if self.announced.borrow().is_some() {
            return Ok(());
        }

        self.store.0.views.listed().await;
        self.announce().await
    }

    /// Lets the other members record the run.
    async fn announce(&self) -> Result<(), DiskFailed> {
        // The record that lists the disk may still be queued.
        if self.store.label().disk_id != NO_DISK_ID {
            self.writer().sync_label().await?;
        }

        self.announced.send_replace(Some(0));
        Ok(())
    }

    /// Waits until `is_done` holds for all other members, or a greeting would have timed out.
    async fn wait_briefly(&self, is_done: fn(&Witnesses, NodeId) -> bool) {
        let mut witnesses = self.witnesses.subscribe();
        let all_done = witnesses.wait_for(|witnesses| {
            let mut others = self.others().into_iter();
            others.all(|member| is_done(witnesses, member))
        });
        let _ = timeout(GREETING_TIMEOUT, all_done).await;
    }

    /// Waits until `requirement` is met. Shows the missing answers in the status and the log.
    async fn require(&self, requirement: Requirement) {
        let mut witnesses = self.witnesses.subscribe();
        let mut warn_at = Instant::now() + MAX_SILENT_WAIT_TIME;

        loop {
            let others = self.others();
            let missing = witnesses.borrow_and_update().missing(requirement, &others);
            let Some(mut missing) = missing else {
                return;
            };
            if self.store.label().awaits_view() {
                missing = format!("is in no view yet, and {missing}");
            }

            let _problem = self.system.report_problem(&format!("its file {missing}"));
            if Instant::now() >= warn_at {
                warn_at = Instant::now() + WARNING_INTERVAL;
                self.warn_of_wait(requirement, &missing);
            }

            // The list of members can change without an answer.
            let _ = timeout(MAX_RETRY_DELAY, witnesses.changed()).await;
        }
    }

    fn warn_of_wait(&self, requirement: Requirement, missing: &str) {
        let path = self.store.0.path.display();
        let awaits_view = self.store.label().awaits_view();

        // The messages have the events' names too, because most subscribers do not print those.
        match requirement {
            Requirement::Majority(_) => emit!(
                warn,
                name: "new_file_waits",
                "new_file_waits: {path} {missing}. Start those members, or correct their refusals. If this member has served \
                 before, check its directory and volume"
            ),
            _ if self.others().is_empty() => emit!(
                warn,
                name: "start_waits",
                "start_waits: {path} {missing}. If the cluster has only this member, start it with --start-alone \
                 (Store::start_alone), and remove that once you have added another. Otherwise check its directory and volume"
            ),
            _ if awaits_view => emit!(
                warn,
                name: "start_waits",
                "start_waits: {path} {missing}. Only a member in a view can accept it. If the cluster is new, run its \
                 `init`. Otherwise start one of those members, or correct its refusal"
            ),
            _ => emit!(
                warn,
                name: "start_waits",
                "start_waits: {path} {missing}. Start one of those members, or correct its refusal"
            ),
        }
    }

    /// Lets commits complete and handlers start, unless the file has been rejected meanwhile.
    async fn start_serving(&self) -> Result<(), DiskFailed> {
        let durable = {
            let mut label = self.store.label();
            if self.witness().is_some() {
                return Err(DiskFailed);
            }

            let durable = if label.is_new() {
                label.awaits_witnesses = false;
                self.save(&label)
            } else {
                self.writer().sync_label()
            };
            // The writer keeps the order, so no commit completes before the label is durable.
            self.writer().release();
            durable
        };

        // A member that has reported its start must not be new again after a crash.
        durable.await?;
        if self.witness().is_some() {
            return Err(DiskFailed);
        }

        self.gate.open();
        self.phase.send_replace(Phase::Serving);
        Ok(())
    }
}
