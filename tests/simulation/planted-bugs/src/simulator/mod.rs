//! The simulator's own guarantees.

mod facts;
mod output;
mod processes;
mod progress;
mod unchecked;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_faults::{Client, Clients, Cluster, Disk, Simulation, simulate};
use gorums_runtime::interceptors::{
    AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall, ServerInterceptor,
};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Configuration, ManagerBuilder, Server, System};

use crate::abd::{self, Replica, User};
use crate::proto::Empty;
use crate::proto::abd_gorums::AbdConfiguration;
use crate::{lease, paxos};

fn one_client() -> Clients<User> {
    Clients::new(1, |manager| User::new(&manager, None))
}

/// Returns a correct system whose replicas call `on_start` each time they start.
fn with_start_hook(on_start: impl Fn(&System, &Disk) + Send + Sync + 'static) -> Simulation<User> {
    let replica = move |system: &System, disk| {
        on_start(system, &disk);
        Replica::start(disk, None)
    };
    Simulation::new(3, replica, one_client())
}

/// Returns a system whose handlers all call `fail`.
fn with_failing_handlers(fail: fn() -> Status, clients: Clients<User>) -> Simulation<User> {
    struct Failing(fn() -> Status);
    impl ServerInterceptor for Failing {
        fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
            Ok(())
        }

        async fn intercept(&self, _: ServerCall, _: Next<'_>) -> Result<AnyMessage, Status> {
            Err((self.0)())
        }
    }
    Simulation::new(
        3,
        move |_, disk| Server::new(Replica::start(disk, None)).intercept(Failing(fail)),
        clients,
    )
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}

#[test]
fn a_seed_repeats_exactly() {
    fn history(simulation: Simulation<impl Client>, seed: u64) -> String {
        format!("{:?}", simulation.disk_errors().run(seed).unwrap())
    }
    gorums_faults::seeds::all_hold(0..15, |seed| {
        let run = || match seed % 3 {
            0 => history(abd::simulation(None), seed),
            1 => history(paxos::simulation(None), seed),
            _ => history(lease::simulation(None), seed),
        };
        if run() == run() {
            Ok(())
        } else {
            Err("the histories differ".into())
        }
    });
}

#[test]
fn most_operations_return() {
    // Retries at a replica that is down would count one outage many times.
    let histories: Vec<_> = (0..10)
        .map(|seed| {
            paxos::simulation_with_retries(None, false)
                .run(seed)
                .unwrap()
        })
        .collect();
    let entries = histories.iter().flat_map(|history| history.entries());
    let (returned, lost): (Vec<_>, Vec<_>) = entries.partition(|entry| entry.returned.is_some());
    assert!(
        returned.len() > lost.len().max(400),
        "{} returned, {} lost",
        returned.len(),
        lost.len()
    );
}

#[test]
fn a_system_that_serves_nothing_fails() {
    let simulation = with_failing_handlers(|| Status::internal("broken"), one_client());
    let failure = simulation
        .recovery(Duration::from_secs(1))
        .run(0)
        .unwrap_err();
    assert_contains(
        &failure.to_string(),
        &["did not recover: 1s", "client 1", "\n0 of "],
    );
}

#[test]
fn managers_get_the_options_of_the_test() {
    const TIMEOUT: Duration = Duration::from_secs(3);
    /// Records the timeout of each call.
    #[derive(Clone, Default)]
    struct Timeouts(Arc<Mutex<Vec<Option<Duration>>>>);
    impl ClientInterceptor for Timeouts {
        fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
            self.0.lock().unwrap().push(call.remaining());
            Ok(None)
        }
    }
    fn query(nodes: Configuration) {
        tokio::spawn(async {
            drop(
                AbdConfiguration::new(nodes)
                    .query(Empty {})
                    .majority()
                    .await,
            )
        });
    }
    let replica = |system: &System, disk| {
        query(system.configuration());
        Replica::start(disk, None)
    };
    let options = |timeouts: &Timeouts, timeout| {
        let timeouts = timeouts.clone();
        move |manager: ManagerBuilder| manager.default_timeout(timeout).intercept(timeouts.clone())
    };
    let [of_clients, of_replicas, of_cluster] = [(); 3].map(|()| Timeouts::default());
    let clients = Clients::new(1, |manager| {
        query(manager.configuration());
        User::new(&manager, None)
    });
    Simulation::new(3, replica, clients)
        .client_managers(options(&of_clients, TIMEOUT))
        .replica_managers(options(&of_replicas, 2 * TIMEOUT))
        .unrest(Duration::from_millis(100))
        .run(0)
        .unwrap();
    simulate(async {
        let _cluster =
            Cluster::start_with(3, 0, options(&of_cluster, 3 * TIMEOUT), replica).await?;
        tokio::time::sleep(Duration::from_millis(100)).await;
        Ok(())
    })
    .unwrap();
    for (factor, timeouts) in (1..).zip([of_clients, of_replicas, of_cluster]) {
        let longest = timeouts.0.lock().unwrap().iter().copied().max();
        assert_eq!(longest, Some(Some(factor * TIMEOUT)));
    }
}

#[test]
fn degenerate_settings_do_not_panic() {
    for (replicas, clients) in [(0, 1), (1, 0), (1, 1), (2, 1)] {
        for (seed, unrest) in (0..).zip([0, 1, 20, 50]) {
            let clients =
                Clients::new(clients, |manager| User::new(&manager, None)).pause(Duration::ZERO);
            let simulation =
                Simulation::new(replicas, |_, disk| Replica::start(disk, None), clients);
            let result = simulation
                .time_scale(Duration::ZERO)
                .unrest(Duration::from_millis(unrest))
                .run(seed);
            assert_eq!(result.is_ok(), replicas > 0, "{result:?}");
        }
    }
}

#[test]
fn a_run_frees_replicas_that_hold_their_system() {
    struct Holder {
        _held: (System, Arc<()>),
    }
    impl ServerInterceptor for Holder {
        fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
            Ok(())
        }

        async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
            next.run(call).await
        }
    }
    let token = Arc::new(());
    let weak = Arc::downgrade(&token);
    let replica = move |system: &System, disk| {
        let _held = (system.clone(), Arc::clone(&token));
        Server::new(Replica::start(disk, None)).intercept(Holder { _held })
    };
    Simulation::new(3, replica, one_client()).run(1).unwrap();
    assert_eq!(weak.strong_count(), 0);
}
