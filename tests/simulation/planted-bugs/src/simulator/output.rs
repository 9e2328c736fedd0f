//! Summaries, reports, traces and diagrams.

use std::process::{self, Command};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, fs, panic, thread};

use gorums_faults::{Client, Clients, Cluster, Fault, Model, Rng, Simulation, simulate};
use gorums_runtime::facts;
use gorums_runtime::tonic::Status;

use super::{assert_contains, one_client, with_failing_handlers, with_start_hook};
use crate::abd::{self, Bug};
use crate::paxos;
use crate::proto::abd_gorums::methods::Store;

pub(super) struct Output {
    pub(super) passed: bool,
    pub(super) text: String,
    pub(super) diagram: String,
    trace: String,
}

/// Runs `body` in a child process with these environment variables, by running the current test
/// again.
pub(super) fn output_of(variables: &[(&str, &str)], body: fn()) -> Output {
    run_child(&["--nocapture"], variables, body)
}

/// Like [`output_of`], but without the output that the test harness hides.
pub(super) fn visible_output_of(body: fn()) -> Output {
    run_child(&[], &[], body)
}

fn run_child(flags: &[&str], variables: &[(&str, &str)], body: fn()) -> Output {
    if env::var_os("IS_CHILD").is_some() {
        body();
        process::exit(0);
    }
    let dir = tempfile::tempdir().unwrap();
    let output = Command::new(env::current_exe().unwrap())
        .args([thread::current().name().unwrap(), "--exact"])
        .args(flags)
        .env_remove("SEED")
        .env_remove("SEEDS")
        .env("IS_CHILD", "1")
        .env("DIAGRAM_DIR", dir.path())
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let [diagram, trace] = ["Diagram: ", "Trace: "].map(|prefix| {
        let path = text.lines().find_map(|line| line.strip_prefix(prefix));
        path.map(|path| fs::read_to_string(path).unwrap())
            .unwrap_or_default()
    });
    Output {
        passed: output.status.success(),
        text,
        diagram,
        trace,
    }
}

#[test]
fn the_summary_counts_operations_and_faults() {
    let output = output_of(&[("SEEDS", "3")], || {
        Simulation::seeds(0..1, |_| abd::simulation(None))
    });
    assert_contains(
        &output.text,
        &["3 seeds hold: ", "operations returned", "faults injected: "],
    );
}

#[test]
fn runs_that_check_nothing_say_so() {
    let output = output_of(&[], || {
        Simulation::seeds(0..0, |_| abd::simulation(None));
        Simulation::seeds(0..2, |_| with_start_hook(|_, _| {}));
        Simulation::seeds(0..2, |_| {
            with_failing_handlers(|| Status::internal(""), one_client().without_recovery())
        });
    });
    assert_contains(
        &output.text,
        &[
            "no seeds were run",
            "no model or invariant",
            "nothing was checked: 0 of",
        ],
    );
    assert!(!output.text.contains("hold"));
}

#[test]
fn a_single_seed_prints_the_same_trace_each_time() {
    let run = || {
        let output = output_of(&[("SEED", "1")], || {
            Simulation::seeds(0..9, |_| abd::simulation(None).show::<Store>())
        });
        output.text
    };
    let trace = run();
    assert_contains(
        &trace,
        &[
            "client 1 invokes write",
            "client 1 -> replica 2: Store #",
            "Versioned { version: 1, value: ",
            "replica 2 <- client 1: Store #",
            "replica 2 commits \"register\" = {1: ",
            "replica 2 -> client 1: reply to Query #",
            "client 1 completes read",
            "all faults have healed",
        ],
    );
    assert!(trace == run());
}

