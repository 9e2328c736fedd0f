//! Quorum functions that also run at the start of their call, and whenever it loses a node.

use std::future::pending;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use gorums_runtime::codegen::Caller;
use gorums_runtime::errors::{QuorumCallError, QuorumCallErrorKind};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{
    AggregateCall, AsyncCall, Correction, NodeId, Progress, Replies, Thrifty, Transport,
};
use tests::closure_replica::service;
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT};
use tests::generated::disk::disk_gorums::methods::Read;
use tests::golden::progress::Value;
use tests::golden::progress::waits_gorums::{WaitsConfiguration, WaitsQuorumSpec};
use tests::numbered::Request;
use tests::numbered::numbered_gorums::methods::Watch;
use tests::{MS, on_both, sample};
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::endings::senders;

const PATIENCE: Duration = Duration::from_millis(100);

/// A node's fate in a call with streamed replies. Unless it is skipped, it first replies once.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fate {
    Skipped,
    Ends,
    Fails,
    Hangs,
}

/// The inputs and the time of one run of a quorum function.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Run {
    elapsed: Duration,
    replies: usize,
    errors: usize,
    skipped: usize,
}

/// Returns the runs of a function that never decides. Node `n` meets its fate after `10 * n` ms.
async fn runs_of_call(transport: Transport, fates: [Fate; 3]) -> Vec<Run> {
    let replicas = (1..).zip(fates).map(|(node, fate)| {
        let replica = service(move |_, _| async move {
            sleep(node * 10 * MS).await;
            match fate {
                Fate::Ends => Ok(()),
                Fate::Fails => Err(Status::aborted("injected")),
                Fate::Skipped | Fate::Hangs => pending().await,
            }
        });
        (replica, Link::new())
    });
    let servers = Servers::start(replicas);
    let manager = servers.client().transport(transport).connect().await;
    let caller = Caller::new(manager.expect("all are up").configuration(), ());

    let call = AggregateCall::<Watch>::per_node(&caller, Request::default(), move |request, id| {
        (fates[id.get() as usize - 1] != Fate::Skipped).then_some(*request)
    });

    let start = Instant::now();
    let runs = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&runs);
    let call = call.quorum_with_progress(move |replies, progress| {
        recorded.lock().expect("not poisoned").push(Run {
            elapsed: start.elapsed(),
            replies: replies.len(),
            errors: progress.errors().len(),
            skipped: replies.skipped(),
        });
        None::<()>
    });
    call.with_timeout(TIMEOUT).await.expect_err("no decision");

    runs.lock().expect("not poisoned").clone()
}

/// Returns one run for the start, and one for each reply, failure and end of a stream.
fn expected_runs(fates: [Fate; 3]) -> Vec<Run> {
    let mut run = Run {
        skipped: fates.iter().filter(|fate| **fate == Fate::Skipped).count(),
        ..Run::default()
    };
    let mut runs = vec![run];

    for _ in run.skipped..fates.len() {
        run.replies += 1;
        runs.push(run);
    }

    for (node, fate) in (1..).zip(fates) {
        if matches!(fate, Fate::Ends | Fate::Fails) {
            run.elapsed = node * 10 * MS;
            run.errors += usize::from(fate == Fate::Fails);
            runs.push(run);
        }
    }
    runs
}

#[tokio::test(start_paused = true)]
async fn function_runs_once_at_the_start_and_once_for_each_event() {
    const FATES: [Fate; 4] = [Fate::Skipped, Fate::Ends, Fate::Fails, Fate::Hangs];

    on_both(async |transport| {
        for case in sample(0..64, 5) {
            let fates = [case % 4, case / 4 % 4, case / 16].map(|index| FATES[index]);
            let runs = runs_of_call(transport, fates).await;
            assert_eq!(runs, expected_runs(fates), "{fates:?}");
        }
    })
    .await;
}

/// Returns a read that skips the nodes `skipped`.
fn read_skipping(caller: &Caller<()>, skipped: Vec<NodeId>) -> AggregateCall<Read> {
    AggregateCall::per_node(caller, EMPTY, move |job, node| {
        (!skipped.contains(&node)).then_some(*job)
    })
}

