//! A user's own methods on quorum specs, and impls that are usually generated.

use gorums_runtime::calls::{Decide, Outstanding, Tally};
use gorums_runtime::codegen::{Caller, Correct, CorrectableCall};
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::tonic::Code;
use gorums_runtime::{Correction, QuorumCall, Replies};
use tokio::time::Instant;

use crate::TRANSPORTS;
use crate::regenerated_lease::Term;
use crate::regenerated_lease::lease_gorums::LeaseQuorumSpec;
use crate::replica::Act::{Fail, Hang, Reply, Skip};
use crate::replica::{connect, per_node};
use crate::survey::survey_gorums::SurveyQuorumSpec;
use crate::survey::survey_gorums::methods::Collect;
use crate::survey::{Answer, Question};

/// A quorum spec of two services. Its functions panic if they run without a reply.
struct Latest<T>(T);

impl<T: Send + Sync + 'static> SurveyQuorumSpec for Latest<T> {
    type Number = u32;

    fn read_qf(&self, replies: &mut Replies<Answer>) -> Option<Answer> {
        Some(replies.take_latest().unwrap())
    }

    fn read_future_qf(&self, replies: &mut Replies<Answer>) -> Option<u32> {
        self.read_qf(replies).map(|answer| answer.number)
    }

    fn improve_qf(&self, replies: &mut Replies<Answer>) -> Option<Correction<Answer>> {
        self.read_qf(replies).map(|answer| Correction::last(answer, 1))
    }

    fn follow_qf(&self, replies: &mut Replies<Answer>) -> Option<Correction<u32>> {
        self.read_future_qf(replies).map(|number| Correction::last(number, 1))
    }
}

impl<T: Send + Sync + 'static> LeaseQuorumSpec for Latest<T> {
    type Acquired = Term;
    type Terms = Term;

    fn acquire_qf(&self, _: &Term, replies: &mut Replies<Term>) -> Option<Term> {
        Some(replies.take_latest().unwrap())
    }

    fn watch_qf(&self, replies: &mut Replies<Term>) -> Option<Correction<Term>> {
        Some(Correction::last(replies.take_latest().unwrap(), 1))
    }
}

impl Latest<bool> {
    fn observes_progress(&self) -> bool {
        self.0
    }
}

#[tokio::test(start_paused = true)]
async fn users_methods_resolve_to_the_users_code_and_do_not_affect_calls() {
    let acts = [Skip, Fail(Code::Aborted), Reply(3)];
    for transport in TRANSPORTS {
        let nodes = connect(transport, &acts).await.with_spec(Latest(true));
        assert!(nodes.spec().observes_progress());

        assert_eq!(nodes.read(Question {}, per_node(&acts)).await.unwrap().number, 3);
        assert_eq!(*nodes.follow(Question {}, per_node(&acts)).done().await.unwrap().0, 3);
    }
}

/// A quorum spec without a generated trait, which adds up this many answers. Its functions panic if
/// they run without a reply.
struct Sum(usize);

fn sum(replies: &Replies<Answer>) -> u32 {
    replies.messages().map(|answer| answer.number).reduce(|sum, number| sum + number).unwrap()
}

impl Decide<Sum> for Collect {
    type Output = u32;

    fn decide(tally: Tally<'_, Self, Sum>) -> Option<u32> {
        (tally.replies.len() == tally.spec.0).then_some(sum(tally.replies))
    }

    fn reachable(spec: &Sum, replies: &Replies<Answer>, rest: &Outstanding<'_>) -> bool {
        replies.len() + rest.nodes() >= spec.0
    }
}

impl Correct<Sum> for Collect {
    type Output = u32;

    fn correct(tally: Tally<'_, Self, Sum>) -> Option<Correction<u32>> {
        let correction = if tally.replies.len() < tally.spec.0 { Correction::preliminary } else { Correction::last };
        Some(correction(sum(tally.replies), tally.replies.len() as i32))
    }
}

#[tokio::test(start_paused = true)]
async fn hand_written_impls_decide_calls() {
    for transport in TRANSPORTS {
        let caller = async |answers| {
            let nodes = connect(transport, &[Fail(Code::Aborted), Reply(2), Reply(3), Hang]).await;
            Caller::new(nodes.configuration(), Sum(answers))
        };

        assert_eq!(QuorumCall::<Collect, Sum>::new(&caller(2).await, Question {}).await.unwrap(), 5);

        let correctable = CorrectableCall::<Collect, Sum>::new(&caller(2).await, Question {}).start();
        assert_eq!(correctable.done().await.unwrap(), (5.into(), 2));

        let needs_all = caller(4).await;
        let start = Instant::now();
        let error = QuorumCall::<Collect, Sum>::new(&needs_all, Question {}).await.unwrap_err();
        assert_eq!((error.kind(), start.elapsed().as_secs()), (QuorumCallErrorKind::Incomplete, 1));
    }
}
