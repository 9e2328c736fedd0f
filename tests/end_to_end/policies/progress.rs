//! Quorum functions that also run at the start of their call, and whenever it loses a node.

use std::future::pending;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use futures::FutureExt;
use futures::future::join_all;
use gorums_runtime::codegen::Caller;
use gorums_runtime::errors::{QuorumCallError, QuorumCallErrorKind};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{
    AggregateCall, CallOptions, Correction, Each, NodeId, Replies, Thrifty, Transport,
};
use tests::closure_replica::service;
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT, ids};
use tests::generated::disk::disk_gorums::methods::Read;
use tests::golden::correctables::correctables_gorums::{
    CorrectablesConfiguration, CorrectablesQuorumSpec,
};
use tests::golden::futures::futures_gorums::{FuturesConfiguration, FuturesQuorumSpec};
use tests::golden::{correctables, futures as started};
use tests::numbered::numbered_gorums::methods::Watch;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedQuorumSpec};
use tests::numbered::{Reply, Request};
use tests::{MS, on_both, sample};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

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
    let call = call.observe_progress().quorum(move |replies| {
        recorded.lock().expect("not poisoned").push(Run {
            elapsed: start.elapsed(),
            replies: replies.len(),
            errors: replies.errors().len(),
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
        let call = call.observe_progress().with_timeout(TIMEOUT);

        let start = Instant::now();
        let skipped = call.quorum(|replies| (replies.skipped() > 0).then_some(()));
        skipped.await.expect("the hedge is skipped");
        assert_eq!(start.elapsed(), PATIENCE);
    })
    .await;
}

/// A spec of three services, whose functions decide after [`PATIENCE`] without any reply.
#[derive(Default)]
struct Patient {
    /// A lock that every function takes.
    lock: Mutex<()>,
}

impl Patient {
    fn wait<T, R: Default>(&self, replies: &mut Replies<T>) -> Option<R> {
        let _guard = self.lock.try_lock().expect("the caller has left its lock");
        replies.done_waiting(PATIENCE).then(R::default)
    }

    fn correct<T, R: Default>(&self, replies: &mut Replies<T>) -> Option<Correction<R>> {
        Some(Correction::last(self.wait(replies)?, 0))
    }
}

impl NumberedQuorumSpec for Patient {
    fn observes_progress(&self) -> bool {
        true
    }

    fn quorum_qf(&self, replies: &mut Replies<Reply>) -> Option<Reply> {
        self.wait(replies)
    }
}

impl FuturesQuorumSpec for Patient {
    fn observes_progress(&self) -> bool {
        true
    }

    fn read_future_qf(&self, replies: &mut Replies<started::Value>) -> Option<started::Value> {
        self.wait(replies)
    }

    fn count_future_qf(
        &self,
        _: &started::Value,
        replies: &mut Replies<started::Value>,
    ) -> Option<started::Count> {
        self.wait(replies)
    }

    fn write_per_node_future_qf(
        &self,
        replies: &mut Replies<started::Value>,
    ) -> Option<started::Value> {
        self.wait(replies)
    }

    fn count_async_qf(
        &self,
        _: &started::Value,
        replies: &mut Replies<started::Value>,
    ) -> Option<started::Count> {
        self.wait(replies)
    }
}

type Values = Replies<correctables::Value>;

impl CorrectablesQuorumSpec for Patient {
    fn observes_progress(&self) -> bool {
        true
    }

    fn read_correctable_qf(&self, replies: &mut Values) -> Option<Correction<correctables::Value>> {
        self.correct(replies)
    }

    fn read_prelim_qf(&self, replies: &mut Values) -> Option<Correction<correctables::Value>> {
        self.correct(replies)
    }

    fn read_stream_qf(
        &self,
        _: &correctables::Value,
        replies: &mut Values,
    ) -> Option<Correction<correctables::Count>> {
        self.correct(replies)
    }

    fn write_per_node_qf(&self, replies: &mut Values) -> Option<Correction<correctables::Value>> {
        self.correct(replies)
    }
}

#[tokio::test(start_paused = true)]
async fn function_stops_waiting_for_silent_nodes_in_every_call_type() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        (0..3).for_each(|index| cluster.set_powered_off(index, true));

        // Replacing the handle's options does not affect the spec.
        let nodes = disk.configuration();
        let numbered = NumberedConfiguration::new(nodes.clone()).with_spec(Patient::default());
        let numbered = numbered.with_options(CallOptions::new());
        let futures = FuturesConfiguration::new(nodes.clone()).with_spec(Patient::default());
        let correctables = CorrectablesConfiguration::new(nodes).with_spec(Patient::default());

        // Added options keep the handle's.
        let disk = disk.with_options(CallOptions::inherit().observe_progress());
        let disk = disk.with_options(CallOptions::inherit().cancel_rest());
        let each = disk.each(async |node| node.read(EMPTY).await);
        let waits = |replies: &mut Replies<_>| replies.done_waiting(PATIENCE).then_some(());

        let start = Instant::now();
        let unary = correctables.read_correctable(Default::default());
        let streaming = correctables.read_stream(Default::default());
        let decided = tokio::try_join!(
            numbered.quorum(Request::default()).into_future(),
            numbered.quorum(Request::default()).with_rest(),
            numbered.quorum(Request::default()).start_with_rest(),
            futures.read_future(Default::default()),
            futures.count_async(Default::default()),
            unary.done(),
            streaming.done(),
            disk.read(EMPTY).quorum(waits).into_future(),
            each.quorum(waits).into_future(),
        );
        decided.expect("each function decides");
        assert_eq!(start.elapsed(), PATIENCE);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn first_run_is_outside_the_caller_even_if_no_node_is_left() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]).configured(|it| it.max_message_size(1024));
        let nodes = cluster.client().await.configuration();
        let futures = FuturesConfiguration::new(nodes).with_spec(Patient::default());
        let unsendable = started::Value {
            text: "x".repeat(2048),
        };

        let start = Instant::now();
        let calls = {
            let _guard = futures.spec().lock.lock().expect("not poisoned");
            let skipped = futures.write_per_node_future(Default::default(), |_, _| None);
            [skipped, futures.read_future(unsendable)]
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
            let seen = call
                .observe_progress()
                .quorum(|replies| Some(replies.len()));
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

        let call = disk.read(EMPTY).observe_progress().quorum(|_| Some(()));
        let mut call = pin!(call.into_future());
        assert!(futures::poll!(&mut call).is_pending());
        manager.close();

        let error = call.await.expect_err("the manager is closed");
        assert_eq!(error.kind(), QuorumCallErrorKind::Closed);
    })
    .await;
}

