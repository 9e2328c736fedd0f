//! A leader's knowledge of one follower: why its log does not advance, and whether it hangs.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared, maybe_done};
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::Status;
use gorums_runtime::{NodeId, System};
use tokio::time::timeout;

use crate::stall::Stall;

/// How often a leader asks a hung member for its status, until the member reports a problem.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

type Pause = Shared<BoxFuture<'static, ()>>;

/// The state that the clients of one member share. It ends when openraft drops them.
pub(crate) struct Follower {
    pub(crate) stall: Arc<Stall>,
    /// The wait for the latest append that has timed out.
    pause: Mutex<Option<Pause>>,
}

/// An append that has exceeded the append timeout.
pub(crate) struct Overdue {
    pub(crate) system: System,
    pub(crate) member: NodeId,
    pub(crate) limit: Duration,
    /// The index of the last entry that was sent.
    pub(crate) index: Option<u64>,
}

impl Follower {
    pub(crate) fn new(stall: Stall) -> Self {
        Self {
            stall: Arc::new(stall),
            pause: Mutex::default(),
        }
    }

    /// Pauses replication until the overdue `call` ends. Resent entries and snapshots would pile up
    /// in a hung member's memory, and use up the handlers of its other groups.
    pub(crate) fn pause_for(
        &self,
        overdue: Overdue,
        call: impl Future<Output = ()> + Send + 'static,
    ) {
        let pause = overdue.report_until(call, Arc::clone(&self.stall));
        *self.pause() = Some(pause.boxed().shared());
    }

    /// Waits while replication is paused.
    pub(crate) async fn resumed(&self) {
        let pause = self.pause().clone();
        if let Some(pause) = pause {
            pause.await;
        }
    }

    fn pause(&self) -> MutexGuard<'_, Option<Pause>> {
        self.pause.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Overdue {
    pub(crate) fn status(&self) -> Status {
        Status::deadline_exceeded(format!(
            "an append got no answer for {:?}; check the member's storage, or raise append_timeout",
            self.limit
        ))
    }

    /// Waits for `call`, and reports the timeout unless the member has a problem in its own status.
    /// A leader's report counts against the majority in the cluster's status.
    async fn report_until(self, call: impl Future<Output = ()>, stall: Arc<Stall>) {
        let mut call = pin!(maybe_done(call));
        let mut has_ended = false;

        while !has_ended {
            has_ended = timeout(STATUS_INTERVAL, &mut call).await.is_ok();
            if self.member_has_problem().await {
                stall.clear();
                break;
            }
            stall.report(self.index, &self.status());
        }
        call.await;
    }

    async fn member_has_problem(&self) -> bool {
        let Ok(member) = self.system.manager().configuration_of([self.member]) else {
            return false;
        };

        let status = ClusterStatus::query(&member, self.limit).await;
        let mut snapshots = status.answers().values().flatten();
        snapshots.any(|snapshot| !snapshot.problems.is_empty())
    }
}
