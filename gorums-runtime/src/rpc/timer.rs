//! The timers of deadlines, and their reuse.

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::runtime::{Handle, Id};
use tokio::time::{Instant, Sleep, sleep_until};

use crate::util::{Mutex, is_eager_poll, poll_unconstrained};

/// The number of lists in a [`SpareTimers`]. Further threads share them.
const SHARDS: usize = 8;

const MAX_SPARE_TIMERS_PER_SHARD: usize = 16;

/// A future that completes at a deadline.
///
/// Unlike tokio's `Sleep`, it registers and fires even if its task has spent the cooperative
/// budget. Repeated polls from one task are cheap, because only the first registers the timer.
#[derive(Debug)]
pub(crate) enum DeadlineTimer {
    Never,
    At(Instant),
    Set(Timer),
}

impl DeadlineTimer {
    /// Starts a timer that wakes the current task after `duration`, without a further poll.
    pub(crate) fn wake_after(duration: Duration, cx: &mut Context<'_>) -> Self {
        let mut timer = Timer::new(Instant::now() + duration);
        if timer.register(cx).is_ready() {
            // The thread was suspended for the whole duration.
            cx.waker().wake_by_ref();
        }
        Self::Set(timer)
    }

    /// Returns whether a registered timer has fired.
    #[inline]
    pub(crate) fn has_fired(&self) -> bool {
        matches!(self, Self::Set(timer) if timer.sleep.is_elapsed())
    }
}

#[derive(Debug)]
pub(crate) struct Timer {
    sleep: Pin<Box<Sleep>>,
    /// The runtime that drives `sleep`.
    runtime: Option<Id>,
    /// The waker of the latest poll.
    task: Option<Waker>,
}

impl Timer {
    fn new(at: Instant) -> Self {
        Self {
            sleep: Box::pin(sleep_until(at)),
            runtime: current_runtime(),
            task: None,
        }
    }

    /// Returns whether the timer is registered to wake the current task.
    #[inline]
    fn will_wake(&self, cx: &Context<'_>) -> bool {
        let is_current = |task: &Waker| task.will_wake(cx.waker());
        self.task.as_ref().is_some_and(is_current) && !self.sleep.is_elapsed()
    }

    #[inline]
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.will_wake(cx) {
            return Poll::Pending;
        }
        self.register(cx)
    }

    fn register(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.task.is_some() {
            let current = current_runtime();
            if current.is_some() && current != self.runtime {
                // Polling the old timer would panic if its runtime has shut down.
                *self = Self::new(self.sleep.deadline());
            }
        }

        self.task = Some(cx.waker().clone());
        if !is_eager_poll(cx) {
            return poll_unconstrained(cx, |cx| self.sleep.as_mut().poll(cx));
        }

        // This thread may be outside the runtime, which can then shut down at any moment. A poll of
        // its timer would panic.
        if self.sleep.deadline() <= Instant::now() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

fn current_runtime() -> Option<Id> {
    Handle::try_current().ok().map(|runtime| runtime.id())
}

impl Future for DeadlineTimer {
    type Output = ();

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if let Self::At(at) = *self {
            *self = Self::Set(Timer::new(at));
        }
        match &mut *self {
            Self::Set(timer) => timer.poll(cx),
            _ => Poll::Pending,
        }
    }
}

/// The timers of a manager's ended calls, for its next calls.
///
/// tokio takes a lock of the whole runtime to start or cancel a timer, but not to postpone one. A
/// spare timer therefore keeps running. If no call takes it before its deadline, it wakes its last
/// task in vain, and holds that task's waker until then.
#[derive(Debug, Default)]
pub(crate) struct SpareTimers([Shard; SHARDS]);

/// Aligned so that threads do not share a cache line.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Shard(Mutex<Vec<Timer>>);

impl SpareTimers {
    /// Gives `timer` a spare one of the current runtime, unless it is already running. The caller
    /// must poll it next.
    #[inline]
    pub(crate) fn lend(&self, timer: &mut DeadlineTimer) {
        let DeadlineTimer::At(at) = *timer else {
            return;
        };

        let spare = self.shard().lock().pop();
        let spare = spare.filter(|spare| spare.runtime == current_runtime());
        if let Some(mut spare) = spare {
            spare.sleep.as_mut().reset(at);
            // The timer may have fired, and would then have no waker.
            spare.task = None;
            *timer = DeadlineTimer::Set(spare);
        }
    }

