//! The reasons why a stream ends, and the back-off before the next one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tonic::{Code, Status};

use crate::net::dial::Backoff;
use crate::util::Mutex;

/// How long a process waits at most while a newer one has its id, if its back-off is not longer. At least half of it passes.
const DISPLACED: Duration = Duration::from_secs(120);

/// The failures to open a stream since the last success, and the back-off that follows from them.
#[derive(Debug)]
pub(super) struct Failures {
    backoff: Backoff,
    /// Whether there is one. Every message reads it, without the lock.
    any: AtomicBool,
    streak: Mutex<Streak>,
}

#[derive(Debug, Default)]
struct Streak {
    count: u32,
    /// Why the last one failed, and when the next attempt may start.
    last: Option<(Status, Instant)>,
    /// Whether the last one failed because a newer process has this one's id.
    is_displaced: bool,
    /// Whether the back-off was already skipped during this streak.
    was_hurried: bool,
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
    /// The status of the last failure, until the back-off has passed.
    pub(super) fn check(&self) -> Result<(), Status> {
        if !self.any.load(Ordering::Acquire) {
            return Ok(());
        }
        match &self.streak.lock().last {
            Some((status, until)) if Instant::now() < *until => Err(status.clone()),
            _ => Ok(()),
        }
    }

    /// Waits until a stream may be opened.
    pub(super) async fn until_next_attempt(&self) {
        let until = self.streak.lock().last.as_ref().map(|(_, until)| *until);
        if let Some(until) = until {
            sleep_until(until).await;
        }
    }

    /// Shortens the back-off, unless a newer process has this one's id.
    ///
    /// Only the first call in a streak skips it entirely. An attempt that reaches the wrong member makes that member retry
    /// too, so members with stale addresses would otherwise trigger each other without pause.
    pub(super) fn hurry(&self) {
        let streak = &mut *self.streak.lock();
        if !streak.is_displaced
            && let Some((_, until)) = &mut streak.last
        {
            let delay = if streak.was_hurried {
                self.backoff.initial()
            } else {
                Duration::ZERO
            };
            let now = Instant::now();
            *until = now + delay.min(*until - now);
            streak.was_hurried = true;
        }
    }

    /// Forgets all failures.
    pub(super) fn forget(&self) {
        *self.streak.lock() = Streak::default();
        self.any.store(false, Ordering::Release);
    }

    /// Learns from how a stream ended. Returns whether to report that a newer process has this one's id: at first, and then
    /// at most once a minute.
    pub(super) fn learn(&self, ending: &Ending) -> bool {
        let backoff = match ending.lesson {
            Lesson::None => return false,
            Lesson::Works => {
                self.forget();
                return false;
            }
            Lesson::Fails => self.backoff,
            Lesson::Displaced => {
                Backoff::new(self.backoff.initial(), self.backoff.max().max(DISPLACED))
            }
        };
        let mut streak = self.streak.lock();
        streak.count = streak.count.saturating_add(1);
        let delay = backoff.delay(streak.count);
        streak.last = Some((ending.status.clone(), Instant::now() + delay));
        self.any.store(true, Ordering::Release);
        streak.is_displaced = matches!(ending.lesson, Lesson::Displaced);
        streak.is_displaced && (streak.count == 1 || delay >= DISPLACED / 2)
    }

    /// The lesson of a stream that lasted since `opened`.
    pub(super) fn lesson(&self, opened: Instant, was_of_use: bool) -> Lesson {
        // One-way calls have no replies: a stream that carried nothing else was of use if it lasted.
        match was_of_use || opened.elapsed() >= self.backoff.initial() {
            true => Lesson::Works,
            false => Lesson::Fails,
        }
    }
}

/// How a stream ended.
pub(super) struct Ending {
    pub(super) status: Status,
    pub(super) lesson: Lesson,
}

impl Ending {
    pub(super) fn new(status: Status, lesson: Lesson) -> Self {
        Self { status, lesson }
    }
}

/// What the end of a stream means for the next one.
pub(super) enum Lesson {
    /// Nothing: no stream was opened.
    None,
    /// Streams to the node work: the next may be opened at once.
    Works,
    /// The node accepts no streams: the next must wait.
    Fails,
    /// A newer process has this one's id: the next must wait for longer each time.
    Displaced,
}

/// The status of the calls on a stream that ended with `status`. Refusals that a retry would not change are returned as
/// they are.
pub(super) fn broken(status: Status) -> Status {
    match status.code() {
        Code::Unimplemented => Status::unimplemented(
            "the node has no node streams (the method stream.Gorums/NodeStream); \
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

    fn ending(lesson: Lesson) -> Ending {
        Ending {
            status: Status::unavailable("refused"),
            lesson,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn back_off_is_skipped_once_per_streak() {
        let failures = Failures::new(Backoff::default());
        for is_skipped in [true, false, false] {
            failures.learn(&ending(Lesson::Fails));
            failures.hurry();
            assert_eq!(failures.check().is_ok(), is_skipped);
        }
        tokio::time::advance(Backoff::default().initial()).await;
        assert!(failures.check().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_holds_streams_up_for_the_back_off_and_a_success_ends_that() {
        let failures = Failures::new(Backoff::default());
        assert!(failures.check().is_ok());
        failures.learn(&ending(Lesson::Fails));
        let status = failures.check().expect_err("it is too early");
        assert_eq!(status.message(), "refused");
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert!(failures.check().is_ok());
        failures.learn(&ending(Lesson::Fails));
        failures.learn(&ending(Lesson::None));
        assert!(failures.check().is_err());
        failures.learn(&ending(Lesson::Works));
        assert!(failures.check().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_process_whose_id_another_one_has_waits_for_minutes_and_reports_it_once_a_minute() {
        let failures = Failures::new(Backoff::default());
        let start = Instant::now();
        let mut reports = Vec::new();
        for _ in 0..20 {
            if failures.learn(&ending(Lesson::Displaced)) {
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
    async fn a_stream_without_replies_works_if_it_lasted() {
        let failures = Failures::new(Backoff::default());
        let opened = Instant::now();
        assert!(matches!(failures.lesson(opened, false), Lesson::Fails));
        assert!(matches!(failures.lesson(opened, true), Lesson::Works));
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert!(matches!(failures.lesson(opened, false), Lesson::Works));
    }
}
