//! The runs of a user's quorum function. Replica `n` responds after `n` seconds.

mod replica;

use std::sync::{Arc, Mutex};

use gorums_runtime::errors::{QuorumCallError, QuorumCallErrorKind};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::tonic::Code;
use gorums_runtime::{Correction, NodeId, Replies, Transport};
use tokio::time::Instant;

use self::replica::Act::{self, Hang, Reply};
use self::replica::{TIMEOUT_SECONDS, connect};
use tests::SECOND;
use tests::generated::roster::Entry;
use tests::generated::roster::roster_gorums::{RosterConfiguration, RosterQuorumSpec};

const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];
const FAIL: Act = Act::Fail(Code::Aborted);
const REQUEST: Entry = Entry { number: 0 };

type Function = fn(&mut Replies<Entry>) -> Option<Entry>;

/// The second of a run, and the numbers of the replies that the function received.
type Run = (u64, Vec<u32>);

/// A quorum spec that records the runs of its function.
#[derive(Clone)]
struct Spec {
    function: Function,
    start: Instant,
    runs: Arc<Mutex<Vec<Run>>>,
}

impl RosterQuorumSpec for Spec {
    fn read_qf(&self, replies: &mut Replies<Entry>) -> Option<Entry> {
        self.runs
            .lock()
            .unwrap()
            .push((self.start.elapsed().as_secs(), numbers(replies)));
        (self.function)(replies)
    }

    fn read_future_qf(&self, replies: &mut Replies<Entry>) -> Option<Entry> {
        self.read_qf(replies)
    }

    fn improve_qf(&self, replies: &mut Replies<Entry>) -> Option<Correction<Entry>> {
        self.read_qf(replies)
            .map(|entry| Correction::last(entry, 1))
    }
}

/// The kinds of call that run a user's function.
#[derive(Clone, Copy, Debug)]
enum Kind {
    Qc,
    QcFuture,
    Correctable,
    Closure,
    AsyncClosure,
    Each,
}

async fn call(
    kind: Kind,
    nodes: RosterConfiguration,
    spec: Spec,
) -> Result<Entry, QuorumCallError> {
    let nodes = nodes.with_spec(spec.clone());
    let closure = move |replies: &mut Replies<Entry>| spec.read_qf(replies);
    match kind {
        Kind::Qc => nodes.read(REQUEST).await,
        Kind::QcFuture => nodes.read_future(REQUEST).await,
        Kind::Correctable => nodes.improve(REQUEST).done().await.map(|(entry, _)| *entry),
        Kind::Closure => nodes.collect(REQUEST).quorum(closure).await,
        Kind::AsyncClosure => nodes.collect_async(REQUEST).quorum(closure).await,
        Kind::Each => {
            nodes
                .each(async |node| node.get(REQUEST).await)
                .quorum(closure)
                .await
        }
    }
}

/// The course of a call.
#[derive(Debug, PartialEq)]
struct Outcome {
    runs: Vec<Run>,
    seconds: u64,
    /// The result's number, or the error's kind and its number of failed nodes.
    result: Result<u32, (QuorumCallErrorKind, usize)>,
}

/// Checks that `function` has the `expected` outcome in each kind of call, on both transports.
async fn check(acts: &[Act], function: Function, expected: Outcome) {
    for transport in TRANSPORTS {
        for kind in [
            Kind::Qc,
            Kind::QcFuture,
            Kind::Correctable,
            Kind::Closure,
            Kind::AsyncClosure,
            Kind::Each,
        ] {
            let nodes = connect(transport, acts).await;
            let spec = Spec {
                function,
                start: Instant::now(),
                runs: Arc::default(),
            };
            let result = call(kind, nodes, spec.clone()).await;

            let outcome = Outcome {
                runs: spec.runs.lock().unwrap().clone(),
                seconds: spec.start.elapsed().as_secs(),
                result: result
                    .map(|entry| entry.number)
                    .map_err(|error| (error.kind(), error.errors().len())),
            };
            assert_eq!(outcome, expected, "{kind:?} over {transport:?}");
        }
    }
}

fn numbers(replies: &Replies<Entry>) -> Vec<u32> {
    replies.messages().map(|entry| entry.number).collect()
}

fn assumes_a_reply(replies: &mut Replies<Entry>) -> Option<Entry> {
    Some(*replies.last_arrived().unwrap().1)
}

