//! A leader's knowledge of one follower: why its log does not advance, and whether it hangs.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{NodeId, System};
use tokio::time::timeout;

use crate::stall::Stall;

/// How often a leader asks a hung member for its status, until the member reports a problem.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// The wait for late answers. Its output is the highest index that they acknowledge.
type Pause = Shared<BoxFuture<'static, Option<u64>>>;

/// The state that the clients of one member share, except for its heartbeat client.
pub(crate) struct Follower {
    pub(crate) stall: Arc<Stall>,
    /// The pause after the latest timeout.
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
    pub(crate) fn new(stall: Arc<Stall>) -> Self {
        Self {
            stall,
            pause: Mutex::default(),
        }
    }

    /// Pauses replication until the `answers` arrive. Resent entries and snapshots would pile up in
    /// a hung member's memory, and use up the handlers of its other groups.
    pub(crate) fn pause_for(
        &self,
        overdue: Overdue,
        answers: impl Future<Output = Option<u64>> + Send + 'static,
    ) {
        let earlier_index = self.late_index();
        let pause = overdue.report_until(answers, Arc::clone(&self.stall));
        let pause = pause.map(move |index| index.max(earlier_index));
        *self.pause() = Some(pause.boxed().shared());
    }

    /// Returns the highest index that the member has acknowledged too late for openraft.
    pub(crate) fn late_index(&self) -> Option<u64> {
        *self.pause().as_ref()?.peek()?
    }

    pub(crate) fn forget_late_index(&self) {
        *self.pause() = None;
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

impl Drop for Follower {
    fn drop(&mut self) {
        // Replication has ended, but a heartbeat to a hung member can keep the stall alive.
        self.stall.clear();
    }
}

impl Overdue {
    pub(crate) fn status(&self) -> Status {
        Status::deadline_exceeded(format!(
            "an append got no answer for {:?}; check the member's storage and link, or raise append_timeout",
            self.limit
        ))
    }

    /// Waits for the `answers`, and reports the timeout unless the cluster's status explains it. A
    /// leader's report counts against the majority there.
    async fn report_until<T>(self, answers: impl Future<Output = T>, stall: Arc<Stall>) -> T {
        let mut answers = pin!(answers);
        loop {
            let arrived = timeout(STATUS_INTERVAL, &mut answers).await;
            let is_explained = self.is_explained().await;
            if is_explained {
                stall.clear();
            } else {
                stall.report(self.index, &self.status());
            }

            match arrived {
                Ok(output) => return output,
                Err(_) if is_explained => return answers.await,
                Err(_) => {}
            }
        }
    }

    /// Returns whether the member reports a problem itself, or is unreachable.
    async fn is_explained(&self) -> bool {
        let Ok(member) = self.system.manager().configuration_of([self.member]) else {
            return true;
        };

        // The connection's keepalive ends the query of a silent member.
        let status = ClusterStatus::query(&member, Duration::MAX).await;
        status.answers().values().any(|answer| match answer {
            Ok(snapshot) => !snapshot.problems.is_empty(),
            Err(error) => error.code() == Code::Unavailable,
        })
    }
}
