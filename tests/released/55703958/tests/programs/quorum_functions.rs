//! The runs of quorum functions that see errors, give up or wait. Node `n` acts after `n` seconds.

use std::mem;
use std::sync::{Arc, Mutex};

use gorums_runtime::errors::QuorumCallErrorKind::{self, DeadlineExceeded, Incomplete};
use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::tonic::Code;
use gorums_runtime::{CallOptions, Correction, Each, Replies};
use tokio::time::Instant;

use crate::replica::Act::{self, Hang, Reply, Skip};
use crate::replica::{STREAM_SECONDS, TIMEOUT_SECONDS, connect, per_node};
use crate::survey::survey_gorums::each_::SurveyHandle;
use crate::survey::survey_gorums::{SurveyConfiguration, SurveyQuorumSpec};
use crate::survey::{Answer, Question};
use crate::{SECOND, TRANSPORTS, majority_of};

const FAIL: Act = Act::Fail(Code::Aborted);

type Function = fn(&mut Replies<Answer>) -> Option<u32>;

/// The second of a run, and the number of replies that the function received.
type Run = (u64, usize);

/// A quorum spec that records the runs of its function.
#[derive(Clone)]
struct Spec {
    function: Function,
    start: Instant,
    runs: Arc<Mutex<Vec<Run>>>,
}

impl Spec {
    fn run(&self, replies: &mut Replies<Answer>) -> Option<u32> {
        self.runs.lock().unwrap().push((self.start.elapsed().as_secs(), replies.len()));
        (self.function)(replies)
    }
}

impl SurveyQuorumSpec for Spec {
    type Number = u32;

    fn read_qf(&self, replies: &mut Replies<Answer>) -> Option<Answer> {
        self.run(replies).map(|number| Answer { number })
    }

    fn read_future_qf(&self, replies: &mut Replies<Answer>) -> Option<u32> {
        self.run(replies)
    }

    fn improve_qf(&self, replies: &mut Replies<Answer>) -> Option<Correction<Answer>> {
        self.read_qf(replies).map(|answer| Correction::last(answer, 1))
    }

