//! Quorum functions that wait for a better quorum, with `done_waiting`.

use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use futures::future::join_all;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Each, Replies, Thrifty, Transport};
use tests::closure_replica::{first_node, service};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, TIMEOUT};
use tests::numbered::Request;
use tests::{MS, on_both, sample, soon};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tonic::Code;

/// The ways in which a function may treat its collection.
#[derive(Clone, Copy, Debug)]
enum Habit {
    Keeps,
    ReplacesFirst,
    ReplacesAfterwards,
    AsksTheTakenOne,
}

fn rebuild<T>(replies: &mut Replies<T>) {
    *replies = replies.take_all().into_iter().collect();
}

/// Returns a function that needs two replies, and waits up to `limit` for five. Its result is the
/// number of replies.
fn patient<T>(limit: Duration, habit: Habit) -> impl Fn(&mut Replies<T>) -> Option<usize> {
    move |replies| {
        let count = replies.len();
        if count < 2 {
            return None;
        }

        let settles = match habit {
            Habit::Keeps => replies.done_waiting(limit),
            Habit::ReplacesFirst => {
                rebuild(replies);
                replies.done_waiting(limit)
            }
            Habit::ReplacesAfterwards => {
                let settles = replies.done_waiting(limit);
                rebuild(replies);
                settles
            }
            Habit::AsksTheTakenOne => {
                let mut taken = std::mem::take(replies);
                let settles = taken.done_waiting(limit);
                replies.extend(taken);
                settles
            }
        };
        (count == 5 || settles).then_some(count)
    }
}

/// Checks a patient call that `seed` draws against the times of its responses.
async fn check_patient_call(seed: u64, transport: Transport) {
    let mut rng = Rng::with_seed(seed);
    let cluster = Cluster::start(transport, [2; 5]);
    let disk = cluster.client().await;

    let mut replies_at = Vec::new();
    let mut last_response_at = Duration::ZERO;
    for index in 0..5 {
        let is_hung = rng.u32(..6) == 0;
        let delay = if is_hung {
            FOREVER
        } else {
            (rng.u32(1..8) * 10 + index) * MS
        };
        let response_at = delay + 2 * MS;
        last_response_at = last_response_at.max(response_at);

        let mut replica = cluster.replica(index as usize);
        replica.release_for = delay;
        if rng.u32(..5) == 0 {
            replica.failures = vec![Code::Aborted];
        } else if !is_hung {
            replies_at.push(response_at);
        }
    }
    replies_at.sort_unstable();

    let limits = [Duration::ZERO, 38 * MS, 68 * MS, TIMEOUT, Duration::MAX];
    let limit = rng.choice(limits).expect("a limit");
    let habits = [
        Habit::Keeps,
        Habit::ReplacesFirst,
        Habit::ReplacesAfterwards,
        Habit::AsksTheTakenOne,
    ];
    let habit = rng.choice(habits).expect("a habit");

    let start = Instant::now();
    let call = disk.read(EMPTY).quorum(patient(limit, habit));
    let each = disk.each(async |node| node.read(EMPTY).await);
    let result = match rng.u32(..4) {
        0 => call.await,
        1 => call.start().await,
        2 => call.with_rest().await.map(|(count, _)| count),
        _ => each.quorum(patient(limit, habit)).await,
    };

    let latest_end = last_response_at.min(TIMEOUT);
    let expected = match replies_at.get(1) {
        Some(&quorum_at) => {
            let end = limit.max(quorum_at).min(latest_end);
            (Some(replies_at.partition_point(|at| *at <= end)), end)
        }
        None => (None, latest_end),
    };
    assert_eq!((result.ok(), start.elapsed()), expected, "seed {seed}");
}

