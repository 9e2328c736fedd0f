use std::cell::{Cell, RefCell};
use std::panic::catch_unwind;
use std::rc::Rc;
use std::time::Duration;

use gorums_faults::{Fault, Simulation};
use tokio::time::{Instant, sleep};

use super::register::{User, call_within, raise, simulation};
use super::report;

const UNREST: Duration = Duration::from_secs(2);

/// The time since the start of an operator, and whether its call has then succeeded.
type Call = (Duration, bool);

/// Adds an operator that calls forever, and returns its calls.
fn run_with_operator(simulation: Simulation<User>, seed: u64) -> Vec<Call> {
    let calls = Rc::new(RefCell::new(Vec::new()));
    let shared = Rc::clone(&calls);
    let simulation = simulation.unrest(UNREST).operator(move |manager| {
        let calls = Rc::clone(&shared);
        async move {
            let start = Instant::now();
            loop {
                let result = raise(&manager, 0).await;
                calls.borrow_mut().push((start.elapsed(), result.is_ok()));
                sleep(Duration::from_millis(fastrand::u64(1..10))).await;
            }
        }
    });

    simulation.run(seed).unwrap();
    Rc::into_inner(calls).expect("the task is dropped").take()
}

#[test]
fn operator_error_fails_the_run_and_is_shrunk() {
    let failing = || {
        let finished = simulation().operator(|_| async { Ok(()) });
        finished.operator(|_| async {
            sleep(Duration::from_secs(1)).await;
            Err("no spare disk".into())
        })
    };

    let failure = failing().run(0).unwrap_err();
    assert_eq!(failure.to_string(), "operator 2 failed: no spare disk");

    let report = report(0, failing);
    assert!(report.contains("It needs none of the seed's"), "{report}");
}

#[test]
fn panic_in_a_task_of_an_operator_fails_the_run() {
    let simulation = simulation().operator(|_| {
        tokio::spawn(async { panic!("no spare disk") });
        async { Ok(()) }
    });

    let text = simulation.run(0).unwrap_err().to_string();
    assert!(
        text.starts_with("operator 1 panicked: no spare disk"),
        "{text}"
    );
}

#[test]
fn operator_outlasts_the_faults_and_repeats_with_the_seed() {
    let calls = run_with_operator(simulation().tolerates(1), 1);
    assert!(calls.iter().any(|&(time, is_ok)| time > UNREST && is_ok));
    assert_eq!(calls, run_with_operator(simulation().tolerates(1), 1));
}

#[test]
fn partitions_cut_off_an_operator() {
    use Fault::{Crash, Delay, DiskStall, Pause, Reset};
    let has_failed_call = |seed| {
        let others = [Crash, Delay, DiskStall, Pause, Reset];
        let partitioned = others.into_iter().fold(simulation(), Simulation::without);
        let calls = run_with_operator(partitioned, seed);
        calls.iter().any(|&(_, is_ok)| !is_ok)
    };
    assert!((0..10).any(has_failed_call));
}

#[test]
fn timeout_of_an_operator_does_not_change_the_time_scale() {
    // The length of the fault phase is a multiple of the time scale.
    let run_length = |seed, timeout| {
        let length = Rc::new(Cell::new(0));
        let shared = Rc::clone(&length);
        let simulation = simulation().operator(move |manager| {
            let seconds = Rc::clone(&shared);
            tokio::spawn(async move { call_within(&manager, timeout).await });
            async move {
                loop {
                    sleep(Duration::from_secs(1)).await;
                    seconds.set(seconds.get() + 1);
                }
            }
        });
        simulation.run(seed).unwrap();
        length.get()
    };

    for seed in 0..8 {
        let short: u32 = run_length(seed, Duration::from_millis(200));
        let long = run_length(seed, Duration::from_secs(5));
        assert!(long <= short + 1, "seed {seed}: {long} s, not {short} s");
    }
}

#[test]
fn operator_error_in_further_operations_is_not_a_mere_warning() {
    let fails_late = |seed| {
        let (end, _) = *run_with_operator(simulation(), seed).last().unwrap();

        // Only `seeds` runs this long, and only if a kind of operation has yet to return.
        let late = |_| {
            simulation()
                .unrest(UNREST)
                .operator(move |manager| async move {
                    let start = Instant::now();
                    while start.elapsed() <= end {
                        let _ = raise(&manager, 0).await;
                        sleep(Duration::from_millis(fastrand::u64(1..10))).await;
                    }
                    // The operator of the first run has not completed this call.
                    let _ = raise(&manager, 0).await;
                    Err("no spare disk".into())
                })
        };
        late(seed).run(seed).is_ok()
            && catch_unwind(|| Simulation::seeds(seed..seed + 1, late)).is_err()
    };
    assert!((0..30).any(fails_late));
}

#[test]
fn nothing_disturbs_a_task_before_the_faults() {
    for seed in 0..10 {
        let steps = Rc::new(RefCell::new(Vec::new()));
        let founder_steps = Rc::clone(&steps);
        let operator_steps = Rc::clone(&steps);

        let founded = simulation().unrest(UNREST).before_faults(move |manager| {
            let steps = Rc::clone(&founder_steps);
            async move {
                let start = Instant::now();
                while start.elapsed() < 2 * UNREST {
                    raise(&manager, 0).await?;
                }
                steps.borrow_mut().push("founded");
                Ok(())
            }
        });
        let operated = founded.operator(move |_| {
            operator_steps.borrow_mut().push("operated");
            async { Ok(()) }
        });

        // The fault phase keeps its length, although the task has taken longer.
        let history = operated.run(seed).unwrap();
        assert!(history.entries().len() > 10, "seed {seed}");
        assert_eq!(*steps.borrow(), ["founded", "operated"]);
    }
}

#[test]
fn task_before_the_faults_must_succeed_in_time() {
    let failing = simulation().before_faults(|_| async { Err("no founders".into()) });
    assert_eq!(
        failing.run(0).unwrap_err().to_string(),
        "operator 1 failed: no founders"
    );

    let hanging = simulation().before_faults(|_| std::future::pending());
    let text = hanging.run(0).unwrap_err().to_string();
    assert!(text.contains("did not finish in 100s"), "{text}");
}

#[test]
fn run_waits_for_a_task_after_the_faults_while_the_operators_go_on() {
    let seconds = Rc::new(Cell::new(0));
    let counted = Rc::clone(&seconds);
    let awaited = Rc::clone(&seconds);

    let counting = simulation().unrest(UNREST).tolerates(1).operator(move |_| {
        let seconds = Rc::clone(&counted);
        async move {
            loop {
                sleep(Duration::from_secs(1)).await;
                seconds.set(seconds.get() + 1);
            }
        }
    });
    let waiting = counting.after_faults(move |manager| {
        let seconds = Rc::clone(&awaited);
        async move {
            assert!(seconds.get() >= 1);
            while seconds.get() < 20 {
                sleep(Duration::from_secs(1)).await;
            }
            raise(&manager, 0).await?;
            Ok(())
        }
    });

    waiting.run(0).unwrap();
    assert!(seconds.get() >= 20);
}
