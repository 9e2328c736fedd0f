//! Quorum functions that wait for a better quorum, with `done_waiting`.

use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use futures::future::join_all;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Progress, Replies, Thrifty, Transport};
use tests::closure_replica::{first_node, service};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, TIMEOUT};
use tests::numbered::Request;
use tests::{MS, on_both, sample, soon};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tonic::Code;

/// Returns a function that needs two replies, and waits up to `limit` for five. Its result is the
/// number of replies.
fn patient<T>(limit: Duration) -> impl Fn(&mut Replies<T>, &mut Progress) -> Option<usize> {
    move |replies, progress| {
        let count = replies.len();
        if count < 2 {
            return None;
        }

        let settles = progress.done_waiting(limit);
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

    let start = Instant::now();
    let call = disk.read(EMPTY).quorum_with_progress(patient(limit));
    let each = disk.each(async |node| node.read(EMPTY).await);
    let result = match rng.u32(..4) {
        0 => call.await,
        1 => call.start().await,
        2 => call.with_rest().await.map(|(count, _)| count),
        _ => each.quorum_with_progress(patient(limit)).await,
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
        let call = disk.read(EMPTY).quorum_with_progress(move |_, progress| {
            let mut log = log.lock().expect("not poisoned");
            if log.is_empty() {
                for limit in [30, 10, 20, 10] {
                    assert!(!progress.done_waiting(limit * MS));
                }
            }
            log.push(start.elapsed().as_millis());

            if progress.done_waiting(FOREVER) {
                return progress.give_up::<Replies<_>>();
            }
            None
        });

        let error = call.grace(|_| FOREVER).await.expect_err("it gives up");
        assert_eq!(*runs.lock().expect("not poisoned"), [0, 2, 10, 20, 30, 500]);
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
        let call = disk.read(EMPTY).quorum_with_progress(move |_, progress| {
            assert!(!progress.done_waiting(limit), "asked to panic");
            None::<()>
        });
        let error = call.await.expect_err("it panics");
        assert_eq!(error.panic_message(), Some("asked to panic"));
    }
}

#[tokio::test(start_paused = true)]
async fn waiting_thrifty_call_contacts_its_other_nodes() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::uniform(&disk.configuration().majority());

        let call = disk.read(EMPTY).with_thrifty(&thrifty);
        let count = call.quorum_with_progress(patient(FOREVER)).await;
        assert_eq!(count.expect("all reply"), 3);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn closed_manager_ends_the_wait_of_a_call_that_has_its_quorum() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        cluster.replica(2).delay = FOREVER;

        let call = disk.read(EMPTY).quorum_with_progress(patient(FOREVER));
        let call = call.start();
        sleep(50 * MS).await;
        manager.close();

        assert_eq!(call.await.expect("the last run decides"), 2);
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
            let call = disk.read(EMPTY).quorum_with_progress(patient(FOREVER));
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
    let outer = disk.read(EMPTY).quorum_with_progress(move |_, progress| {
        let steps = inner.each(async |_| Ok::<_, tonic::Status>(()));
        steps
            .quorum_with_progress(|_, inner| inner.give_up::<()>())
            .start()
            .detach();
        progress.done_waiting(20 * MS).then_some(())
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
            let call = disk
                .read(EMPTY)
                .quorum_with_progress(move |replies, progress| {
                    if !replies.is_majority() || !progress.done_waiting(number % 20 * MS) {
                        return None;
                    }
                    if number % 2 == 1 {
                        return progress.give_up();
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

#[tokio::test(start_paused = true)]
async fn graceful_shutdown_lets_a_waiting_call_decide() {
    on_both(async |transport| {
        // The function waits for five replies, so all three do not end its wait.
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let (manager, disk) = cluster.connect().await;

        let call = disk.read(EMPTY).quorum_with_progress(patient(FOREVER));
        let mut call = call.into_future();
        assert!(futures::poll!(&mut call).is_pending());

        let (stopped, decided) = tokio::join!(biased; manager.shutdown(TIMEOUT), call);
        stopped.expect("all reply");
        assert_eq!(decided.expect("the last run decides"), 3);

        // The shutdown's own timeout ends the wait for a hung node.
        let (manager, disk) = cluster.connect().await;
        cluster.replica(2).delay = FOREVER;
        let call = disk
            .read(EMPTY)
            .quorum_with_progress(patient(FOREVER))
            .start();
        manager.shutdown(TIMEOUT).await.expect_err("one hangs");
        assert_eq!(call.await.expect("the last run decides"), 2);
    })
    .await;
}
