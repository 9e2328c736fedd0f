//! A semaphore that applies the overload rule to its queue.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use tonic::Status;

use super::context::Context;
use crate::server::overload::{OverloadRule, SkippableRequest, Turn};
use crate::util::{Mutex, debug_fields};

/// A fair semaphore for a resource that handlers share, such as a disk, which stays useful under
/// overload.
///
/// With an ordinary semaphore or mutex, the queue grows under overload until every call times out,
/// although the resource is busy all the time. This one skips the requests that would be late, so
/// that the others succeed. It works on both transports.
///
/// ```
/// use gorums_runtime::Context;
/// use gorums_runtime::server::Semaphore;
/// use gorums_runtime::tonic::Status;
///
/// async fn write(ctx: &Context, disk: &Semaphore) -> Result<(), Status> {
///     let _permit = disk.acquire(ctx).await?;
///     // Use the disk here.
///     Ok(())
/// }
/// ```
///
/// Nothing is skipped until a fifth or more of the requests have missed their deadline by waiting,
/// for three timeouts in a row, and the queue has not drained meanwhile. From then on, each missed
/// deadline starts two timeouts in which a request with a similar timeout is skipped if half of
/// that timeout is over. This ends when the queue is empty. One-way messages and requests without a
/// deadline are never skipped.
///
/// A stream's backlog follows the same rule, and after 64 timeouts an overload has to be detected
/// again. The rule has limits:
///
/// * A slight overload takes longest to detect, because the queue hovers around the timeout.
/// * Replicas can skip different calls, so far beyond twice the capacity, fewer calls reach a
///   quorum than each replica serves.
/// * The server does not know the round trip. If that is 30 % of the timeout, about a quarter of
///   the capacity is wasted.
///
/// Clones share the permits.
///
/// # Choosing the number of permits
///
/// A handler that holds a permit should need less than half of the timeout, even if all permits are
/// in use. For a disk that makes 100 writes/s, and a timeout of 1 s, that means fewer than 50.
///
/// Group commit needs many permits, because each write holds one while it waits for the shared
/// `fsync`. On a busy processor, that wait is much longer than the `fsync` itself. Use at least
/// rate × timeout / 4 permits: 2,500 for 10,000 writes/s and a timeout of 1 s.
///
/// # Setting up the calls
///
/// * Use `with_timeout` or `default_timeout`, not `tokio::time::timeout`. A replica detects
///   overload from missed deadlines, and a call that is dropped early does not count as one.
/// * Mark the method `concurrent` if it needs no order, so that all requests wait in the
///   semaphore's queue.
#[derive(Clone)]
pub struct Semaphore {
    permits: Arc<tokio::sync::Semaphore>,
    rule: Arc<Mutex<OverloadRule>>,
}

debug_fields!(Semaphore, |semaphore| {
    available_permits: semaphore.permits.available_permits(),
});

/// A permit of a [`Semaphore`]. Dropping it admits the next request.
///
/// It borrows nothing, so it can move into a blocking task. It may outlive the handler, and the
/// time after the reply does not count as a missed deadline.
#[must_use = "the permit is released when it is dropped"]
pub struct SemaphorePermit {
    rule: Arc<Mutex<OverloadRule>>,
    /// `None` if the request did not wait, or is exempt from the overload rule.
    usage: Option<Usage>,
    _permit: OwnedSemaphorePermit,
}

debug_fields!(SemaphorePermit, |permit| (permit.turn()));

/// The use of a permit, which is reported to the overload rule when it ends.
struct Usage {
    turn: Turn,
    /// `None` if the reply waits for the permit's release.
    context: Option<Context>,
}

impl Semaphore {
    /// Creates a semaphore that lets `permits` handlers use the resource at a time. A value of 0
    /// counts as 1.
    ///
    /// With all permits in use, a handler must still finish in less than half of the callers'
    /// timeout. Otherwise the requests that the queue admits are late too.
    pub fn new(permits: usize) -> Self {
        let permits = permits.clamp(1, tokio::sync::Semaphore::MAX_PERMITS);
        Self {
            permits: Arc::new(tokio::sync::Semaphore::new(permits)),
            rule: Arc::default(),
        }
    }

    /// Waits for a permit on behalf of the call that `context` describes. Permits are granted in
    /// the order of the requests for them.
    ///
    /// Acquire the permit before the handler changes anything, and return the error to the caller.
    ///
    /// # Errors
    ///
    /// Fails with `ResourceExhausted` if the request is skipped. Fails with `DeadlineExceeded` or
    /// `Cancelled` if the call [is cancelled](Context::is_cancelled) while it waits. It never fails
    /// for a one-way message.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future gives up its place in the queue.
    pub async fn acquire(&self, context: &Context) -> Result<SemaphorePermit, Status> {
        if let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() {
            return Ok(self.grant(permit, None));
        }

        let time_limit = context.time_limit().filter(|_| !context.is_one_way());
        let waiter = time_limit.map(|(deadline, timeout)| SkippableRequest {
            queued_at: Instant::now(),
            deadline,
            timeout,
        });

        let permit = tokio::select! {
            biased;
            () = context.abandoned_or_expired(), if !context.is_one_way() => {
                return Err(self.abandon(context, waiter));
            }
            permit = Arc::clone(&self.permits).acquire_owned() => {
                permit.expect("it is never closed")
            }
        };

        let usage = match waiter {
            Some(waiter) if !context.has_returned() => {
                let turn = self.rule.lock().admit(waiter, Instant::now())?;
                Some(Usage {
                    turn,
                    context: Some(context.clone()),
                })
            }
            _ => None,
        };
        Ok(self.grant(permit, usage))
    }

    fn grant(&self, permit: OwnedSemaphorePermit, usage: Option<Usage>) -> SemaphorePermit {
        SemaphorePermit {
            rule: Arc::clone(&self.rule),
            usage,
            _permit: permit,
        }
    }

    /// Records that a call was cancelled in the queue, and returns its status.
    fn abandon(&self, context: &Context, waiter: Option<SkippableRequest>) -> Status {
        let now = Instant::now();
        if let Some(waiter) = waiter
            && waiter.deadline <= now
            && !context.has_returned()
        {
            let turn = Turn::new(waiter, waiter.deadline);
            self.rule.lock().finish(turn, now);
        }

        if context.is_abandoned() {
            Status::cancelled("the call was cancelled while it was queued at the replica")
        } else {
            Status::deadline_exceeded(
                "the deadline passed while the request was queued at the replica",
            )
        }
    }
}

impl SemaphorePermit {
    /// Marks a permit that is held around the handler, and released before the reply is sent.
    pub(crate) fn around_handler(mut self) -> Self {
        if let Some(usage) = &mut self.usage {
            usage.context = None;
        }
        self
    }

    fn turn(&self) -> Option<&Turn> {
        self.usage.as_ref().map(|usage| &usage.turn)
    }
}

impl Drop for SemaphorePermit {
    fn drop(&mut self) {
        if let Some(Usage { mut turn, context }) = self.usage.take() {
            turn.is_answered = context.is_some_and(|context| context.has_returned());
            self.rule.lock().finish(turn, Instant::now());
        }
    }
}
