//! Warnings about tests that pass although the simulator could not check them.

use std::panic;
use std::sync::mpsc;
use std::time::{Duration, SystemTime};

use gorums_faults::{Clients, Cluster, Disk, Simulation, seeds, simulate};
use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor};
use gorums_runtime::tonic::Status;
use gorums_runtime::{ManagerBuilder, Server, System, facts, wall_clock};

use super::output::{undecidable, visible_output_of};
use super::{assert_contains, with_start_hook};
use crate::abd::{self, Replica, User};

/// Runs `body`, which must pass, and returns the warnings that `cargo test` shows.
fn warnings_of(body: fn()) -> Vec<String> {
    let output = visible_output_of(body);
    assert!(output.passed, "{}", output.text);

    let lines = output.text.lines();
    let warnings = lines.filter_map(|line| line.split_once("warning: "));
    warnings.map(|(_, text)| text.to_owned()).collect()
}

#[track_caller]
fn assert_one_warning(parts: &[&str], body: fn()) {
    let warnings = warnings_of(body);
    assert_eq!(warnings.len(), 1, "{warnings:#?}");
    assert_contains(&warnings[0], parts);
    assert_contains(&warnings[0], &["simulator-unchecked-"]);
}

/// Runs `work` on a blocking thread, and waits until it returns or panics.
fn run_blocking(work: fn()) {
    let (running, ended) = mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || {
        work();
        drop(running);
    });
    ended.recv().unwrap_err();
}

fn replica(system: &System, disk: Disk) -> Server {
    facts::agree("member", system.id(), ());
    Server::new(Replica::start(disk, None))
}

fn without_clients() -> Simulation<User> {
    let clients = Clients::new(0, |manager| User::new(&manager, None));
    Simulation::new(3, replica, clients.invariant(|_| Err("always false")))
}

#[test]
fn panic_in_spawn_blocking_causes_a_warning() {
    assert_one_warning(&["spawn_blocking", "bad checksum"], || {
        Simulation::seeds(0..2, |_| {
            with_start_hook(|_, _| run_blocking(|| panic!("bad checksum")))
        });
    });
}

#[test]
fn fact_in_spawn_blocking_causes_a_warning() {
    assert_one_warning(&["spawn_blocking", "unchecked.rs:"], || {
        Simulation::seeds(0..2, |_| {
            with_start_hook(|_, _| run_blocking(|| facts::agree("leader", (), 1)))
        });
    });
}

#[test]
fn guarded_fact_in_spawn_blocking_of_a_cluster_causes_a_warning() {
    assert_one_warning(&["spawn_blocking", "unchecked.rs:"], || {
        let start = Cluster::start(3, 0, |system, disk| {
            run_blocking(|| assert!(!facts::are_checked()));
            replica(system, disk)
        });
        simulate(async { Ok(start.await.map(drop)?) }).unwrap();
    });
}

#[test]
fn panic_in_a_task_of_the_test_causes_a_warning() {
    assert_one_warning(&["stale read"], || {
        simulate(async {
            let _cluster = Cluster::start(1, 0, replica).await?;
            tokio::spawn(async {
                tokio::time::sleep(Duration::from_millis(1)).await;
                panic!("stale read")
            });
            tokio::time::sleep(Duration::from_millis(10)).await;
            Ok(())
        })
        .unwrap();
    });
}

#[test]
fn cluster_outside_simulate_causes_a_warning() {
    assert_one_warning(&["outside `simulate`"], || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().build().unwrap();
        runtime.block_on(Cluster::start(3, 0, replica)).unwrap();
    });
}

#[test]
fn facts_of_overlapping_clusters_cause_a_warning() {
    assert_one_warning(&["two clusters"], || {
        simulate(async {
            let _first = Cluster::start(1, 0, replica).await?;
            let _second = Cluster::start(1, 0, replica).await?;
            Ok(())
        })
        .unwrap();
    });
}

#[test]
fn invariant_without_clients_causes_a_warning_in_seeds() {
    assert_one_warning(&["no operation returned"], || {
        Simulation::seeds(0..2, |_| without_clients());
    });
}

#[test]
fn invariant_without_clients_causes_a_warning_in_single_runs() {
    assert_one_warning(&["no operation returned"], || {
        seeds::all_hold(0..2, |seed| without_clients().run(seed).map(drop));
    });
}

#[test]
fn seeds_without_an_operation_under_faults_cause_a_warning() {
    /// Fails each call until the faults have healed.
    struct Late(SystemTime);

    impl ClientInterceptor for Late {
        fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
            if wall_clock() < self.0 {
                return Err(Status::unavailable("not founded"));
            }
            Ok(None)
        }
    }

    assert_one_warning(&["in 3 of 10 seeds", "before_faults"], || {
        const UNREST: Duration = Duration::from_secs(5);
        Simulation::seeds(0..10, |seed| {
            let delay = if seed < 3 { UNREST } else { Duration::ZERO };
            let late = move |manager: ManagerBuilder| manager.intercept(Late(wall_clock() + delay));
            abd::simulation(None).unrest(UNREST).client_managers(late)
        });
    });
}

#[test]
fn empty_range_of_seeds_causes_a_warning() {
    assert_one_warning(&["no seeds"], || {
        Simulation::seeds(0..0, |_| abd::simulation(None));
    });
}

#[test]
fn undecided_extreme_seed_passes_with_a_warning() {
    let warnings = warnings_of(|| {
        let run = |seed| Simulation::seeds(seed..seed + 1, |_| undecidable());
        assert!((0..10).any(|seed| panic::catch_unwind(|| run(seed)).is_ok()));
    });
    assert_contains(&warnings.concat(), &["1 of 1 seeds", "undecided"]);
}

#[test]
fn checked_tests_cause_no_warning() {
    let warnings = warnings_of(|| {
        Simulation::seeds(0..2, |_| abd::simulation(None));
        Simulation::seeds(0..2, |_| {
            with_start_hook(|_, _| run_blocking(|| facts::note("hashed")))
        });
        simulate(async {
            for seed in 0..2 {
                let _cluster = Cluster::start(3, seed, replica).await?;
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Ok(())
        })
        .unwrap();
    });
    assert!(warnings.is_empty(), "{warnings:#?}");
}