    fn follow_qf(&self, replies: &mut Replies<Answer>) -> Option<Correction<u32>> {
        self.run(replies).map(|number| Correction::last(number, 1))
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
    CorrectableStream,
    StreamClosure,
}

const UNARY: &[Kind] = &[Kind::Qc, Kind::QcFuture, Kind::Correctable, Kind::Closure, Kind::AsyncClosure, Kind::Each];
const STREAMING: &[Kind] = &[Kind::CorrectableStream, Kind::StreamClosure];
const PER_NODE: &[Kind] = &[Kind::Qc, Kind::Correctable, Kind::Closure, Kind::CorrectableStream];
const ALL: &[Kind] =
    &[Kind::Qc, Kind::QcFuture, Kind::Correctable, Kind::Closure, Kind::AsyncClosure, Kind::Each, Kind::CorrectableStream, Kind::StreamClosure];

async fn call(kind: Kind, nodes: SurveyConfiguration, acts: &[Act], spec: Spec) -> Result<u32, QuorumCallError> {
    let nodes = nodes.with_spec(spec.clone());
    let closure = move |replies: &mut Replies<Answer>| spec.run(replies);
    match kind {
        Kind::Qc => nodes.read(Question {}, per_node(acts)).await.map(|answer| answer.number),
        Kind::QcFuture => nodes.read_future(Question {}).await,
        Kind::Correctable => nodes.improve(Question {}, per_node(acts)).done().await.map(|(answer, _)| answer.number),
        Kind::Closure => nodes.collect(Question {}, per_node(acts)).quorum(closure).await,
        Kind::AsyncClosure => nodes.collect_async(Question {}).quorum(closure).await,
        Kind::Each => nodes.each(async |node: SurveyHandle| node.get(Question {}).await).quorum(closure).await,
        Kind::CorrectableStream => nodes.follow(Question {}, per_node(acts)).done().await.map(|(number, _)| *number),
        Kind::StreamClosure => nodes.scan(Question {}).quorum(closure).await,
    }
}

/// A function, and the calls in which it runs.
struct Calls {
    kinds: &'static [Kind],
    options: CallOptions,
    function: Function,
}

fn plain(kinds: &'static [Kind], function: Function) -> Calls {
    Calls { kinds, options: CallOptions::inherit(), function }
}

fn observing(kinds: &'static [Kind], function: Function) -> Calls {
    Calls { kinds, options: CallOptions::inherit().observe_failures(), function }
}

impl Calls {
    /// Checks the runs, duration and result of each call, on both transports. An error is its kind
    /// and its number of failed nodes.
    async fn check(&self, acts: &[Act], runs: &[Run], seconds: u64, result: Result<u32, (QuorumCallErrorKind, usize)>) {
        for transport in TRANSPORTS {
            for &kind in self.kinds {
                let nodes = connect(transport, acts).await.with_options(self.options.clone());
                let spec = Spec { function: self.function, start: Instant::now(), runs: Arc::default() };
                let ended = call(kind, nodes, acts, spec.clone()).await.map_err(|error| (error.kind(), error.errors().len()));

                let outcome = (spec.runs.lock().unwrap().clone(), spec.start.elapsed().as_secs(), ended);
                assert_eq!(outcome, (runs.to_vec(), seconds, result), "{kind:?} over {transport:?}");
            }
        }
    }
}

fn never_decides(_: &mut Replies<Answer>) -> Option<u32> {
    None
}

/// Waits for two of three nodes to answer 1, and gives up once they cannot.
fn two_ones(replies: &mut Replies<Answer>) -> Option<u32> {
    if !replies.can_form(&majority_of(3), |answer| answer.number == 1) {
        return replies.give_up();
    }
    (replies.messages().filter(|answer| answer.number == 1).count() == 2).then_some(1)
}

/// Returns the number of replies after `SECONDS`.
fn waits<const SECONDS: u32>(replies: &mut Replies<Answer>) -> Option<u32> {
    replies.done_waiting(SECONDS * SECOND).then(|| replies.len() as u32)
}

#[tokio::test(start_paused = true)]
async fn observing_function_runs_after_failures_but_not_at_the_start_or_the_deadline() {
    let calls = observing(ALL, never_decides);
    calls.check(&[FAIL, Reply(1), FAIL, Hang], &[(1, 0), (2, 1), (3, 1)], TIMEOUT_SECONDS, Err((DeadlineExceeded, 3))).await;
    calls.check(&[Hang], &[], TIMEOUT_SECONDS, Err((DeadlineExceeded, 1))).await;
}

#[tokio::test(start_paused = true)]
async fn observing_function_does_not_run_after_a_skipped_node() {
    let calls = observing(PER_NODE, two_ones);
    calls.check(&[Skip, Skip, Skip], &[], 0, Err((Incomplete, 0))).await;
    calls.check(&[Skip, Skip, Hang], &[], TIMEOUT_SECONDS, Err((DeadlineExceeded, 1))).await;

    // The next run notices the skipped node.
    calls.check(&[Skip, FAIL, Hang], &[(2, 0)], 2, Err((Incomplete, 1))).await;
}

#[tokio::test(start_paused = true)]
async fn observing_function_does_not_run_at_the_end_of_a_stream() {
    let calls = observing(STREAMING, two_ones);
    calls.check(&[Reply(0), Reply(0), Hang], &[(1, 1), (2, 2)], TIMEOUT_SECONDS, Err((DeadlineExceeded, 1))).await;
    calls.check(&[Reply(0), Reply(0), Reply(0)], &[(1, 1), (2, 2), (3, 3)], 3 + STREAM_SECONDS, Err((Incomplete, 0))).await;
}

#[tokio::test(start_paused = true)]
async fn errors_are_in_order_and_make_the_function_run_after_later_failures() {
    let two_errors: Function = |replies| {
        let errors: Vec<_> = replies.errors().iter().map(|error| (error.node_id().get(), error.code())).collect();
        (errors == [(1, Code::Aborted), (3, Code::NotFound)]).then_some(0)
    };
    let acts = [FAIL, Reply(1), Act::Fail(Code::NotFound), Hang];
    plain(ALL, two_errors).check(&acts, &[(2, 1), (3, 1)], 3, Ok(0)).await;
}

#[tokio::test(start_paused = true)]
async fn skipped_node_has_no_error() {
    plain(PER_NODE, |replies| Some(replies.errors().len() as u32)).check(&[Skip, FAIL, Reply(1)], &[(3, 1)], 3, Ok(1)).await;
}

#[tokio::test(start_paused = true)]
async fn function_gives_up_once_it_sees_that_no_quorum_can_form() {
    observing(ALL, two_ones).check(&[FAIL, FAIL, Hang], &[(1, 0), (2, 0)], 2, Err((Incomplete, 2))).await;
    plain(ALL, two_ones).check(&[FAIL, FAIL, Hang], &[], TIMEOUT_SECONDS, Err((DeadlineExceeded, 3))).await;
    plain(ALL, two_ones).check(&[Reply(1), FAIL, Reply(1)], &[(1, 1), (2, 1), (3, 2)], 3, Ok(1)).await;
    plain(UNARY, two_ones).check(&[Reply(0), FAIL, Hang], &[(1, 1), (2, 1)], 2, Err((Incomplete, 1))).await;
}

#[tokio::test(start_paused = true)]
async fn stream_without_a_reply_that_counts_is_lost_only_at_its_end() {
    let after_the_ends: Function = |replies| {
        let can_form = replies.can_form(&majority_of(3), |answer| answer.number == 1);
        if can_form { waits::<20>(replies) } else { replies.give_up() }
    };
    plain(STREAMING, after_the_ends).check(&[Reply(0), Reply(0), Hang], &[(1, 1), (2, 2), (20, 2)], 20, Err((Incomplete, 0))).await;
    plain(STREAMING, after_the_ends).check(&[Reply(1), Reply(0), Hang], &[(1, 1), (2, 2), (20, 2)], 20, Ok(2)).await;
}

#[tokio::test(start_paused = true)]
async fn result_of_the_same_run_overrides_giving_up() {
    plain(ALL, |replies| replies.give_up().or(Some(7))).check(&[Reply(1), Hang], &[(1, 1)], 1, Ok(7)).await;
}

#[tokio::test(start_paused = true)]
async fn waiting_function_runs_again_at_its_limit() {
    plain(ALL, waits::<5>).check(&[Reply(1), FAIL, Reply(1), Hang], &[(1, 1), (3, 2), (5, 2)], 5, Ok(2)).await;

    // The limit counts from the start of the call, but only a run starts the timer.
    plain(ALL, waits::<1>).check(&[FAIL, Reply(1), Hang], &[(2, 1)], 2, Ok(1)).await;
}

#[tokio::test(start_paused = true)]
async fn waiting_ends_at_the_deadline_or_when_no_node_is_left() {
    let end = 1 + STREAM_SECONDS;
    plain(ALL, waits::<100>).check(&[Reply(1), Hang], &[(1, 1), (TIMEOUT_SECONDS, 1)], TIMEOUT_SECONDS, Ok(1)).await;
    plain(UNARY, waits::<100>).check(&[Reply(1), FAIL], &[(1, 1), (2, 1)], 2, Ok(1)).await;
    plain(STREAMING, waits::<100>).check(&[Reply(1), FAIL], &[(1, 1), (end, 1)], end, Ok(1)).await;
}

#[tokio::test(start_paused = true)]
async fn replaced_collection_still_reaches_its_call() {
    let replaces: Function = |replies| {
        mem::take(replies);
        if replies.errors().len() == 2 && replies.done_waiting(5 * SECOND) { replies.give_up() } else { None }
    };
    plain(ALL, replaces).check(&[FAIL, Reply(1), FAIL, Hang], &[(2, 1), (3, 0), (5, 0)], 5, Err((Incomplete, 2))).await;
}

#[tokio::test(start_paused = true)]
async fn latest_reply_is_one_that_agrees() {
    let same_parity: Function = |replies| {
        replies.agree(&majority_of(5), |answer| answer.number % 2)?;
        replies.take_latest().map(|answer| answer.number)
    };
    let acts = [Reply(1), Reply(2), Reply(3), Reply(5), Hang];
    plain(ALL, same_parity).check(&acts, &[(1, 1), (2, 2), (3, 3), (4, 4)], 4, Ok(5)).await;
}

#[tokio::test(start_paused = true)]
async fn agreement_is_missed_if_the_latest_reply_differs() {
    let checks_late: Function = |replies| if replies.len() < 3 { None } else { replies.agree(&majority_of(3), |answer| answer.number) };
    let runs = [(1, 1), (2, 2), (3, 3)];
    plain(UNARY, checks_late).check(&[Reply(1), Reply(1), Reply(2)], &runs, 3, Err((Incomplete, 0))).await;
    plain(UNARY, checks_late).check(&[Reply(1), Reply(2), Reply(1)], &runs, 3, Ok(1)).await;
}
