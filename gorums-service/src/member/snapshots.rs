//! The service through which an operator copies a member's file.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use futures::FutureExt;
use gorums_members::Member;
use gorums_runtime::server::Router;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink};
use gorums_store::Store;
use gorums_store::snapshot::{self, Pause, Snapshot};
use tokio::sync::{Semaphore, SetOnce};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::backup::BLOCK_BYTES;
use crate::proto::backups_gorums::{BackupsReplica, BackupsReplicaServer};
use crate::proto::{
    Chunk, PauseRequest, Paused, ProbeRequest, Probed, ReadRequest, ResumeRequest, Resumed,
};
use crate::{BoxError, OperatorCheck};

/// With its header, a chunk fits the smallest message limit that `gorums-members` supports.
const CHUNK_BYTES: usize = 8000;

/// The time after which a member drops a snapshot that is not being read.
const MAX_IDLE_TIME: Duration = Duration::from_secs(30);

/// The growth that a snapshot may cause, beyond one doubling. redb doubles a file that lacks a page.
const MAX_EXTRA_GROWTH_BYTES: u64 = 256 << 20;

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A member's side of a backup.
pub(crate) struct Snapshots {
    store: Store,
    operators: OperatorCheck,
    /// `None` without views.
    member: Option<Member>,
    /// Has one permit, which the call that owns the snapshot holds.
    vacancy: Semaphore,
    current: Mutex<Weak<Held>>,
    is_stopping: SetOnce<()>,
}

/// A snapshot, which the call of `Pause` owns.
struct Held {
    token: u64,
    pause: Mutex<Option<Pause>>,
    snapshot: Snapshot,
    last_read: Mutex<Instant>,
}

impl Snapshots {
    pub(crate) fn new(
        store: &Store,
        operators: OperatorCheck,
        member: Option<Member>,
    ) -> Arc<Self> {
        Arc::new(Self {
            store: store.clone(),
            operators,
            member,
            vacancy: Semaphore::new(1),
            current: Mutex::default(),
            is_stopping: SetOnce::new(),
        })
    }

    /// Adds the service to `services`. It is not guarded, so that a change of members does not end a
    /// download.
    pub(crate) fn add_to(self: &Arc<Self>, services: Router) -> Router {
        let descriptors = include_bytes!("../../generated/descriptors.binpb");
        let service = BackupsReplicaServer::shared(Arc::clone(self))
            .descriptor_set(&descriptors[..])
            .accept_any_encoding();
        services.add_replica(service.stateless())
    }

    /// Drops the snapshot, which would delay the member's stop.
    pub(crate) fn stop(&self) {
        let _ = self.is_stopping.set(());
    }

    /// Takes a snapshot, and keeps it until it is idle or too costly.
    async fn hold(&self, replies: &ReplySink<Paused>) -> Result<!, Status> {
        // A seeded generator would repeat the token of a pause from before a restart.
        let token = getrandom::u64().map_err(|error| Status::internal(error.to_string()))?;
        let (pause, snapshot) = snapshot::pause(&self.store).await.map_err(unavailable)?;

        let bytes = snapshot.bytes();
        let held = Arc::new(Held {
            token,
            pause: Mutex::new(Some(pause)),
            snapshot,
            last_read: Mutex::new(Instant::now()),
        });
        *lock(&self.current) = Arc::downgrade(&held);
        replies.send(Paused { token, bytes }).await?;

        let max_file_bytes = 2 * bytes + MAX_EXTRA_GROWTH_BYTES;
        loop {
            sleep(CHECK_INTERVAL).await;
            if lock(&held.last_read).elapsed() > MAX_IDLE_TIME {
                return Err(Status::deadline_exceeded(format!(
                    "the snapshot was not read for {MAX_IDLE_TIME:?}; check the operator's disk and network"
                )));
            }

            if on_disk(Arc::clone(&held), Snapshot::file_bytes).await? > max_file_bytes {
                return Err(Status::resource_exhausted(format!(
                    "the snapshot has made the member's file grow beyond {max_file_bytes} bytes; back up \
                     while there are fewer writes, or to a faster disk"
                )));
            }
        }
    }

    /// Returns the snapshot with this `token`, if the caller is an operator.
    fn held(&self, context: &Context, token: u64) -> Result<Arc<Held>, Status> {
        self.operators.authorize(context)?;

        let current = lock(&self.current).upgrade();
        let held = current.filter(|held| held.token == token);
        held.ok_or_else(|| Status::not_found("the member has dropped the snapshot"))
    }
}

