//! [`simulate`], which runs a test and the replicas of its [`Cluster`](crate::Cluster) in lockstep.

use std::cell::RefCell;
use std::fmt::Display;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use gorums_runtime::NodeId;
use gorums_runtime::facts;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::executor::{Clock, Executor, Executors, MainFuture, capture, ensure_hook, panics};
use crate::facts::ClusterFacts;
use crate::host::Host;
use crate::seeds::Failure;
use crate::text::escape;
use crate::unchecked;
use crate::watchdog::Watchdog;

const TICK: Duration = Duration::from_millis(1);

/// Keeps the clock running if replicas exchange messages endlessly over links without delay.
const MAX_STEPS_PER_TICK: u32 = 100;

const EXPECTED_PROCESSES: usize = 16;

thread_local! {
    static SPAWNER: RefCell<Option<Spawner>> = const { RefCell::new(None) };
}

/// The part of [`simulate`] that a cluster reaches from inside the test.
struct Spawner {
    executors: Executors,
    start: Instant,
    /// The time of the current step.
    now: Duration,
    seed: u64,
    started: Vec<Process>,
    facts: ClusterFacts,
    waker: Waker,
}

struct Process {
    host: Host,
    executor: Executor,
    /// Shared with the cluster until the replica is killed.
    handle: Arc<Handle>,
}

impl Process {
    fn is_killed(&self) -> bool {
        Arc::strong_count(&self.handle) == 1
    }

    fn step(&self, now: Duration) -> Result<(), Failure> {
        let result = with_facts(self.host, || capture(self.host, || self.executor.step(now)));
        // A disagreement takes precedence over a panic in the same step.
        verdict()?;
        Ok(result?)
    }
}

/// Runs a test on the current thread in simulated time, so that sleeps and timeouts do not wait in
/// real time.
///
/// # Errors
///
/// If the test fails, a replica of a [`Cluster`](crate::Cluster) panics, a
/// [fact](gorums_runtime::facts) has two values, or a tokio runtime cannot be created. Facts are
/// checked from the start of a cluster until the start of the next, and not at all if two clusters
/// overlap.
pub fn simulate<T>(simulation: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let mut output = None;
    let test = Box::pin(async { output = Some(simulation.await) });
    let (result, caught) = panics::observe(|| run(test));
    result?;
    let output = output.expect("the test ran to completion")?;

    if let Some(panic) = caught {
        unchecked::warn(&format!(
            "a panic outside the replicas of a `Cluster` fails the test only if the test unwraps its task's result: {}",
            escape(&panic)
        ));
    }
    Ok(output)
}

/// Announces a cluster that exists as long as the returned token. Its seed is reported if the test
/// hangs.
pub(crate) fn start_cluster(seed: u64) -> Arc<()> {
    let token = Arc::new(());
    let announced = with_spawner(|spawner| {
        spawner.seed = seed;
        spawner.facts.add_cluster(&token);
    });

    if announced.is_none() {
        unchecked::warn(
            "a `Cluster` outside `simulate` ignores panics and facts; run the test within `simulate`",
        );
    }
    token
}

/// Runs code of `author`, and checks the facts that it states. [`simulate`] reports a disagreement
/// after the step.
pub(crate) fn with_facts<T>(author: impl Display, run: impl FnOnce() -> T) -> T {
    let Some(cluster) = with_spawner(|spawner| spawner.facts.current()) else {
        return run();
    };

    let (output, statements) = facts::collect(run);
    with_spawner(|spawner| {
        let now = spawner.now;
        spawner.facts.check(cluster, author, now, statements);
    });
    output
}

fn verdict() -> Result<(), Failure> {
    match with_spawner(|spawner| spawner.facts.disagreement.take()) {
        Some(Some(disagreement)) => Err(disagreement),
        _ => Ok(()),
    }
}

