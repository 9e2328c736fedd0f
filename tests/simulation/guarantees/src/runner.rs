//! Runs seeds on all cores, and reports those that fail, panic, leak or hang.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, LazyLock, Mutex, Once};
use std::time::Duration;
use std::{env, panic, thread};

use peak_alloc::PeakAlloc;
use tokio::runtime::{Builder, Runtime};

use crate::checks::Rare;
use crate::delays::Delays;
use crate::scenario::{Feature, Mode, Scenario};
use crate::world::World;
use crate::{checks, payload, tls};

/// The real time after which a seed counts as hung. A deadlock or a busy loop stops the simulated
/// clock.
const HANG_TIMEOUT: Duration = Duration::from_secs(180);

/// One in this many seeds runs twice.
const SEEDS_PER_REPEAT: u64 = 8;

const MAX_PRINTED_VIOLATIONS: usize = 5;

/// The heap that may stay allocated after all seeds, for the statics of libraries.
const MAX_LEAKED_BYTES: usize = 64 * 1024;

#[global_allocator]
static HEAP: PeakAlloc = PeakAlloc;

/// The thread name and message of each panic. tokio would hide the panics of background tasks.
static PANICS: Mutex<Vec<(String, String)>> = Mutex::new(Vec::new());

#[derive(Default)]
struct Outcome {
    violations: Vec<String>,
    timeline: Vec<String>,
    reached: Vec<Rare>,
}

pub(crate) fn run_seeds(mode: Mode, default_count: u64) {
    // The heap is measured for the whole process.
    static EXCLUSIVE: Mutex<()> = Mutex::new(());
    let _exclusive = EXCLUSIVE.lock();
    initialize();
    let baseline = HEAP.current_usage();

    let first = variable("SEED");
    let count = variable("SEEDS").unwrap_or(if first.is_some() { 1 } else { default_count });
    let seeds = Mutex::new((first.unwrap_or(0)..).take(count as usize));
    let next_seed = || seeds.lock().unwrap().next();
    let (with, without) = (features("WITH"), features("WITHOUT"));

    let failed = Mutex::new(Vec::new());
    let coverage = Mutex::new(BTreeMap::from(Rare::ALL.map(|event| (event, 0))));
    let work = || {
        while let Some(seed) = next_seed() {
            let scenario = Scenario::new(seed, mode, &with, &without);
            let Outcome {
                mut violations,
                timeline,
                reached,
            } = supervise(scenario.clone());
            if violations.is_empty() && runs_twice(&scenario) {
                violations.extend(difference(&timeline, &supervise(scenario.clone()).timeline));
            }
            for event in reached {
                *coverage.lock().unwrap().entry(event).or_default() += 1;
            }
            if !violations.is_empty() {
                if count == 1 {
                    println!("{}", timeline.join("\n"));
                }
                violations.truncate(MAX_PRINTED_VIOLATIONS);
                let command = replay_hint(&scenario);
                println!("{scenario}\n  - {}\n  {command}", violations.join("\n  - "));
                failed.lock().unwrap().push(seed);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..cores() {
            scope.spawn(work);
        }
    });
    let coverage = coverage.into_inner().unwrap();
    println!("seeds that reached each rare event: {coverage:?}");
    let mut failed = failed.into_inner().unwrap();
    failed.sort_unstable();
    assert!(
        failed.is_empty(),
        "{} of {count} seeds failed: {failed:?}",
        failed.len()
    );
    if mode == Mode::Simulated && without.is_empty() {
        for (event, seeds) in coverage {
            assert!(
                seeds > 0 || count < event.min_seeds(),
                "none of {count} seeds reached {event:?}"
            );
        }
    }
    let leaked = HEAP.current_usage().saturating_sub(baseline);
    assert!(
        leaked <= MAX_LEAKED_BYTES,
        "{count} seeds leaked {leaked} bytes"
    );
}

/// Returns whether to check that `scenario` repeats exactly.
fn runs_twice(scenario: &Scenario) -> bool {
    cfg!(tokio_unstable)
        && scenario.mode == Mode::Simulated
        && scenario.seed.is_multiple_of(SEEDS_PER_REPEAT)
}

/// Describes the first difference between two runs of one seed.
fn difference(first: &[String], second: &[String]) -> Option<String> {
    let mut lines = (0..=first.len()).map(|line| (first.get(line), second.get(line)));
    let (first, second) = lines.find(|(first, second)| first != second)?;
    Some(format!(
        "the seed does not repeat: {first:?} became {second:?}"
    ))
}

/// Returns the command that runs `scenario` again, and what it does not repeat.
fn replay_hint(scenario: &Scenario) -> String {
    let mut command = format!("SEED={}", scenario.seed);
    for name in ["WITH", "WITHOUT"] {
        if let Ok(value) = env::var(name) {
            command += &format!(" {name}={value}");
        }
    }
    command += " cargo simulate";
    if !cfg!(debug_assertions) {
        command += " --release";
    }
    match scenario.mode {
        Mode::Simulated if cfg!(tokio_unstable) => format!("repeat with: {command} simulated"),
        Mode::Simulated => format!("tokio was not seeded, so this may differ: {command} simulated"),
        Mode::Real => format!("repeat, with other timing: {command} real"),
    }
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get)
}

