//! Decides how long a stream's writer waits for further messages.

use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

/// The number of consecutive batches of one message after which there is probably only one caller.
const SINGLE_BATCHES: u8 = 4;

/// The limit on yields before one batch, even if the queue keeps growing.
const MAX_YIELDS: u8 = 2;

/// The time after which the writer does not yield again. A yield takes long if other tasks keep the
/// thread busy.
const MAX_DURATION: Duration = Duration::from_millis(1);

/// The time for which the writer gathers the replies of a [`Pipeline`]: that of several writes.
/// With more, one batch would often hold the replies of all callers, and the server would idle for
/// a round trip.
const MAX_GATHER_DURATION: Duration = Duration::from_micros(100);

/// The number of consecutive quick handlers from which the next one is probably quick too.
const MIN_QUICK_HANDLERS: u8 = 4;

/// The policy by which a writer yields before it takes a batch, so that concurrent callers can add
/// to that batch.
///
/// A write costs both ends as much as ten small calls. Without a yield, the message that wakes the
/// writer would be sent alone. tokio's `yield_now` defers the task until its worker is idle, but
/// callers on other workers may still be sending then.
#[derive(Debug, Default)]
pub(super) struct Linger {
    /// The number of further batches before which the writer yields.
    batches: u8,
    state: State,
    /// `None` until the first [`expect_more`](Self::expect_more).
    pipeline: Option<Box<Pipeline>>,
}

/// The ordered handlers of a stream that wait for another task. They reply one at a time, so their
/// batches look like those of a single caller.
#[derive(Debug, Default)]
struct Pipeline {
    returned_at: Option<Instant>,
    /// The number of consecutive handlers that took less than [`MAX_GATHER_DURATION`].
    quick_handlers: u8,
    /// The waker from the writer's last yield.
    writer: Option<Waker>,
}

impl Pipeline {
    /// Returns whether the last handler returned within [`MAX_GATHER_DURATION`] before `now`.
    fn is_quick(&self, now: Instant) -> bool {
        self.returned_at
            .is_some_and(|at| now - at < MAX_GATHER_DURATION)
    }
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    /// The queue has been empty since the last batch.
    #[default]
    Idle,
    Yielding {
        since: Instant,
        yields: u8,
        /// The length of the queue at the last yield.
        messages: usize,
    },
    /// The writer takes batches until the queue is empty.
    Writing,
    /// Like `Yielding`, for the replies of a [`Pipeline`].
    Gathering { since: Instant, messages: usize },
    /// Like `Writing`, but the batches do not count as a sign of several callers. That would start
    /// the longer waits of `Yielding`.
    Gathered,
}

impl Linger {
    /// Records that the writer has found nothing to send.
    #[inline]
    pub(super) fn reset(&mut self) {
        self.state = State::Idle;
    }

    /// Records that several concurrent handlers have started together. Each would otherwise wake
    /// the writer for a batch of one reply, which looks like a single caller.
    pub(super) fn expect_several(&mut self) {
        self.batches = SINGLE_BATCHES;
    }

    /// Records that an ordered handler has returned after a wait, and that requests are queued
    /// behind it.
    pub(super) fn expect_more(&mut self, now: Instant) {
        let pipeline = self.pipeline.get_or_insert_default();
        pipeline.quick_handlers = if pipeline.is_quick(now) {
            pipeline.quick_handlers.saturating_add(1)
        } else {
            0
        };
        pipeline.returned_at = Some(now);
    }

    /// Returns the writer if it has gathered replies for too long. Handlers that keep the thread
    /// busy would otherwise delay it for dozens of polls.
    pub(super) fn take_overdue_writer(&mut self, now: Instant) -> Option<Waker> {
        match self.state {
            State::Gathering { since, .. } if now - since >= MAX_GATHER_DURATION => {
                self.pipeline.as_mut()?.writer.take()
            }
            _ => None,
        }
    }