#[tokio::test(start_paused = true)]
async fn function_does_not_run_before_the_first_reply() {
    check(
        &[FAIL, FAIL, Reply],
        assumes_a_reply,
        Outcome {
            runs: vec![(3, vec![3])],
            seconds: 3,
            result: Ok(3),
        },
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn function_does_not_run_in_a_call_without_replies() {
    let result = Err((QuorumCallErrorKind::Incomplete, 2));
    check(
        &[FAIL, FAIL],
        assumes_a_reply,
        Outcome {
            runs: vec![],
            seconds: 2,
            result,
        },
    )
    .await;

    let result = Err((QuorumCallErrorKind::DeadlineExceeded, 2));
    check(
        &[FAIL, Hang],
        assumes_a_reply,
        Outcome {
            runs: vec![],
            seconds: TIMEOUT_SECONDS.into(),
            result,
        },
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn function_that_ignores_failures_runs_once_per_reply() {
    // The call continues although the quorum is out of reach from the second replica on.
    let needs_all: Function = |replies| {
        replies
            .form(&Quorums::all((1..=4).map(NodeId::new)))
            .then_some(REQUEST)
    };
    let runs = vec![(1, vec![1]), (3, vec![1, 3])];

    let result = Err((QuorumCallErrorKind::Incomplete, 2));
    check(
        &[Reply, FAIL, Reply, FAIL],
        needs_all,
        Outcome {
            runs: runs.clone(),
            seconds: 4,
            result,
        },
    )
    .await;

    let result = Err((QuorumCallErrorKind::DeadlineExceeded, 2));
    check(
        &[Reply, FAIL, Reply, Hang],
        needs_all,
        Outcome {
            runs,
            seconds: TIMEOUT_SECONDS.into(),
            result,
        },
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn function_that_takes_its_collection_sees_each_reply_once() {
    let takes: Function = |replies| {
        let taken = replies.take_collection();
        taken
            .into_iter()
            .map(|(_, entry)| entry)
            .find(|entry| entry.number == 4)
    };

    let runs = vec![(1, vec![1]), (3, vec![3]), (4, vec![4])];
    check(
        &[Reply, FAIL, Reply, Reply, Hang],
        takes,
        Outcome {
            runs,
            seconds: 4,
            result: Ok(4),
        },
    )
    .await;

    let result = Err((QuorumCallErrorKind::Incomplete, 2));
    check(
        &[FAIL, Reply, FAIL],
        takes,
        Outcome {
            runs: vec![(2, vec![2])],
            seconds: 3,
            result,
        },
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn later_replies_join_the_retained_ones() {
    let two_odd_numbers: Function = |replies| {
        replies.retain(|_, entry| entry.number % 2 == 1);
        if replies.len() < 2 {
            None
        } else {
            replies.take_max_by_key(|entry| entry.number)
        }
    };

    let runs = vec![
        (1, vec![1]),
        (2, vec![1, 2]),
        (4, vec![1, 4]),
        (5, vec![1, 5]),
    ];
    check(
        &[Reply, Reply, FAIL, Reply, Reply],
        two_odd_numbers,
        Outcome {
            runs,
            seconds: 5,
            result: Ok(5),
        },
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn one_retained_reply_of_three_is_no_majority() {
    let majority_of_twos: Function = |replies| {
        replies.retain(|_, entry| entry.number == 2);
        replies.is_majority().then_some(REQUEST)
    };

    let runs = vec![(1, vec![1]), (2, vec![2]), (3, vec![2, 3])];
    check(
        &[Reply; 3],
        majority_of_twos,
        Outcome {
            runs,
            seconds: 3,
            result: Err((QuorumCallErrorKind::Incomplete, 0)),
        },
    )
    .await;
}

fn take_majority(replies: &mut Replies<Entry>) -> Option<Replies<Entry>> {
    replies.is_majority().then(|| replies.take_collection())
}

/// Returns the result of a call to three replicas, and its duration in seconds.
async fn timed<T>(
    transport: Transport,
    call: impl AsyncFnOnce(RosterConfiguration) -> Result<T, QuorumCallError>,
) -> (T, u64) {
    let nodes = connect(transport, &[Reply; 3]).await;
    let start = Instant::now();
    (call(nodes).await.unwrap(), start.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn grace_does_not_delay_a_function_or_the_first_reply() {
    let length = |_| 10 * SECOND;
    for transport in TRANSPORTS {
        for (replies, seconds) in [
            timed(transport, async |nodes| {
                nodes
                    .collect(REQUEST)
                    .quorum(take_majority)
                    .grace(length)
                    .await
            })
            .await,
            timed(transport, async |nodes| {
                nodes
                    .collect_async(REQUEST)
                    .grace(length)
                    .quorum(take_majority)
                    .await
            })
            .await,
            timed(transport, async |nodes| {
                nodes
                    .each(async |node| node.get(REQUEST).await)
                    .quorum(take_majority)
                    .grace(length)
                    .await
            })
            .await,
        ] {
            assert_eq!(
                (numbers(&replies), replies.asked(), seconds),
                (vec![1, 2], 3, 2),
                "{transport:?}"
            );
        }

        let any_output = timed(transport, async |nodes| {
            nodes
                .collect_async(REQUEST)
                .grace(length)
                .quorum(assumes_a_reply)
                .await
        })
        .await;
        let first = timed(transport, async |nodes| {
            nodes.collect_async(REQUEST).grace(length).first().await
        })
        .await;
        assert_eq!(
            [any_output, first],
            [(Entry { number: 1 }, 1); 2],
            "{transport:?}"
        );

        // The same period does delay a built-in ending.
        let (replies, seconds) = timed(transport, async |nodes| {
            nodes.collect_async(REQUEST).grace(length).majority().await
        })
        .await;
        assert_eq!(
            (numbers(&replies), seconds),
            (vec![1, 2, 3], 3),
            "{transport:?}"
        );
    }
}
