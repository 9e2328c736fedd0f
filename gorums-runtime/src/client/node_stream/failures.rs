//! The reasons why a stream ends, and the back-off before the next one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Code, Status};

use crate::net::dial::{Backoff, BackoffState};
use crate::rpc::status::never_sent;
use crate::util::Mutex;

/// The maximum back-off while a newer process uses this process's node id, unless the configured
/// maximum is longer. Jitter can halve it.
const MAX_SUPERSEDED_BACKOFF: Duration = Duration::from_secs(120);

/// After the first failure, a superseded process logs only before a delay of at least this length.
/// It is the shortest delay that jitter makes of the maximum.
const MIN_LOGGED_DELAY: Duration = Duration::from_secs(MAX_SUPERSEDED_BACKOFF.as_secs() / 2);

/// Back-off state after consecutive failures to open a stream.
#[derive(Debug)]
pub(super) struct Failures {
    backoff: Backoff,
    /// Whether there has been a failure. Lets the send path skip the lock.
    any: AtomicBool,
    streak: Mutex<Streak>,
}

#[derive(Debug, Default)]
struct Streak {
    backoff: BackoffState<Status>,
    /// Whether the last attempt failed because a newer process uses this process's node id.
    is_superseded: bool,
    /// Whether the back-off was already skipped during this streak.
    was_skipped: bool,
}

impl Failures {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            any: AtomicBool::new(false),
            streak: Mutex::default(),
        }
    }

    /// Checks that a stream may be opened now.
    ///
    /// # Errors
    ///
    /// Returns the last error until the back-off has passed.
    #[inline]
    pub(super) fn check(&self) -> Result<(), Status> {
        if !self.any.load(Ordering::Acquire) {
            return Ok(());
        }
        self.check_backoff()
    }

    #[cold]
    fn check_backoff(&self) -> Result<(), Status> {
        self.streak.lock().backoff.check()
    }

    /// Waits until a stream may be opened.
    pub(super) async fn until_next_attempt(&self) {
        let delay = self.streak.lock().backoff.wait();
        delay.await;
    }

    /// Shortens the back-off, unless a newer process uses this process's node id.
    ///
    /// Only the first call in a streak skips it entirely. An attempt that reaches the wrong member
    /// makes that member retry too, so members with stale addresses would otherwise trigger each
    /// other without pause.
    pub(super) fn retry_now(&self) {
        let streak = &mut *self.streak.lock();
        if streak.is_superseded || streak.backoff.failures() == 0 {
            return;
        }

        let delay = if streak.was_skipped {
            self.backoff.initial()
        } else {
            Duration::ZERO
        };
        streak.backoff.shorten(delay);
        streak.was_skipped = true;
    }

    /// Forgets all failures.
    pub(super) fn reset(&self) {
        *self.streak.lock() = Streak::default();
        self.any.store(false, Ordering::Release);
    }

    /// Updates the back-off after a stream has ended. Returns `true` if the caller should log that
    /// this process has been superseded: the first time, then at most once a minute.
    pub(super) fn record(&self, end: &StreamEnd) -> bool {
        let backoff = match end.action {
            BackoffAction::None => return false,
            BackoffAction::Reset => {
                self.reset();
                return false;
            }
            BackoffAction::Increase => self.backoff,
            BackoffAction::Superseded => Backoff::new(
                self.backoff.initial(),
                self.backoff.max().max(MAX_SUPERSEDED_BACKOFF),
            ),
        };

        let mut streak = self.streak.lock();
        let delay = streak.backoff.fail(end.status.clone(), backoff);
        self.any.store(true, Ordering::Release);
        streak.is_superseded = matches!(end.action, BackoffAction::Superseded);

        let is_first = streak.backoff.failures() == 1;
        streak.is_superseded && (is_first || delay >= MIN_LOGGED_DELAY)
    }

    /// Chooses the back-off action for an ended stream that was opened at `opened`.
    pub(super) fn action(&self, opened: Instant, has_replied: bool) -> BackoffAction {
        // One-way calls have no replies, so a stream also counts as healthy if it stayed open.
        if has_replied || opened.elapsed() >= self.backoff.initial() {
            BackoffAction::Reset
        } else {
            BackoffAction::Increase
        }
    }
}

/// How a stream ended.
pub(super) struct StreamEnd {
    pub(super) status: Status,
    pub(super) action: BackoffAction,
}

