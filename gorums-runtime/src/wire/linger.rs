//! Decides how long a stream's writer waits for further messages.

use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

/// The number of consecutive batches of one message after which there is probably only one caller.
const SINGLE_BATCHES: u8 = 4;

/// The limit on yields before one batch, even if the queue keeps growing. The count starts again
/// with each [expected](Linger::expect_more) reply.
const MAX_YIELDS: u8 = 2;

/// The time after which the writer does not yield again. A yield takes long if other tasks keep the
/// thread busy.
const MAX_DURATION: Duration = Duration::from_millis(1);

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

/// The recent handlers of a stream that have replied one at a time.
#[derive(Debug)]
struct Pipeline {
    returned_at: Instant,
    /// The number of consecutive handlers that took less than [`MAX_DURATION`].
    quick_handlers: u8,
    /// The waker from the writer's last yield.
    writer: Option<Waker>,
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
}

impl Linger {
    /// Records that the writer has found nothing to send.
    #[inline]
    pub(super) fn reset(&mut self) {
        self.state = State::Idle;
    }

    /// Records that an ordered handler has returned after a wait, and that requests are queued
    /// behind it. Such replies arrive one at a time, so they look like those of a single caller.
    pub(super) fn expect_more(&mut self, now: Instant) {
        let pipeline = self.pipeline.get_or_insert_with(|| {
            Box::new(Pipeline {
                returned_at: now,
                quick_handlers: 0,
                writer: None,
            })
        });

        if now - pipeline.returned_at >= MAX_DURATION {
            pipeline.quick_handlers = 0;
            self.batches = 0;
        } else if pipeline.quick_handlers < SINGLE_BATCHES {
            pipeline.quick_handlers += 1;
        } else {
            self.batches = SINGLE_BATCHES;
            // On a thread with many streams, one yield lets only a few of these handlers run.
            if let State::Yielding { yields, .. } = &mut self.state {
                *yields = 1;
            }
        }
        pipeline.returned_at = now;
    }

    /// Returns the writer if it has yielded for too long. Handlers that keep the thread busy would
    /// otherwise delay it for dozens of polls.
    pub(super) fn take_overdue_writer(&mut self, now: Instant) -> Option<Waker> {
        let pipeline = self.pipeline.as_mut()?;
        match self.state {
            State::Yielding { since, .. } if now - since >= MAX_DURATION => pipeline.writer.take(),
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
            _ => State::Writing,
        };

        let is_yielding = matches!(self.state, State::Yielding { .. });
        if is_yielding && let Some(pipeline) = &mut self.pipeline {
            pipeline.writer = Some(writer.clone());
        }
        is_yielding
    }

    /// Records that the writer takes a batch from a queue of `queued` messages.
    #[inline]
    pub(super) fn record_batch(&mut self, queued: usize) {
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