/// Starts a process that lives as long as the returned handle. Returns `None` outside [`simulate`].
pub(crate) fn start_process(id: NodeId) -> Option<Arc<Handle>> {
    with_spawner(|spawner| {
        let executor = spawner
            .executors
            .start(Clock::default(), spawner.start.elapsed())
            .expect("a runtime without I/O needs no resources of the OS");

        let handle = Arc::new(executor.handle().clone());
        spawner.started.push(Process {
            host: Host::Replica(id.get()),
            executor,
            handle: Arc::clone(&handle),
        });
        spawner.waker.wake_by_ref();
        handle
    })
}

/// Returns the seed of the latest cluster, if a process is waiting for its first step.
fn started_seed() -> Option<u64> {
    SPAWNER.with_borrow(|spawner| match spawner {
        Some(spawner) if !spawner.started.is_empty() => Some(spawner.seed),
        _ => None,
    })
}

fn with_spawner<T>(action: impl FnOnce(&mut Spawner) -> T) -> Option<T> {
    SPAWNER.with_borrow_mut(|spawner| spawner.as_mut().map(action))
}

/// The running replicas. Dropping them also removes the spawner, even if the test panics.
struct Processes(Vec<Process>);

impl Drop for Processes {
    fn drop(&mut self) {
        let started = SPAWNER
            .take()
            .into_iter()
            .flat_map(|spawner| spawner.started);
        for process in self.0.drain(..).chain(started) {
            process.executor.kill();
        }
    }
}

fn run(mut test: Pin<Box<dyn Future<Output = ()> + '_>>) -> Result<(), Failure> {
    let executors = Executors::with_capacity(EXPECTED_PROCESSES)?;
    let main = executors.start_with_io()?;
    let (start, waker) = main.block_on(poll_fn(|cx| {
        Poll::Ready((Instant::now(), cx.waker().clone()))
    }));
    SPAWNER.set(Some(Spawner {
        executors,
        start,
        now: Duration::ZERO,
        seed: 0,
        started: Vec::new(),
        facts: ClusterFacts::default(),
        waker,
    }));
    let mut processes = Processes(Vec::new());

    // Until there is a second process, tokio can skip from timer to timer.
    let cluster_seed = main.block_on(poll_fn(|cx| match started_seed() {
        Some(seed) => Poll::Ready(Some(seed)),
        None => test.as_mut().poll(cx).map(|()| None),
    }));
    let Some(seed) = cluster_seed else {
        // The test has ended without a replica to run.
        return verdict();
    };

    let mut test = MainFuture::new(test);
    let result = processes.run(&main, &mut test, &Watchdog::exit_on_hang(seed));
    main.block_on(async { drop(test) });
    result
}

impl Processes {
    fn run(
        &mut self,
        main: &Executor,
        test: &mut MainFuture<'_, ()>,
        watchdog: &Watchdog,
    ) -> Result<(), Failure> {
        let mut now = main.local_now();
        loop {
            for step in 0..MAX_STEPS_PER_TICK {
                watchdog.feed();
                with_spawner(|spawner| spawner.now = now);
                with_facts("the test", || main.step_with(now, &mut || test.poll()));
                verdict()?;
                if test.output.is_some() {
                    return Ok(());
                }

                self.adopt_started();
                self.remove_killed();

                // The test may have advanced the clock itself.
                now = main.local_now();
                for process in &self.0 {
                    if step == 0 || process.executor.is_woken() {
                        process.step(now)?;
                    }
                }

                if !main.is_woken() && !test.is_woken() {
                    break;
                }
            }
            now += TICK;
        }
    }

    fn adopt_started(&mut self) {
        let before = self.0.len();
        with_spawner(|spawner| self.0.append(&mut spawner.started));
        if self.0.len() > before {
            ensure_hook();
        }
    }

    fn remove_killed(&mut self) {
        for process in self.0.extract_if(.., |process| process.is_killed()) {
            process.executor.kill();
        }
    }
}
