//! Simulated processes. Each is a tokio runtime with a paused clock, and one thread steps them all.
//!
//! Dropping the runtime is a crash, not stepping it is a pause, and advancing its clock at another
//! rate is drift.

mod clock;
pub(crate) mod panics;

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures::FutureExt;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::{Instant, advance};

use crate::unchecked;

pub(crate) use clock::Clock;
use clock::Reading;
pub(crate) use panics::{Panicked, capture, ensure_hook};

/// A round polls tasks until all are idle or have yielded, and then fires timers. Both rounds and
/// polls are bounded, so a task that spins cannot stop the clock. Work that is left over continues
/// in the next step.
const MAX_POLLS_PER_ROUND: u32 = 128;
const ROUNDS_WITH_INPUT: u32 = 5;
const ROUNDS_WITHOUT_INPUT: u32 = 3;

/// How closely the `Instant`s of different processes agree.
const ALIGNMENT_MILLIS: u64 = 4;

/// Creates executors whose `Instant`s agree.
///
/// A tokio clock starts at the real time at which its runtime is built. Correcting that shifts the
/// timer wheel by an amount that the seed does not determine, so runtimes are built together in
/// advance and rarely need a correction.
pub(crate) struct Executors {
    spare: std::vec::IntoIter<Runtime>,
    epoch: Instant,
}

impl Executors {
    pub(crate) fn with_capacity(processes: usize) -> io::Result<Self> {
        let spare: io::Result<Vec<_>> = (0..processes).map(|_| builder().build()).collect();
        Ok(Self {
            spare: spare?.into_iter(),
            epoch: std::time::Instant::now().into(),
        })
    }

    /// Starts a process at the true time `now`.
    pub(crate) fn start(&mut self, clock: Clock, now: Duration) -> io::Result<Executor> {
        let runtime = match self.spare.next() {
            Some(runtime) => runtime,
            None => builder().build()?,
        };
        Ok(self.align(runtime, clock, now))
    }

    /// Starts a process that can also use real I/O.
    pub(crate) fn start_with_io(&self) -> io::Result<Executor> {
        let runtime = builder().enable_all().build()?;
        Ok(self.align(runtime, Clock::default(), Duration::ZERO))
    }

    fn align(&self, runtime: Runtime, clock: Clock, now: Duration) -> Executor {
        let local = clock.local(now);
        let instant = {
            let _runtime = runtime.enter();
            let built = Instant::now();
            let behind = round_to_alignment(self.epoch.saturating_duration_since(built));
            let ahead = round_to_alignment(built.saturating_duration_since(self.epoch));
            // The first poll moves the clock.
            advance((local + behind).saturating_sub(ahead)).now_or_never();
            Instant::now()
        };

        Executor {
            runtime,
            clock,
            start: Reading { instant, local },
        }
    }
}

fn round_to_alignment(gap: Duration) -> Duration {
    Duration::from_millis(gap.as_millis() as u64 / ALIGNMENT_MILLIS * ALIGNMENT_MILLIS)
}

fn builder() -> Builder {
    let test = unchecked::test_name();
    let mut builder = Builder::new_current_thread();
    builder
        .on_thread_start(move || unchecked::watch_blocking_thread(&test))
        .enable_time()
        .start_paused(true)
        .event_interval(MAX_POLLS_PER_ROUND);
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(b"fixed"));
    builder
}

/// The tasks and the clock of one process.
pub(crate) struct Executor {
    runtime: Runtime,
    pub(crate) clock: Clock,
    start: Reading,
}

impl Executor {
    pub(crate) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    /// Returns whether a task was woken since the last step.
    pub(crate) fn is_woken(&self) -> bool {
        self.runtime.metrics().global_queue_depth() > 0
    }

    pub(crate) fn local_now(&self) -> Duration {
        let _runtime = self.runtime.enter();
        self.start.local_now()
    }

    pub(crate) fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        let _clock = self.start.enter();
        self.runtime.block_on(future)
    }

    /// Advances the clock to the true time `now`, and runs the tasks that are ready.
    pub(crate) fn step(&self, now: Duration) {
        self.step_with(now, &mut || false);
    }

    /// Like [`step`](Self::step), but calls `poll` between rounds. `poll` returns whether it did
    /// any work.
    pub(crate) fn step_with(&self, now: Duration, poll: &mut dyn FnMut() -> bool) {
        let mut has_input = self.is_woken();
        self.block_on(async {
            let lag = self.clock.local(now).saturating_sub(self.start.local_now());
            advance(lag).await;

            for round in 1..ROUNDS_WITH_INPUT {
                has_input |= poll();
                if round == ROUNDS_WITHOUT_INPUT && !has_input {
                    break;
                }
                tokio::task::yield_now().await;
            }
        });
    }

    /// Drops all tasks. A real crash runs no destructors, so their panics are ignored.
    pub(crate) fn kill(self) {
        let _ = capture("a killed process", || drop(self));
    }
}

/// A future that is polled between the rounds of a step. Unlike a task, it need not be `Send` or
/// `'static`.
pub(crate) struct MainFuture<'a, T> {
    future: Pin<Box<dyn Future<Output = T> + 'a>>,
    woken: Arc<WakeFlag>,
    pub(crate) output: Option<T>,
}

impl<'a, T> MainFuture<'a, T> {
    pub(crate) fn new(future: Pin<Box<dyn Future<Output = T> + 'a>>) -> Self {
        Self {
            future,
            woken: Arc::new(WakeFlag(AtomicBool::new(true))),
            output: None,
        }
    }

    pub(crate) fn is_woken(&self) -> bool {
        self.woken.0.load(Ordering::Acquire)
    }

    /// Polls the future if it was woken, and returns whether it was.
    pub(crate) fn poll(&mut self) -> bool {
        if self.output.is_some() {
            return false;
        }
        let was_woken = self.woken.0.swap(false, Ordering::AcqRel);
        if !was_woken {
            return false;
        }

        let waker = Waker::from(Arc::clone(&self.woken));
        if let Poll::Ready(output) = self.future.poll_unpin(&mut Context::from_waker(&waker)) {
            self.output = Some(output);
        }
        true
    }
}

struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Release);
    }
}