#[test]
fn labels_name_requests_in_traces_and_diagrams() {
    let output = output_of(&[("SEED", "0")], || {
        Simulation::seeds(0..1, |_| {
            let clients = one_client().invariant(|_| Err("the first operation returns"));
            Simulation::new(3, |_, disk| abd::Replica::start(disk, None), clients)
                .label::<Store>(|state| format!("<version {}>", state.version))
        })
    });
    assert_contains(&output.text, &[" (<version 0>) {"]);
    let mut labelled = output.text.lines().filter(|it| it.contains("<version"));
    assert!(labelled.all(|line| line.contains(": Store #")));
    assert_contains(
        &output.diagram,
        &[">&lt;version 0&gt;</text>", ">Query</text>"],
    );
    assert!(!output.diagram.contains("Store</text>"));
}

#[test]
fn labels_do_not_change_a_run() {
    // With `SEED`, runs compute labels.
    let output = output_of(&[("SEED", "0")], || {
        let simulation = || with_start_hook(|_, _| {});
        for seed in 0..4 {
            let labelled = simulation().label::<Store>(|_| "Update".to_owned());
            assert_eq!(labelled.run(seed).unwrap(), simulation().run(seed).unwrap());
        }
    });
    assert!(output.passed);
    assert_contains(&output.text, &["(Update)"]);
}

#[test]
fn a_violation_is_reported_with_its_cause_and_a_diagram() {
    let output = output_of(&[], || {
        Simulation::seeds(0..1000, |_| abd::simulation(Some(Bug::LastWriteWins)))
    });
    assert!(!output.passed);
    assert_contains(
        &output.text,
        &[
            "not linearizable",
            " ms  client ",
            "the observed state",
            "The clock of replica",
        ],
    );
    assert_contains(
        &output.diagram,
        &[
            "<rect class=\"offending",
            "<rect class=\"related",
            "class=\"message",
            "<circle",
        ],
    );
}

#[test]
fn a_panic_in_a_task_is_shrunk_to_one_crash() {
    let output = output_of(&[], || {
        Simulation::seeds(0..100, |_| {
            with_start_hook(|_, disk| {
                let is_fresh = disk.load().is_empty();
                tokio::spawn(async move { assert!(is_fresh, "<recovery> failed") });
            })
        });
    });
    assert_contains(
        &output.text,
        &[
            "panicked: <recovery> failed",
            "It needs 1 of",
            "ms: crash replica",
        ],
    );
    assert_contains(&output.diagram, &["&lt;recovery&gt;", "<rect class=\"down"]);
}

#[test]
fn a_failure_that_does_not_repeat_is_reported_with_its_own_events() {
    static HAS_FAILED: AtomicBool = AtomicBool::new(false);
    let output = output_of(&[], || {
        Simulation::seeds(2..3, |_| {
            with_start_hook(|_, disk| {
                if !disk.load().is_empty() && !HAS_FAILED.swap(true, Ordering::Relaxed) {
                    facts::note("rolls a six");
                    panic!("bad luck");
                }
            })
        });
    });
    assert_contains(
        &output.text,
        &[
            "not deterministic",
            "ms: crash replica",
            ": rolls a six",
            "ms: client 1 invokes Read(())",
            "ms: client 1 completes Read(()) = Read(",
        ],
    );
    assert!(!output.text.contains("Set SEED="));
    assert_contains(&output.diagram, &["<rect class=\"down"]);
    assert_contains(
        &output.trace,
        &["-> replica 1: Query #", "replica 1 commits"],
    );
}

#[test]
fn a_failing_seed_is_printed_before_it_is_repeated() {
    static HAS_FAILED: AtomicBool = AtomicBool::new(false);
    let output = output_of(&[], || {
        Simulation::seeds(7..8, |_| {
            with_start_hook(|_, _| {
                if HAS_FAILED.swap(true, Ordering::Relaxed) {
                    process::exit(1);
                }
                panic!("oops");
            })
        });
    });
    assert_contains(&output.text, &["SEED=7: replica 1 panicked: oops"]);
}

