//! The start and the stop of a durable member.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::prost::Message;
use gorums_runtime::server::Servable;
use gorums_runtime::{RunningSystem, Server, System, store};
use tokio::task::AbortHandle;

use super::event::emit;
use super::label::NO_BACKUP;
use super::proto::members_gorums::{MembersReplicaServer, MembersService};
use super::run::{End, Phase, Run};
use super::stall::report_stalls;
use super::{Store, StoreError, Witness};

/// The time after the start during which calls wait for the check. It covers a silent member.
const MAX_CALL_HOLD_TIME: Duration = Duration::from_secs(3);

/// The time that the disk gets for its last writes.
const MAX_FLUSH_TIME: Duration = Server::DEFAULT_GRACE;

impl Store {
    /// Serves `services` as a member of `system`, in the background, for as long as the file holds
    /// the member's latest state. This takes the place of [`System::serve`].
    ///
    /// The member first [checks its state](crate#lost-state) with the other members. Handlers start
    /// and commits complete only after that check has passed, and until the member
    /// [fails](RunningMember::failed). The status service, health checks and reflection always
    /// answer. Other calls wait for the check during the first three seconds, and then fail at once
    /// with `Unavailable`.
    ///
    /// Call this after the replica has loaded and validated its state. It blocks the thread for one
    /// write, which records the run and the system's cluster name, and migrates a file of format 1.
    ///
    /// The members call each other's `store.Members/Meet`, on a connection of its own. Those calls
    /// must pass the server's interceptors. With node keys, a member answers only those that it
    /// lists, because clients have ids too.
    ///
    /// # Errors
    ///
    /// * [`StoreError::Open`] if the system has no cluster name, or another name or id than the
    ///   file. Also if the file cannot be written, or the store has been served before, or the file
    ///   stores a view of `gorums-members` and the program uses none.
    /// * [`StoreError::Lost`] if the file [remembers a rejection](crate#lost-state).
    /// * [`StoreError::System`] if the system already serves, or refuses the services.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn serve(
        &self,
        system: &System,
        services: impl Servable<Server>,
    ) -> Result<RunningMember, StoreError> {
        let (server, monitor) = self.attach(system, services.into_service())?;
        let system = system.serve(server)?;
        Ok(RunningMember { system, monitor })
    }

    /// Starts a run, and returns the server that `system` must serve.
    pub(super) fn attach(
        &self,
        system: &System,
        server: Server,
    ) -> Result<(Server, Monitor), StoreError> {
        let path = &self.0.path;
        self.0
            .settle_views()
            .map_err(|reason| StoreError::open(path, reason))?;
        self.check_mark()?;
        self.record_run(system)
            .map_err(|reason| StoreError::open(path, reason))?;

        let founders = self.label().founders_name();
        if let Some(founders) = founders {
            store::set_founders(system, &founders);
        }

        let gate = store::gate::<MembersService>(MAX_CALL_HOLD_TIME);
        let run = Arc::new(Run::new(self.clone(), system.clone(), gate.clone()));
        let descriptors = include_bytes!("../../generated/descriptors.binpb");
        let service = MembersReplicaServer::shared(Arc::clone(&run))
            .descriptor_set(&descriptors[..])
            .accept_any_encoding();

        Ok((store::guard(server, service, gate), Monitor::start(run)))
    }

    /// Fails with the error that the file is marked with, if any.
    fn check_mark(&self) -> Result<(), StoreError> {
        let final_witness = self.label().final_witness();
        if let Some(witness) = final_witness {
            return Err(self.lost(witness));
        }
        let Some(witness) = self.label().mark() else {
            return Ok(());
        };

        let member = witness.member;
        let path = self.0.path.display();
        // The message has the event's name too, because most subscribers do not print that.
        emit!(
            warn,
            name: "file_rejected_before",
            "file_rejected_before: member {member} rejected {path} while it was new, before any commit had completed. \
             Check this member's directory and volume. Only if both are right, and this member has never served in this \
             cluster, delete the file"
        );
        Err(self.lost(witness))
    }

    /// Writes a new run and the cluster's name to the file, and starts the writer.
    fn record_run(&self, system: &System) -> Result<(), crate::BoxError> {
        let mut label = self.label();
        if self.0.file.writer().is_started() {
            return Err("the store has been served before; open it again".into());
        }
        if system.id().get() != label.member {
            let member = label.member;
            let id = system.id();
            return Err(
                format!("it belongs to member {member}, but the system has the id {id}").into(),
            );
        }

        let name = system.cluster().ok_or(
            "a durable member needs a cluster name, so that it cannot mix with another deployment; \
             set one with SystemBuilder::cluster, and give it to the clients too",
        )?;
        label.set_cluster(name)?;

        // A seeded generator would repeat the id after a loss of the file, and so hide that loss.
        let run = getrandom::u64().map_err(|error| format!("cannot draw a random id: {error}"))?;
        // The run id 0 is reserved for format 1.
        label.push_run(run.max(1));
        // From now on, the file differs from that of its backup.
        label.backup = NO_BACKUP;
        self.0.file.start(&label.encode_to_vec())
    }

    pub(super) fn lost(&self, witness: Witness) -> StoreError {
        StoreError::Lost {
            path: self.0.path.clone(),
            witness,
            owner: Box::new(self.0.owner.clone()),
        }
    }
}

