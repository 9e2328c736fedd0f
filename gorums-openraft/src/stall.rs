//! Stalled replication, as a problem in the system's status.

use std::sync::{Mutex, MutexGuard, PoisonError};

use gorums_runtime::System;
use gorums_runtime::status::Problem;
use gorums_runtime::tonic::{Code, Status};
use tokio::sync::Notify;

/// The words in the error of a follower that reports its own stall.
pub(crate) const CANNOT_FOLLOW: &str = "cannot follow its leader";

/// Marks a failure that this member reports itself, so that its leader does not.
pub(crate) fn cannot_follow(status: &Status) -> Status {
    let message = format!("the member {CANNOT_FOLLOW}: {}", status.message());
    Status::new(status.code(), message)
}

/// The reason, if any, why one member's log does not advance.
///
/// Heartbeats succeed while a member refuses an entry, so a successful call does not end a stall.
/// The member's log must reach the index of the failed message.
pub(crate) struct Stall {
    system: System,
    /// The start of the problem's description.
    subject: String,
    failure: Mutex<Option<Failure>>,
    has_started: Notify,
}

struct Failure {
    /// The lowest index among the failed messages.
    index: Option<u64>,
    cause: String,
    _problem: Problem,
}

impl Stall {
    pub(crate) fn new(system: System, subject: String) -> Self {
        Self {
            system,
            subject,
            failure: Mutex::default(),
            has_started: Notify::new(),
        }
    }

    /// Reports the failure of a message that would have brought the log up to `index`.
    pub(crate) fn report(&self, index: Option<u64>, status: &Status) {
        // The system reports lost connections itself.
        if status.code() == Code::Unavailable {
            return;
        }

        // A second report of a follower's stall would count against the majority in the cluster's
        // status.
        let cause = status.message();
        if cause.contains(CANNOT_FOLLOW) {
            self.clear();
            return;
        }

        let mut failure = self.failure();
        let index = failure.as_ref().map_or(index, |last| last.index.min(index));
        match &mut *failure {
            Some(last) if last.cause == cause => last.index = index,
            _ => {
                let description = format!("{}: {cause}", self.subject);
                *failure = Some(Failure {
                    index,
                    cause: cause.to_owned(),
                    _problem: self.system.report_problem(&description),
                });
                self.has_started.notify_one();
            }
        }
    }

    /// Waits until there is a stall. Only one task may wait.
    pub(crate) async fn started(&self) {
        while self.failure().is_none() {
            self.has_started.notified().await;
        }
    }

    /// Records that the member has the log up to `index`.
    pub(crate) fn advance(&self, index: Option<u64>) {
        self.failure().take_if(|failure| failure.index <= index);
    }

    pub(crate) fn clear(&self) {
        *self.failure() = None;
    }

    fn failure(&self) -> MutexGuard<'_, Option<Failure>> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