#[test]
fn panics_are_seen_after_the_test_has_replaced_the_hook() {
    let output = output_of(&[], || {
        let panics = |installs_hook| {
            let simulation = with_start_hook(move |_, _| {
                if installs_hook {
                    panic::set_hook(Box::new(|_| {}));
                }
                tokio::spawn(async { panic!("oops") });
            });
            println!("seen: {}", simulation.run(0).is_err());
        };
        panics(false);
        let kept = panic::take_hook();
        panics(false);
        panic::set_hook(kept);
        panic::set_hook(Box::new(|_| println!("the test's hook runs")));
        panics(false);
        panics(true);
    });
    assert_eq!(
        output.text.matches("seen: true").count(),
        4,
        "{}",
        output.text
    );
    assert_contains(&output.text, &["the test's hook runs"]);
}

#[test]
fn hook_from_before_the_first_cluster_does_not_see_its_panics() {
    let output = output_of(&[], || {
        let result = simulate(async {
            panic::set_hook(Box::new(|_| process::exit(1)));
            let start = Cluster::start(1, 0, |_, disk| {
                tokio::spawn(async { panic!("oops") });
                abd::Replica::start(disk, None)
            });
            let _cluster = start.await?;
            tokio::time::sleep(Duration::from_millis(10)).await;
            Ok(())
        });
        assert!(result.is_err());
    });
    assert!(output.passed, "{}", output.text);
}

#[test]
fn a_disk_error_ends_with_a_restart_in_the_report() {
    let output = output_of(&[], || {
        Simulation::seeds(0..100, |_| {
            let simulation = with_start_hook(|_, disk| assert!(disk.load().is_empty(), "\x1b[2J"));
            simulation.without(Fault::Crash).disk_errors()
        });
    });
    assert_contains(
        &output.text,
        &[
            "fail the commits of replica",
            ", then restart it",
            r"\u{1b}[2J",
        ],
    );
    assert!(!output.text.contains('\x1b'));
    assert_contains(&output.diagram, &["class=\"restart"]);
}

#[test]
fn operations_name_their_key() {
    let output = output_of(&[("SEED", "0")], || {
        Simulation::seeds(0..1, |_| paxos::simulation(None))
    });
    assert_contains(
        &output.text,
        &["invokes Command { instance: 0, value: Some(1) } on key 0"],
    );
}

/// Returns a simulation whose history the checker cannot decide.
pub(super) fn undecidable() -> Simulation<impl Client> {
    /// Each order of the lost operations leads to another state, and none explains the outcome 1.
    #[derive(Clone)]
    struct Orders;
    impl Model for Orders {
        type Key = ();
        type State = u64;
        type Operation = u64;
        type Outcome = u64;

        fn key(&self, _: &u64) {}

        fn initial(&self, _: &()) -> u64 {
            0
        }

        fn apply(&self, state: &u64, number: &u64) -> (u64, u64) {
            (state.wrapping_mul(31).wrapping_add(*number), 0)
        }
    }
    struct Losing;
    impl Client for Losing {
        type Operation = u64;
        type Outcome = u64;

        fn next(&mut self, number: u64, _: &mut Rng) -> u64 {
            number
        }

        async fn perform(&mut self, number: &u64) -> Option<u64> {
            (*number > 15).then_some(1)
        }
    }

    let clients = Clients::new(1, |_| Losing)
        .model(Orders)
        .pause(Duration::from_millis(50));
    Simulation::new(1, |_, disk| abd::Replica::start(disk, None), clients)
}

#[test]
fn ordinary_seeds_fail_as_undecided() {
    let run = |seed| undecidable().run(seed);
    let failure = (0..10).find_map(|seed| run(seed).err()).unwrap();
    assert_contains(&failure.to_string(), &["undecided"]);
}

#[test]
fn a_blocked_thread_is_reported_with_its_seed() {
    let output = output_of(&[("HANG_SECONDS", "1")], || {
        Simulation::seeds(7..8, |_| {
            with_start_hook(|_, _| {
                loop {
                    thread::park();
                }
            })
        });
    });
    assert!(!output.passed);
    assert_contains(&output.text, &["SEED=7: the run hangs"]);
}
