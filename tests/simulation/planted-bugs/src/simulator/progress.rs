//! Systems that return no wrong result, but do not make progress.

use std::mem;
use std::time::Duration;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Disk, Fault, Rng, Simulation, seeds};
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Server, System};

use super::assert_contains;
use super::output::output_of;
use crate::abd::{Replica, User};
use crate::proto::Empty;
use crate::proto::abd_gorums::AbdConfiguration;

#[derive(Clone, Copy, PartialEq)]
enum Defect {
    WritesFail,
    WritesHang,
    WritesFailSlowly,
    /// Writes fail, and reads of a client's own choice never return.
    WritesFailAndReadsBlock,
    /// Only replicas that have never restarted let a write start.
    WritesStopAfterARestart,
    NeedsAllReplicas,
}

/// A client of the register that asks all replicas for the time before a write.
struct Asking {
    user: User,
    replicas: AbdConfiguration,
    defect: Option<Defect>,
    has_last: bool,
    is_drawn: bool,
}

impl Client for Asking {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        self.is_drawn = true;
        self.user.next(number, rng)
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        if mem::take(&mut self.is_drawn)
            && self.defect == Some(Defect::WritesFailAndReadsBlock)
            && *operation == Operation::Read(())
        {
            std::future::pending::<()>().await;
        }
        if let Operation::Write(..) = operation {
            let call = self.replicas.time(Empty {});
            let call = call.with_timeout(Duration::from_millis(300));
            if self.defect == Some(Defect::WritesFailSlowly) {
                tokio::time::sleep(Duration::from_secs(9)).await;
                return None;
            }
            match self.defect {
                Some(Defect::WritesHang) => std::future::pending().await,
                Some(Defect::NeedsAllReplicas) => call.threshold(3).await.ok()?,
                _ => call.majority().await.ok()?,
            };
        }
        self.user.perform(operation).await
    }

    fn last(&mut self) -> Vec<Self::Operation> {
        Vec::from_iter(self.has_last.then_some(Operation::Read(())))
    }
}

struct RefusesTime(bool);

impl ServerInterceptor for RefusesTime {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        if self.0 && call.method().is_some_and(|it| it.path().ends_with("Time")) {
            return Err(Status::unavailable("broken"));
        }
        next.run(call).await
    }
}

fn clients(defect: Option<Defect>, has_last: bool) -> Clients<Asking> {
    let client = move |manager| Asking {
        user: User::new(&manager, None),
        replicas: AbdConfiguration::new(manager.configuration()),
        defect,
        has_last,
        is_drawn: false,
    };
    Clients::new(2, client).model(Registers::new(0))
}

fn simulation_of(defect: Option<Defect>, clients: Clients<Asking>) -> Simulation<Asking> {
    let replica = move |_: &System, disk: Disk| {
        let refuses = match defect {
            Some(Defect::WritesStopAfterARestart) => !disk.load().is_empty(),
            _ => matches!(
                defect,
                Some(Defect::WritesFail | Defect::WritesFailAndReadsBlock)
            ),
        };
        Server::new(Replica::start(disk, None)).intercept(RefusesTime(refuses))
    };
    Simulation::new(3, replica, clients)
        .time_scale(Duration::from_millis(100))
        .unrest(Duration::from_secs(1))
}

fn simulation(defect: Defect, has_last: bool) -> Simulation<Asking> {
    simulation_of(Some(defect), clients(Some(defect), has_last))
}

fn first_failure(simulation: impl Fn() -> Simulation<Asking> + Sync) -> String {
    let run = |seed| simulation().run(seed).map(drop);
    run(seeds::one_fails(0..40, run)).unwrap_err().to_string()
}

#[test]
fn a_kind_of_operation_that_never_returns_fails_the_run() {
    for (defect, has_last) in [
        (Defect::WritesFail, false),
        (Defect::WritesFail, true),
        (Defect::WritesHang, true),
        (Defect::WritesFailSlowly, true),
        (Defect::WritesStopAfterARestart, true),
    ] {
        let failure = first_failure(|| simulation(defect, has_last).tolerates(0));
        assert_contains(
            &failure,
            &["after all faults healed, no `Write` had returned"],
        );
    }
}

#[test]
fn blocking_operations_do_not_hide_a_stalled_kind() {
    for seed in 0..4 {
        let simulation = simulation(Defect::WritesFailAndReadsBlock, true);
        let failure = simulation.tolerates(0).run(seed).unwrap_err();
        assert_contains(&failure.to_string(), &["no `Write`"]);
    }
}

/// A client with a check in its destructor. The flag is set while its latest operations are its
/// last ones.
struct Checking(User, bool, fn(bool) -> bool);

impl Client for Checking {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        self.1 = false;
        self.0.next(number, rng)
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        self.0.perform(operation).await
    }

    fn last(&mut self) -> Vec<Self::Operation> {
        self.1 = true;
        vec![Operation::Read(())]
    }
}