#[tokio::test(start_paused = true)]
async fn later_skip_of_a_thrifty_call_runs_the_function() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let caller = Caller::new(cluster.client().await.configuration(), ());
        cluster.replica(0).delay = FOREVER;
        cluster.replica(1).delay = FOREVER;

        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_after(PATIENCE);
        let call = read_skipping(&caller, vec![IDS[2]]).with_thrifty(&thrifty);
        let call = call.with_timeout(TIMEOUT);

        let start = Instant::now();
        let skipped = call.quorum_with_progress(|replies, _| (replies.skipped() > 0).then_some(()));
        skipped.await.expect("the hedge is skipped");
        assert_eq!(start.elapsed(), PATIENCE);
    })
    .await;
}

/// A spec whose functions decide after [`PATIENCE`] without any reply, if they take the progress.
#[derive(Default)]
struct Patient {
    /// A lock that those functions take.
    lock: Mutex<()>,
}

impl Patient {
    fn wait(&self, progress: &mut Progress) -> Option<Value> {
        let _guard = self.lock.try_lock().expect("the caller has left its lock");
        progress.done_waiting(PATIENCE).then(Value::default)
    }
}

type Values = Replies<Value>;

impl WaitsQuorumSpec for Patient {
    fn awaited_qf(&self, _: &mut Values, progress: &mut Progress) -> Option<Value> {
        self.wait(progress)
    }

    fn started_qf(&self, _: &mut Values, progress: &mut Progress) -> Option<Value> {
        self.wait(progress)
    }

    fn with_request_qf(&self, _: &Value, _: &mut Values, progress: &mut Progress) -> Option<Value> {
        self.wait(progress)
    }

    fn improved_qf(&self, _: &mut Values, progress: &mut Progress) -> Option<Correction<Value>> {
        Some(Correction::last(self.wait(progress)?, 0))
    }

    fn by_parameter_qf(
        &self,
        replies: &mut Values,
        progress: &mut Progress,
    ) -> Option<Correction<Value>> {
        self.improved_qf(replies, progress)
    }

    /// Would return an empty value if it ran without a reply.
    fn without_progress_qf(&self, replies: &mut Values) -> Option<Value> {
        Some(replies.take_first().unwrap_or_default())
    }
}