/// A durable member that serves in the background. [`Store::serve`] starts it.
///
/// Dropping it stops the member too, but only [`stop`](Self::stop) waits for that, and tells the
/// other members about the last commits.
#[derive(Debug)]
#[must_use = "dropping a running member stops it"]
pub struct RunningMember {
    system: RunningSystem,
    monitor: Monitor,
}

impl RunningMember {
    /// Waits until the member has passed its check, and serves. That needs other members, so start
    /// them before you wait for this one.
    ///
    /// # Errors
    ///
    /// If the member has [failed](Self::failed).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn ready(&self) -> Result<(), StoreError> {
        self.monitor.ready().await
    }

    /// Waits until the member no longer serves, and returns the reason: [`StoreError::Lost`],
    /// [`StoreError::Write`] or [`StoreError::Deleted`].
    ///
    /// The member then refuses calls, and shows the reason in its status. The program should exit
    /// with a failure, so that its supervisor restarts it.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn failed(&self) -> StoreError {
        self.monitor.failed().await
    }

    /// Stops the system as [`RunningSystem::stop`] does, and gives the disk ten seconds to sync the
    /// earlier commits. After its last handler, the member takes up to a second to tell the
    /// connected members its state, so that they reject an earlier copy of its file.
    ///
    /// If the file has been [deleted](crate#a-deleted-file), this waits until its copy is made.
    ///
    /// If a write takes longer, dropping the store no longer waits for it, and the file stays
    /// locked until the disk responds. A stall that begins later still blocks the drop, so
    /// `gorums-service` also bounds its whole shutdown.
    ///
    /// # Errors
    ///
    /// If the member has [failed](Self::failed), the last write fails or takes too long, or the
    /// server has failed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the member still stops, and dropping the store does not wait.
    pub async fn stop(self) -> Result<(), StoreError> {
        let run = Arc::clone(&self.monitor.run);
        let stopping = store::stop(self.system, async move { run.say_farewell().await });
        let (flushed, stopped) = tokio::join!(self.monitor.stop(), stopping);
        flushed?;
        Ok(stopped?)
    }
}

/// The background task of a run. Dropping it ends the task.
#[derive(Debug)]
pub(super) struct Monitor {
    pub(super) run: Arc<Run>,
    task: AbortHandle,
    /// Whether a last write follows the drop, which also checks for a deletion.
    flushes: bool,
}

impl Monitor {
    fn start(run: Arc<Run>) -> Self {
        let task = tokio::spawn(monitor(Arc::clone(&run))).abort_handle();
        Self {
            run,
            task,
            flushes: false,
        }
    }

    pub(super) async fn ready(&self) -> Result<(), StoreError> {
        let mut phases = self.run.phase.subscribe();
        let _ = phases.wait_for(|phase| *phase != Phase::Checking).await;
        self.end().map_or(Ok(()), |end| Err(self.run.error(end)))
    }

    pub(super) async fn failed(&self) -> StoreError {
        let mut phases = self.run.phase.subscribe();
        loop {
            if let Some(end) = self.end() {
                return self.run.error(end);
            }
            // The channel cannot close, because the run has a sender.
            let _ = phases.changed().await;
        }
    }

    fn end(&self) -> Option<End> {
        match &*self.run.phase.borrow() {
            Phase::Ended(end) => Some(end.clone()),
            Phase::Checking | Phase::Serving => None,
        }
    }

    /// Ends the task, and waits until the disk has synced all earlier commits.
    pub(super) async fn stop(mut self) -> Result<(), StoreError> {
        let run = Arc::clone(&self.run);
        self.flushes = true;
        drop(self);

        // A real write also tests an idle disk, on which closing the file would hang.
        let last = run.save(&run.store.label());
        let flushed = run.writer().flush(last, MAX_FLUSH_TIME).await;

        if let Some(witness) = run.witness() {
            return Err(run.error(End::Lost(witness)));
        }
        if flushed.is_err() {
            return Err(run.error(run.failed_file().await));
        }
        Ok(())
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        self.task.abort();

        // A member that serves lets the accepted calls finish.
        if !self.run.is_serving() {
            self.run.gate.close("the member is shutting down");
        }

        // The store may close before the writer's next check. A later deletion is the program's own.
        if !self.flushes && self.run.store.0.file.is_deleted() {
            drop(self.run.writer().sync_label());
        }
    }
}

/// Checks the member's state, keeps the other members informed, and reports the end of the run.
async fn monitor(run: Arc<Run>) -> ! {
    let inner = &run.store.0;
    let serving = async {
        if run.check().await.is_ok() && run.announce_once_listed().await.is_ok() {
            run.count_changes().await;
        }
        // The other branches report the cause.
        pending::<!>().await
    };

    let end = tokio::select! {
        biased;
        end = run.lost_state() => end,
        end = run.failed_file() => end,
        never = serving => match never {},
        never = run.greet_members() => match never {},
        never = report_stalls(&inner.file, &inner.path, &run.system) => match never {},
    };

    let error = run.error(end.clone()).to_string();
    let summary = error.lines().next().unwrap_or_default();
    emit!(error, name: "member_failed", "this member no longer serves: {summary}");

    let _problem = run.system.report_problem(summary);
    run.phase.send_replace(Phase::Ended(end));
    pending().await
}