#[tokio::test(start_paused = true)]
async fn slow_quorum_decides_at_the_limit_or_when_the_call_cannot_wait() {
    on_both(async |transport| {
        for seed in sample(0..150, 8) {
            check_patient_call(seed, transport).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn function_runs_at_each_limit_and_gives_up_at_the_deadline() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 2]);
        let disk = cluster.client().await;
        cluster.replica(1).delay = FOREVER;

        let start = Instant::now();
        let runs = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&runs);
        let call = disk.read(EMPTY).quorum(move |replies| {
            let mut log = log.lock().expect("not poisoned");
            if log.is_empty() {
                for limit in [30, 10, 20, 10] {
                    assert!(!replies.done_waiting(limit * MS));
                }
            }
            log.push(start.elapsed().as_millis());

            if replies.done_waiting(FOREVER) {
                return replies.give_up::<Replies<_>>();
            }
            None
        });

        let error = call.grace(|_| FOREVER).await.expect_err("it gives up");
        assert_eq!(*runs.lock().expect("not poisoned"), [2, 10, 20, 30, 500]);
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert!(error.to_string().contains("the quorum function gave up"));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn panic_in_a_run_without_a_response_fails_the_call() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 2]);
    let disk = cluster.client().await;
    cluster.replica(1).delay = FOREVER;

    for limit in [10 * MS, FOREVER] {
        let call = disk.read(EMPTY).quorum(move |replies| {
            assert!(!replies.done_waiting(limit), "asked to panic");
            None::<()>
        });
        let error = call.await.expect_err("it panics");
        assert_eq!(error.panic_message(), Some("asked to panic"));
    }

    // The thread no longer belongs to a call.
    assert!(!Replies::<()>::default().done_waiting(10 * MS));
}

#[tokio::test(start_paused = true)]
async fn waiting_thrifty_call_contacts_its_other_nodes() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::uniform(&disk.configuration().majority());

        let call = disk.read(EMPTY).with_thrifty(&thrifty);
        let count = call.quorum(patient(FOREVER, Habit::Keeps)).await;
        assert_eq!(count.expect("all reply"), 3);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn closed_manager_fails_a_waiting_call() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        cluster.replica(2).delay = FOREVER;

        let call = disk.read(EMPTY).quorum(patient(FOREVER, Habit::Keeps));
        let call = call.start();
        sleep(50 * MS).await;
        manager.close();

        let error = call.await.expect_err("no further run");
        assert_eq!(error.kind(), QuorumCallErrorKind::Closed);
        assert_eq!(error.replies(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn cancelled_parent_fails_a_waiting_call() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        cluster.replica(2).delay = FOREVER;

        let (report, mut results) = mpsc::unbounded_channel();
        let proxy = service(move |_, _| {
            let call = disk.read(EMPTY).quorum(patient(FOREVER, Habit::Keeps));
            let report = report.clone();
            async move {
                report.send(call.await).expect("the test waits");
                pending().await
            }
        });
        let servers = Servers::start([(proxy, Link::new())]);
        let manager = servers.client().transport(transport).connect().await;
        let node = first_node(&manager.expect("it is up").configuration());

        let parent = node.call(Request::default()).start();
        sleep(50 * MS).await;
        drop(parent);

        let result = soon("the nested call", results.recv())
            .await
            .expect("a result");
        let error = result.expect_err("no further run");
        assert_eq!(error.kind(), QuorumCallErrorKind::Cancelled);
        assert_eq!(error.replies(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_that_a_function_starts_has_its_own_state() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 2]);
    let disk = cluster.client().await;
    cluster.replica(1).delay = FOREVER;

    // These steps are ready at once, so the inner function runs inside the outer one.
    let inner = disk.clone();
    let start = Instant::now();
    let outer = disk.read(EMPTY).quorum(move |replies| {
        let steps = inner.each(async |_| Ok::<_, tonic::Status>(()));
        steps.quorum(Replies::give_up::<()>).start().detach();
        replies.done_waiting(20 * MS).then_some(())
    });

    outer.await.expect("only the inner function gives up");
    assert_eq!(start.elapsed(), 20 * MS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn concurrent_calls_on_many_threads_keep_their_own_state() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [0; 3]);
        let (_, disk) = cluster.connect().await;
        cluster.set_powered_off(2, true);

        let calls = (0..200).map(|number| {
            let call = disk.read(EMPTY).quorum(move |replies| {
                if !replies.is_majority() || !replies.done_waiting(number % 20 * MS) {
                    return None;
                }
                if number % 2 == 1 {
                    return replies.give_up();
                }
                Some(number)
            });
            call.start()
        });

        let results = soon("the calls", join_all(calls)).await;
        let decided = Vec::from_iter(results.into_iter().flatten());
        assert_eq!(decided, Vec::from_iter((0..200).step_by(2)));
    })
    .await;
}