impl BackupsReplica for Snapshots {
    async fn probe(&self, ctx: &Context, _: ProbeRequest) -> Result<Probed, Status> {
        self.operators.authorize(ctx)?;
        if let Some(member) = &self.member
            && member.unlisted().now_or_never().is_some()
        {
            return Err(Status::failed_precondition(
                "the member does not count in quorums; `status` gives the cause",
            ));
        }

        tokio::select! {
            ready = self.store.disk().ready() => ready.map_err(unavailable)?,
            () = ctx.cancelled() => return Err(Status::deadline_exceeded("the member's disk is slow")),
        }
        Ok(Probed {})
    }

    async fn pause(
        &self,
        ctx: &Context,
        _: PauseRequest,
        replies: &ReplySink<Paused>,
    ) -> Result<(), Status> {
        self.operators.authorize(ctx)?;
        let _permit = self.vacancy.try_acquire().map_err(|_| {
            Status::aborted("another backup of this member is running; wait until it has ended")
        })?;

        tokio::select! {
            biased;
            () = ctx.cancelled() => Err(Status::cancelled("the operator has ended the backup")),
            _ = self.is_stopping.wait() => Err(Status::unavailable("the member is shutting down")),
            Err(status) = self.hold(replies) => Err(status),
        }
    }

    async fn resume(&self, ctx: &Context, request: ResumeRequest) -> Result<Resumed, Status> {
        let pause = lock(&self.held(ctx, request.token)?.pause).take();
        if let Some(pause) = pause
            && pause.resume().await
        {
            return Ok(Resumed {});
        }
        Err(Status::aborted("the pause had already ended"))
    }

    async fn read(
        &self,
        ctx: &Context,
        request: ReadRequest,
        replies: &ReplySink<Chunk>,
    ) -> Result<(), Status> {
        let held = self.held(ctx, request.token)?;
        *lock(&held.last_read) = Instant::now();
        let block = on_disk(held, move |snapshot| {
            snapshot.read(request.offset, BLOCK_BYTES)
        })
        .await?;

        for (start, data) in (0..).step_by(CHUNK_BYTES).zip(block.chunks(CHUNK_BYTES)) {
            // Up to half of a file is unused.
            if data != &[0; CHUNK_BYTES][..data.len()] {
                let data = data.to_vec();
                replies.send(Chunk { start, data }).await?;
            }
        }
        Ok(())
    }
}

/// Runs an operation that blocks its thread on the member's disk.
async fn on_disk<T: Send + 'static>(
    held: Arc<Held>,
    operation: impl FnOnce(&Snapshot) -> Result<T, BoxError> + Send + 'static,
) -> Result<T, Status> {
    let outcome = spawn_blocking(move || operation(&held.snapshot)).await;
    let unreadable = |error| Status::unavailable(format!("cannot read the member's file: {error}"));
    outcome.map_err(unavailable)?.map_err(unreadable)
}

fn unavailable(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use futures::StreamExt;
    use gorums_runtime::tonic::Code;

    use super::*;
    use crate::proto::backups_gorums::BackupsConfiguration;
    use crate::{MemberOptions, Service, Settings};

    #[tokio::test]
    async fn only_the_token_of_the_pause_resumes_it() -> Result<(), BoxError> {
        let dir = tempfile::tempdir()?;
        let service = Service::without_views("test", "", |_| Ok(Router::new()));
        let settings = Settings::new("test", [(1, "127.0.0.1:1")]);
        let mut options = MemberOptions::new(1, dir.path());
        options.listen = Some("127.0.0.1:0".to_owned());
        let member = service.start(&settings, &options).await?;
        member.ready().await?;

        let all = BackupsConfiguration::new(member.system().configuration());
        let mut pause = all.pause(PauseRequest {}).responses();
        let (id, paused) = pause.next().await.ok_or("no reply")?;
        let token = paused?.token;

        let node = all.node(id)?;
        let stale = node.resume(ResumeRequest { token: !token }).await;
        assert_eq!(stale.unwrap_err().code(), Code::NotFound);
        node.resume(ResumeRequest { token }).await?;
        let repeated = node.resume(ResumeRequest { token }).await;
        assert_eq!(repeated.unwrap_err().code(), Code::Aborted);
        Ok(())
    }
}