struct Panics;

impl NumberedQuorumSpec for Panics {
    fn observes_progress(&self) -> bool {
        panic!("as asked")
    }

    fn quorum_qf(&self, replies: &mut Replies<Reply>) -> Option<Reply> {
        replies.take_first()
    }
}

#[tokio::test(start_paused = true)]
async fn panic_in_observes_progress_fails_the_call_before_it_is_sent() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let nodes = cluster.client().await.configuration();
    let numbered = NumberedConfiguration::new(nodes).with_spec(Panics);

    let call = numbered.quorum(Request::default()).start();
    let error = call.await.expect_err("the spec panics");
    assert_eq!(error.panic_message(), Some("as asked"));
    assert!(!error.may_be_handled());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn function_sees_an_empty_call_and_its_majority_on_several_threads() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [0; 3]);
        let (_manager, disk) = cluster.connect().await;

        let calls = (0..200).map(|number| {
            let call = disk.read(EMPTY).observe_progress();
            let call = call.quorum(move |replies| {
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

/// The senders of a call's result or the text of its error, its duration, and the number of
/// requests that each replica has received.
type Outcome = (Result<Vec<u32>, String>, Duration, [usize; 4]);

/// Runs the built-in ending that `seed` draws, on nodes that reply, fail, hang or are skipped.
async fn run_ending(seed: u64, transport: Transport, options: CallOptions) -> Outcome {
    let mut rng = Rng::with_seed(seed);
    let cluster = Cluster::start(transport, [2; 4]);
    let nodes = cluster.client().await.configuration();
    let majority = nodes.majority();

    // Distinct delays fix the order of the responses.
    let mut delays = [10, 21, 33, 46];
    rng.shuffle(&mut delays);
    let skipped_share = rng.f32();
    let mut skipped = Vec::new();
    for (index, node) in ids::<4>().into_iter().enumerate() {
        let mut replica = cluster.replica(index);
        replica.release_for = delays[index] * MS;
        match rng.u32(..6) {
            0 => replica.delay = FOREVER,
            1 => replica.failures = vec![Code::Aborted],
            _ => {}
        }
        if rng.f32() < skipped_share.powi(2) {
            skipped.push(node);
        }
    }

    // A thrifty `all` depends on the option; see `thrifty_all_succeeds_after_its_last_skip`.
    let ending = rng.u32(..7);
    let mut options = options.with_timeout(TIMEOUT);
    if rng.bool() && ending != 0 {
        options = options.with_thrifty(&Thrifty::in_order(&majority, ids::<4>()));
    }
    let caller = Caller::new(nodes, ()).with_options(options);
    let call = read_skipping(&caller, skipped);

    let grace = rng.bool().then_some(15 * MS);
    macro_rules! with_grace {
        ($call:expr) => {
            match grace {
                Some(length) => $call.grace(move |_| length).await,
                None => $call.await,
            }
            .map(|replies| senders(&replies))
        };
    }

    let start = Instant::now();
    let result = match ending {
        0 => with_grace!(call.all()),
        1 => with_grace!(call.majority()),
        2 => with_grace!(call.threshold(rng.usize(..6))),
        3 => with_grace!(call.quorum_of(&majority)),
        4 => with_grace!(call.matching(&majority, |job| *job)),
        5 => call.first().await.map(|_| Vec::new()),
        _ => call.correctable(2).done().await.map(|_| Vec::new()),
    };
    let duration = start.elapsed();

    sleep(TIMEOUT).await;
    let result = result.map_err(|error| error.to_string());
    (result, duration, cluster.take_request_counts())
}

#[tokio::test(start_paused = true)]
async fn built_in_ending_has_the_same_outcome_with_the_option() {
    on_both(async |transport| {
        let mut errors = String::new();
        for seed in sample(0..200, 8) {
            let plain = run_ending(seed, transport, CallOptions::new()).await;
            let observing = run_ending(seed, transport, CallOptions::new().observe_progress());
            assert_eq!(observing.await, plain, "seed {seed}");
            errors.extend(plain.0.err());
        }

        assert!(errors.contains("skipped 4 nodes"));
        assert!(errors.contains("deadline exceeded"));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn built_in_ending_that_is_out_of_reach_fails_in_the_first_poll() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let disk = cluster.client().await;
    let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);

    let call = disk.read(EMPTY).with_thrifty(&thrifty).observe_progress();
    let result = call.threshold(4).into_future().now_or_never();
    assert!(matches!(result, Some(Err(_))), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn all_fails_if_every_node_is_skipped() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let caller = Caller::new(cluster.client().await.configuration(), ());

    let call = read_skipping(&caller, IDS.to_vec()).observe_progress();
    let error = call.all().await.expect_err("no reply");
    assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
}

#[tokio::test(start_paused = true)]
async fn thrifty_all_succeeds_after_its_last_skip() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let caller = Caller::new(cluster.client().await.configuration(), ());
    let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);

    let call = read_skipping(&caller, vec![IDS[2]]).with_thrifty(&thrifty);
    let replies = call.observe_progress().all().await;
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