    /// Returns whether the `writer` should yield instead of taking a batch from a queue of `queued`
    /// messages.
    #[inline]
    pub(super) fn should_yield(&mut self, queued: usize, writer: &Waker) -> bool {
        self.state = match self.state {
            State::Idle if self.batches > 0 => State::Yielding {
                since: Instant::now(),
                yields: 1,
                messages: queued,
            },
            State::Yielding { since, .. } if since.elapsed() >= MAX_DURATION => {
                // On a busy thread, a single caller pays for only one yield.
                self.batches = 0;
                State::Writing
            }
            State::Yielding {
                since,
                yields,
                messages,
            } if queued > messages && yields < MAX_YIELDS => State::Yielding {
                since,
                yields: yields + 1,
                messages: queued,
            },
            State::Idle if self.expects_reply() => State::Gathering {
                since: Instant::now(),
                messages: queued,
            },
            State::Gathering { since, messages }
                if queued > messages && since.elapsed() < MAX_GATHER_DURATION =>
            {
                State::Gathering {
                    since,
                    messages: queued,
                }
            }
            State::Gathering { .. } | State::Gathered => State::Gathered,
            _ => State::Writing,
        };

        if let State::Gathering { .. } = self.state
            && let Some(pipeline) = &mut self.pipeline
        {
            pipeline.writer = Some(writer.clone());
        }
        matches!(self.state, State::Yielding { .. } | State::Gathering { .. })
    }

    #[inline]
    fn expects_reply(&self) -> bool {
        self.pipeline.as_ref().is_some_and(|pipeline| {
            pipeline.quick_handlers >= MIN_QUICK_HANDLERS && pipeline.is_quick(Instant::now())
        })
    }

    /// Records that the writer takes a batch from a queue of `queued` messages.
    #[inline]
    pub(super) fn record_batch(&mut self, queued: usize) {
        if let State::Gathered = self.state {
            return;
        }

        self.batches = match queued {
            0 | 1 => self.batches.saturating_sub(1),
            _ => SINGLE_BATCHES,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Wakes the writer, which sees these queue lengths in turn. Returns how often it yields before
    /// its batch.
    fn yields(linger: &mut Linger, lengths: &[usize]) -> usize {
        linger.reset();
        let yields = lengths
            .iter()
            .position(|len| !linger.should_yield(*len, Waker::noop()));
        let yields = yields.expect("the writer takes a batch");
        linger.record_batch(lengths[yields]);
        yields
    }

    #[tokio::test(start_paused = true)]
    async fn writer_yields_while_the_queue_grows_but_not_for_a_single_caller() {
        let mut linger = Linger::default();
        assert_eq!(yields(&mut linger, &[2]), 0);
        assert_eq!(yields(&mut linger, &[5, 5]), 1);
        assert_eq!(yields(&mut linger, &[1, 2, 3, 4]), 2);
        assert!(
            !linger.should_yield(9, Waker::noop()),
            "the queue has not been empty"
        );

        let alone = [(); 6].map(|()| yields(&mut linger, &[1, 1]));
        assert_eq!(alone, [1, 1, 1, 1, 0, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn writer_yields_for_the_first_reply_of_concurrent_handlers() {
        let mut linger = Linger::default();
        assert_eq!(yields(&mut linger, &[1]), 0);

        linger.expect_several();
        assert_eq!(yields(&mut linger, &[1, 1]), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn writer_does_not_yield_again_after_a_long_yield() {
        let mut linger = Linger::default();
        linger.record_batch(2);
        assert!(linger.should_yield(1, Waker::noop()));
        tokio::time::advance(MAX_DURATION).await;
        assert!(!linger.should_yield(2, Waker::noop()));

        linger.record_batch(2);
        linger.reset();
        assert!(linger.should_yield(1, Waker::noop()));
        tokio::time::advance(MAX_DURATION).await;
        assert!(!linger.should_yield(1, Waker::noop()));
        linger.record_batch(1);
        assert_eq!(yields(&mut linger, &[1]), 0);
    }
}