    /// Gives `timer` a spare one that will wake the current task no later than `at`, and returns
    /// whether there was one. Such a timer needs neither a reset nor a poll.
    #[inline]
    pub(crate) fn lend_running(
        &self,
        timer: &mut DeadlineTimer,
        at: Instant,
        cx: &Context<'_>,
    ) -> bool {
        let spare = self.shard().lock().pop_if(|spare| {
            spare.will_wake(cx) && !is_eager_poll(cx) && spare.sleep.deadline() <= at
        });
        let Some(spare) = spare else {
            return false;
        };
        *timer = DeadlineTimer::Set(spare);
        true
    }

    /// Keeps the timer of a call that has ended, if it belongs to the manager's `runtime`. It would
    /// keep any other alive.
    #[inline]
    pub(crate) fn keep(&self, timer: DeadlineTimer, runtime: &Handle) {
        if let DeadlineTimer::Set(timer) = timer
            && timer.runtime == Some(runtime.id())
        {
            // A timer that does not fit is dropped after the lock, because its waker may own other
            // calls.
            let mut spares = self.shard().lock();
            if spares.len() < MAX_SPARE_TIMERS_PER_SHARD {
                spares.push(timer);
            }
        }
    }

    /// Cancels all spare timers.
    pub(crate) fn clear(&self) {
        for Shard(spares) in &self.0 {
            // Drop the timers after the lock is released, as in `keep`.
            let timers = std::mem::take(&mut *spares.lock());
            drop(timers);
        }
    }

    #[inline]
    fn shard(&self) -> &Mutex<Vec<Timer>> {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local! {
            static INDEX: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARDS;
        }

        let Shard(spares) = &self.0[INDEX.with(|index| *index)];
        spares
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::runtime::Builder;
    use tokio::time::{sleep, timeout};

    use super::*;

    /// Starts a timer in another task than the one that will reuse it.
    async fn add_spare(spares: &SpareTimers, after: Duration) {
        let mut timer = DeadlineTimer::At(Instant::now() + after);
        let _ = (&mut timer).now_or_never();
        spares.keep(timer, &Handle::current());
    }

    #[tokio::test(start_paused = true)]
    async fn reused_timer_fires_at_its_own_deadline() {
        let spares = SpareTimers::default();
        let mut rng = fastrand::Rng::with_seed(1);
        let mut time = || Duration::from_millis(rng.u64(..100));

        for _ in 0..500 {
            // The spare timer is earlier or later, may have fired, and may have last woken this
            // task.
            if time() < time() {
                add_spare(&spares, time()).await;
            }
            sleep(time()).await;

            let deadline = Instant::now() + time();
            let mut timer = DeadlineTimer::At(deadline);
            spares.lend(&mut timer);

            let patience = time();
            let limit = Instant::now() + patience;
            let _ = timeout(patience, &mut timer).await;
            assert_eq!(Instant::now(), deadline.min(limit));
            spares.keep(timer, &Handle::current());
        }

        assert!(spares.shard().lock().len() <= MAX_SPARE_TIMERS_PER_SHARD);
    }

    #[test]
    fn timer_of_another_runtime_is_neither_lent_nor_kept() {
        let runtime = || {
            Builder::new_current_thread()
                .enable_time()
                .start_paused(true)
                .build()
                .expect("a runtime")
        };
        let spares = SpareTimers::default();
        let second = Duration::from_secs(1);
        let own = runtime();
        own.block_on(add_spare(&spares, second));

        runtime().block_on(async {
            let deadline = Instant::now() + second;
            let mut timer = DeadlineTimer::At(deadline);
            spares.lend(&mut timer);
            (&mut timer).await;
            assert_eq!(Instant::now(), deadline);

            spares.keep(timer, own.handle());
            assert!(spares.shard().lock().is_empty());
        });
    }
}