impl StreamEnd {
    pub(super) fn new(status: Status, action: BackoffAction) -> Self {
        Self { status, action }
    }

    /// Creates an end that increases the back-off.
    pub(super) fn with_backoff(status: Status) -> Self {
        Self::new(status, BackoffAction::Increase)
    }

    /// Marks the stream's requests as unhandled, because none of them was sent.
    pub(super) fn never_sent(self) -> Self {
        Self::new(never_sent(&self.status), self.action)
    }
}

/// The effect of a stream's end on the back-off.
pub(super) enum BackoffAction {
    /// No effect, because no stream was opened.
    None,
    /// The stream was healthy, so the next one may be opened immediately.
    Reset,
    /// The node rejected the stream.
    Increase,
    /// A newer process uses this process's node id. The back-off grows to a higher maximum.
    Superseded,
}

/// Maps the final status of a stream to the error of its calls. Permanent errors keep their code;
/// all others become `Unavailable`.
pub(super) fn broken(status: Status, is_legacy: bool) -> Status {
    match status.code() {
        Code::Unimplemented if is_legacy => Status::unimplemented(
            "the node does not support the protocol of Gorums v0.7 to v0.11 (the method \
             ordering.Gorums/NodeStream); remove ManagerBuilder::legacy_protocol",
        ),
        Code::Unimplemented => Status::unimplemented(
            "the node has no node streams (the method stream.Gorums/NodeStream); \
             if it runs Gorums v0.7 to v0.11, use ManagerBuilder::legacy_protocol; \
             if it is a plain gRPC server, call it with Transport::Grpc",
        ),
        Code::Unauthenticated
        | Code::PermissionDenied
        | Code::InvalidArgument
        | Code::FailedPrecondition
        | Code::Unavailable => status,
        code => {
            let message = format!("the node ended the stream: {code:?}: {}", status.message());
            let mut unavailable = Status::unavailable(message);
            unavailable.set_source(Arc::new(status));
            unavailable
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(action: BackoffAction) -> StreamEnd {
        StreamEnd {
            status: Status::unavailable("refused"),
            action,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn back_off_is_skipped_once_per_streak() {
        let failures = Failures::new(Backoff::default());
        for is_skipped in [true, false, false] {
            failures.record(&end(BackoffAction::Increase));
            failures.retry_now();
            assert_eq!(failures.check().is_ok(), is_skipped);
        }

        tokio::time::advance(Backoff::default().initial()).await;
        assert!(failures.check().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn failure_starts_backoff_and_success_resets_it() {
        let failures = Failures::new(Backoff::default());
        assert!(failures.check().is_ok());

        failures.record(&end(BackoffAction::Increase));
        let status = failures.check().expect_err("it is too early");
        assert_eq!(status.message(), "refused");

        tokio::time::advance(Duration::from_secs(3600)).await;
        assert!(failures.check().is_ok());

        failures.record(&end(BackoffAction::Increase));
        failures.record(&end(BackoffAction::None));
        assert!(failures.check().is_err());

        failures.record(&end(BackoffAction::Reset));
        assert!(failures.check().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn superseded_process_backs_off_and_logs_once_a_minute() {
        let failures = Failures::new(Backoff::default());
        let start = Instant::now();
        let mut reports = Vec::new();
        for _ in 0..20 {
            if failures.record(&end(BackoffAction::Superseded)) {
                reports.push(start.elapsed());
            }
            failures.until_next_attempt().await;
        }

        assert!(start.elapsed() > Duration::from_secs(600));
        assert!(reports.len() > 5, "{reports:?}");
        let apart = reports.windows(2).map(|pair| pair[1] - pair[0]);
        let closest = apart.skip(1).min().expect("several");
        assert!(closest >= Duration::from_secs(60), "{reports:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn long_lived_stream_without_replies_resets_backoff() {
        let failures = Failures::new(Backoff::default());
        let opened = Instant::now();
        assert!(matches!(
            failures.action(opened, false),
            BackoffAction::Increase
        ));
        assert!(matches!(
            failures.action(opened, true),
            BackoffAction::Reset
        ));

        tokio::time::advance(Duration::from_secs(3600)).await;
        assert!(matches!(
            failures.action(opened, false),
            BackoffAction::Reset
        ));
    }
}
