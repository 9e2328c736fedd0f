//! Skips late requests in a stream's backlog under overload.
//!
//! Ordered handlers run one at a time, in the stream's dispatch slot. The backlog is therefore like
//! the queue of a `Semaphore` with one permit, and follows the same [`OverloadRule`].

use tokio::time::Instant;
use tonic::Status;

use super::backlog::Request;
use super::dispatch::Methods;
use crate::server::overload::{OverloadRule, SkippableRequest, Turn};
use crate::wire::CallId;

/// The overload state of one backlog. It reads the clock only for queued requests that have a
/// deadline.
#[derive(Default)]
pub(super) struct BacklogOverload {
    rule: OverloadRule,
    /// The timing of the running request, if that request was queued with a deadline.
    turn: Option<Turn>,
}

impl BacklogOverload {
    /// Admits a request from the head of the backlog, or returns the error with which it is
    /// skipped.
    pub(super) fn admit(&mut self, request: &Request) -> Result<(), Status> {
        if let Some(waiter) = waiter(request) {
            self.turn = Some(self.rule.admit(waiter, Instant::now())?);
        }
        Ok(())
    }

    /// Records a cancelled request as an expiry, if it has stayed queued until its deadline.
    pub(super) fn abandon(&mut self, request: &Request) {
        let now = Instant::now();
        if let Some(waiter) = waiter(request)
            && waiter.deadline <= now
        {
            self.rule.finish(Turn::new(waiter, waiter.deadline), now);
        }
    }

    /// Records that the dispatch slot is free.
    #[inline]
    pub(super) fn finish(&mut self) {
        if let Some(turn) = self.turn.take() {
            self.rule.finish(turn, Instant::now());
        }
    }
}

/// Returns the timing of `request`, or `None` if it must not be skipped.
fn waiter(request: &Request) -> Option<SkippableRequest> {
    let deadline = request.deadline.instant()?;
    if CallId::is_one_way(request.call_id) || request.method == Methods::UNKNOWN {
        return None;
    }

    let timeout = request.entries.iter().timeout()?;
    Some(SkippableRequest {
        queued_at: deadline.checked_sub(timeout)?,
        deadline,
        timeout,
    })
}