#[tokio::test(start_paused = true)]
async fn function_stops_waiting_for_silent_nodes_in_every_call_type() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        (0..3).for_each(|index| cluster.set_powered_off(index, true));

        let spec = WaitsConfiguration::new(disk.configuration()).with_spec(Patient::default());
        let each = disk.each(async |node| node.read(EMPTY).await);
        let waits = |_: &mut Replies<_>, progress: &mut Progress| {
            progress.done_waiting(PATIENCE).then_some(())
        };

        let start = Instant::now();
        let asynchronous = AsyncCall::<Read>::new(&Caller::new(disk.configuration(), ()), EMPTY);
        let streaming = spec.improved(Value::default());
        let by_parameter = spec.by_parameter(Value::default());
        let closure = disk
            .read(EMPTY)
            .correctable_with_progress(move |replies, progress| {
                Some(Correction::last(waits(replies, progress)?, 0))
            });
        let decided = tokio::try_join!(
            spec.awaited(Value::default()).into_future(),
            spec.awaited(Value::default()).with_rest(),
            spec.awaited(Value::default()).start_with_rest(),
            spec.started(Value::default(), |value, _| Some(value.clone())),
            spec.with_request(Value::default()),
            streaming.done(),
            by_parameter.done(),
            closure.done(),
            disk.read(EMPTY).quorum_with_progress(waits).into_future(),
            asynchronous.quorum_with_progress(waits),
            each.quorum_with_progress(waits).into_future(),
        );
        decided.expect("each function decides");
        assert_eq!(start.elapsed(), PATIENCE);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn other_function_of_the_same_spec_never_runs_without_a_reply() {
    on_both(async |transport| {
        // These replicas lack the service, so every node fails.
        let cluster = Cluster::start(transport, [2; 3]);
        let nodes = cluster.client().await.configuration();
        let spec = WaitsConfiguration::new(nodes).with_spec(Patient::default());

        let error = spec.without_progress(Value::default()).await;
        assert_eq!(error.expect_err("no reply").errors().len(), 3);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn first_run_is_outside_the_caller_even_if_no_node_is_left() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]).configured(|it| it.max_message_size(1024));
        let nodes = cluster.client().await.configuration();
        let spec = WaitsConfiguration::new(nodes).with_spec(Patient::default());
        let unsendable = Value {
            text: "x".repeat(2048),
        };

        let start = Instant::now();
        let calls = {
            let _guard = spec.spec().lock.lock().expect("not poisoned");
            let skipped = spec.started(Value::default(), |_, _| None);
            [skipped, spec.with_request(unsendable)]
        };

        for result in join_all(calls).await {
            result.expect("the function decides");
        }
        assert_eq!(start.elapsed(), Duration::ZERO);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn decision_in_the_first_run_still_reaches_the_nodes() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);

        let calls = [
            (disk.read(EMPTY), [1, 1, 1]),
            (disk.read(EMPTY).with_thrifty(&thrifty), [1, 1, 0]),
        ];
        for (call, requests) in calls {
            let seen = call.quorum_with_progress(|replies, _| Some(replies.len()));
            assert_eq!(seen.await.expect("a decision"), 0);

            sleep(TIMEOUT).await;
            assert_eq!(cluster.take_request_counts(), requests);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_of_a_closed_manager_has_no_first_run() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;

        let call = disk.read(EMPTY).quorum_with_progress(|_, _| Some(()));
        let mut call = pin!(call.into_future());
        assert!(futures::poll!(&mut call).is_pending());
        manager.close();

        let error = call.await.expect_err("the manager is closed");
        assert_eq!(error.kind(), QuorumCallErrorKind::Closed);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn function_sees_an_empty_call_and_its_majority_on_several_threads() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [0; 3]);
        let (_manager, disk) = cluster.connect().await;

        let calls = (0..200).map(|number| {
            let call = disk.read(EMPTY);
            let call = call.quorum_with_progress(move |replies, _| {
                let is_decided = number % 2 == 0 || replies.is_majority();
                is_decided.then_some(replies.len())
            });
            call.start()
        });

        for (number, seen) in join_all(calls).await.into_iter().enumerate() {
            let seen = seen.expect("a decision");
            let expected = if number % 2 == 0 { 0..=1 } else { 2..=2 };
            assert!(expected.contains(&seen), "call {number} saw {seen}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn built_in_ending_that_is_out_of_reach_fails_in_the_first_poll() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let disk = cluster.client().await;
    let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);

    let call = disk.read(EMPTY).with_thrifty(&thrifty);
    let result = call.threshold(4).into_future().now_or_never();
    assert!(matches!(result, Some(Err(_))), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn all_fails_if_every_node_is_skipped() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let caller = Caller::new(cluster.client().await.configuration(), ());

    let call = read_skipping(&caller, IDS.to_vec());
    let error = call.all().await.expect_err("no reply");
    assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
}

#[tokio::test(start_paused = true)]
async fn thrifty_all_succeeds_after_its_last_skip() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let caller = Caller::new(cluster.client().await.configuration(), ());
    let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);

    let call = read_skipping(&caller, vec![IDS[2]]).with_thrifty(&thrifty);
    let replies = call.all().await;
    assert_eq!(senders(&replies.expect("two replies")), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn incomplete_call_reports_its_skipped_nodes() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6]);
    let caller = Caller::new(cluster.client().await.configuration(), ());
    let skipping = |nodes: usize| read_skipping(&caller, IDS[..nodes].to_vec());
    let text = |error: QuorumCallError| error.to_string();

    assert_eq!(
        skipping(2).majority().await.map_err(text).unwrap_err(),
        "disk.Disk/Read: incomplete call (replies: 0, errors: 0): \
         the per-node function skipped 2 nodes"
    );

    let never = |_: &mut Replies<_>| None::<()>;
    assert_eq!(
        skipping(1).quorum(never).await.map_err(text).unwrap_err(),
        "disk.Disk/Read: incomplete call (replies: 2, errors: 0): \
         the per-node function skipped 1 node; nodes 2, 3 replied, which did not decide the call"
    );

    let error = skipping(0).quorum(never).await.map_err(text).unwrap_err();
    assert!(!error.contains("skipped"), "{error}");
}