fn variable(name: &str) -> Option<u64> {
    let value = env::var(name).ok()?;
    Some(
        value
            .parse()
            .unwrap_or_else(|_| panic!("{name} must be a number, not {value:?}")),
    )
}

fn features(variable: &str) -> Vec<Feature> {
    let parse = |name| {
        Feature::named(name).unwrap_or_else(|| panic!("{variable}: {name} is not a `Feature`"))
    };
    let names = env::var(variable).unwrap_or_default();
    names.split_terminator(',').map(parse).collect()
}

fn initialize() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        // These would count as leaks.
        LazyLock::force(&payload::POOL);
        LazyLock::force(&tls::PEMS);
        tls::install_provider();
        let default_hook = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            let thread = thread::current().name().unwrap_or_default().to_owned();
            PANICS.lock().unwrap().push((thread, panic.to_string()));
            default_hook(panic);
        }));
    });
}

/// Runs `scenario` on a thread of its own, which is abandoned if it hangs.
fn supervise(scenario: Scenario) -> Outcome {
    let name = thread_name(&scenario);
    let (sender, receiver) = mpsc::channel();
    let thread = thread::Builder::new().name(name.clone());
    let thread = thread
        .spawn(move || drop(sender.send(run(&scenario))))
        .unwrap();
    let mut outcome = Outcome::default();
    match receiver.recv_timeout(HANG_TIMEOUT) {
        Ok(received) => {
            // Frees the thread-local buffers.
            thread.join().unwrap();
            outcome = received;
        }
        Err(RecvTimeoutError::Timeout) => outcome.violations.push(format!(
            "everything ends: the run hung for {HANG_TIMEOUT:?}"
        )),
        Err(RecvTimeoutError::Disconnected) => {
            outcome.violations.push("the run panicked".to_owned())
        }
    }
    let mut panics = PANICS.lock().unwrap();
    let panics = panics.extract_if(.., |(thread, _)| *thread == name);
    outcome
        .violations
        .splice(..0, panics.map(|(_, message)| message));
    outcome
}

fn run(scenario: &Scenario) -> Outcome {
    // The runtime draws back-off jitter and thrifty quorums from this generator.
    fastrand::seed(scenario.seed);
    gorums_runtime::simulation::HAS_SEEDED_IDS.set(true);
    let delays = Delays::new(scenario);
    delays.install();
    let world = runtime(scenario, &delays).block_on(async {
        let world = World::start(scenario.clone(), delays.clone()).await;
        world.run_workload().await;
        world.recover().await;
        world.shut_down().await;
        world.complete_history();
        world
    });
    if Arc::strong_count(&world) > 1 {
        world.violation(
            "everything ends: a replica, connector or quorum function was never dropped".to_owned(),
        );
    }
    let history = world.history();
    let violations = checks::violations(scenario, &history);
    let needs_timeline = !violations.is_empty() || runs_twice(scenario);
    let timeline = needs_timeline.then(|| history.timeline());
    Outcome {
        violations,
        timeline: timeline.unwrap_or_default(),
        reached: Rare::ALL
            .into_iter()
            .filter(|event| event.is_in(&history))
            .collect(),
    }
}

fn runtime(scenario: &Scenario, delays: &Delays) -> Runtime {
    let mut builder;
    match scenario.mode {
        Mode::Simulated => {
            builder = Builder::new_current_thread();
            builder.enable_time().start_paused(true);
        }
        Mode::Real => {
            builder = Builder::new_multi_thread();
            let delays = delays.clone();
            builder
                .enable_all()
                // With more workers than cores, the operating system preempts tasks at any point.
                .worker_threads(cores() + 4)
                .on_thread_start(move || delays.install())
                .thread_name(thread_name(scenario));
        }
    }
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(
        &scenario.seed.to_le_bytes(),
    ));
    builder.build().unwrap()
}

fn thread_name(scenario: &Scenario) -> String {
    format!("{:?} seed {}", scenario.mode, scenario.seed)
}