impl Drop for Checking {
    fn drop(&mut self) {
        assert!((self.2)(self.1), "final check");
    }
}

/// Runs a client whose destructor asserts `check`, given whether it has ended with its last
/// operations.
fn run_checking(check: fn(bool) -> bool) {
    Simulation::seeds(0..1, |_| {
        let clients = Clients::new(3, move |manager| {
            Checking(User::new(&manager, None), false, check)
        });
        Simulation::new(1, |_, disk| Replica::start(disk, None), clients)
    });
}

#[test]
#[should_panic(expected = "a client panicked: final check")]
fn a_panic_in_the_destructor_of_a_client_is_not_a_warning() {
    run_checking(|_| false);
}

/// A client whose operations never end, and panic when they are cancelled.
struct Uncancellable;

impl Client for Uncancellable {
    type Operation = ();
    type Outcome = ();

    fn next(&mut self, _: u64, _: &mut Rng) {}

    async fn perform(&mut self, (): &()) -> Option<()> {
        struct Guard;
        impl Drop for Guard {
            fn drop(&mut self) {
                // Unlike `panic!`, this bypasses the hook.
                std::panic::resume_unwind(Box::new("cancelled"));
            }
        }
        let _guard = Guard;
        std::future::pending().await
    }
}

#[test]
fn several_cancelled_operations_may_panic() {
    let clients = Clients::new(3, |_| Uncancellable);
    let simulation = Simulation::new(1, |_, disk| Replica::start(disk, None), clients);
    let failure = simulation.run(0).unwrap_err();
    assert_contains(&failure.to_string(), &["a client panicked: cancelled"]);
}

#[test]
#[should_panic(expected = "the real failure")]
fn a_destructor_does_not_hide_the_failure_of_an_invariant() {
    Simulation::seeds(0..1, |_| {
        let checking = |manager| Checking(User::new(&manager, None), false, |_| false);
        let clients = Clients::new(3, checking).invariant(|_| Err("the real failure"));
        Simulation::new(1, |_, disk| Replica::start(disk, None), clients)
    });
}

#[test]
fn a_client_need_not_expect_operations_after_its_last_ones() {
    let output = output_of(&[], || run_checking(|has_ended| has_ended));
    assert!(output.passed, "{}", output.text);
    assert_contains(
        &output.text,
        &["failed in further operations", "final check"],
    );
}

#[test]
fn a_system_that_needs_all_replicas_tolerates_no_failure() {
    let simulation = || simulation(Defect::NeedsAllReplicas, true);
    for fault in [Fault::Crash, Fault::Partition] {
        let failure = first_failure(|| simulation().without(fault).tolerates(1));
        assert_contains(&failure, &["but the loss of replica ", "no `Write`"]);
    }
    Simulation::seeds(0..4, |_| simulation().tolerates(0));
}

#[test]
fn a_majority_protocol_tolerates_only_a_minority() {
    let simulation = |failures| simulation_of(None, clients(None, true)).tolerates(failures);
    Simulation::seeds(0..4, |_| simulation(1));
    assert_contains(
        &first_failure(|| simulation(2)),
        &["still not served client 1, client 2"],
    );
    assert_contains(
        &first_failure(|| simulation(3)),
        &["cannot tolerate 3 failures"],
    );
}

#[test]
fn named_kinds_must_return_unless_they_are_exempt() {
    let simulation = |write: Option<&'static str>| {
        let defect = Some(Defect::WritesFail);
        let clients = clients(defect, true).kinds(move |operation| match operation {
            Operation::Write(..) => write,
            _ => Some("get"),
        });
        simulation_of(defect, clients)
    };
    assert_contains(&first_failure(|| simulation(Some("put"))), &["no `put`"]);
    Simulation::seeds(0..4, |_| simulation(None).tolerates(1));
}

#[test]
fn a_test_that_states_nothing_passes_with_a_warning() {
    let output = output_of(&[], || {
        Simulation::seeds(0..1, |_| simulation(Defect::WritesFail, false));
        Simulation::seeds(0..10, |_| simulation(Defect::WritesStopAfterARestart, true));
        let defect = Some(Defect::WritesFail);
        Simulation::seeds(0..2, |_| {
            simulation_of(defect, clients(defect, true).without_recovery())
        });
    });
    assert!(
        output.passed && !output.text.contains("hold"),
        "{}",
        output.text
    );
    for part in [
        "warning: simulator",
        "no `Write`",
        "ran, but some operations failed",
        "with replicas down was not checked",
    ] {
        assert_eq!(
            output.text.matches(part).count(),
            3,
            "{part:?} in {}",
            output.text
        );
    }
}

#[test]
fn a_report_omits_an_outage_that_the_failure_does_not_need() {
    let output = output_of(&[], || {
        Simulation::seeds(0..1, |_| simulation(Defect::WritesFail, true).tolerates(1));
    });
    assert_contains(&output.text, &["no `Write`", "It needs none"]);
    assert_contains(&output.diagram, &["gets no outcome for write"]);
}
