//! Quorum functions whose results are associated types of the quorum spec.

use std::cell::Cell;

use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::{Context, Correctable, Correction, NodeId, Replies, ReplySink, testing};
use tests::golden::associated_types::paxos_gorums::{
    PaxosCalls, PaxosConfiguration, PaxosQuorumSpec, PaxosReplica, PaxosReplicaServer,
};
use tests::golden::associated_types::{Ballot, Promise};
use tonic::Status;

use super::rustc::compile;

#[derive(Debug, PartialEq)]
struct Outbid(u64);

/// A result that is neither `Sync`, `Clone` nor `Debug`.
struct Count(Cell<usize>);

/// Sorted ballot numbers, which are neither `Clone` nor `Debug`.
struct Ballots(Vec<u64>);

/// A quorum spec that waits for all nodes, so that the order of the replies does not matter.
struct Everyone;

fn ballots(replies: &Replies<Promise>) -> Ballots {
    let mut numbers: Vec<u64> = replies.messages().map(|reply| reply.promised).collect();
    numbers.sort_unstable();
    Ballots(numbers)
}

fn is_complete(replies: &Replies<Promise>) -> bool {
    replies.len() == replies.asked()
}

impl PaxosQuorumSpec for Everyone {
    type Prepared = Result<u64, Outbid>;
    type Count = Count;
    type Ballots = Ballots;

    fn prepare_qf(
        &self,
        ballot: &Ballot,
        replies: &mut Replies<Promise>,
    ) -> Option<Self::Prepared> {
        let highest = self.highest_qf(replies)?;
        if highest.number > ballot.number {
            return Some(Err(Outbid(highest.number)));
        }
        Some(Ok(ballot.number))
    }

    fn prepare_future_qf(
        &self,
        ballot: &Ballot,
        replies: &mut Replies<Promise>,
    ) -> Option<Self::Prepared> {
        self.prepare_qf(ballot, replies)
    }

    fn highest_qf(&self, replies: &mut Replies<Promise>) -> Option<Ballot> {
        let number = replies.messages().map(|reply| reply.promised).max()?;
        is_complete(replies).then_some(Ballot { number })
    }

    fn count_qf(&self, _: &Ballot, replies: &mut Replies<Promise>) -> Option<Count> {
        is_complete(replies).then(|| Count(Cell::new(replies.len())))
    }

    fn count_async_qf(&self, ballot: &Ballot, replies: &mut Replies<Promise>) -> Option<Count> {
        self.count_qf(ballot, replies)
    }

    fn collect_qf(&self, _: &Ballot, replies: &mut Replies<Promise>) -> Option<Ballots> {
        is_complete(replies).then(|| ballots(replies))
    }

    fn learn_qf(&self, replies: &mut Replies<Promise>) -> Option<Correction<Ballots>> {
        let level = i32::try_from(replies.len()).expect("few replies");
        if is_complete(replies) {
            return Some(Correction::last(ballots(replies), level));
        }
        Some(Correction::preliminary(ballots(replies), level))
    }

    fn watch_qf(&self, replies: &mut Replies<Promise>) -> Option<Correction<Ballots>> {
        self.learn_qf(replies)
    }
}

/// A replica that answers each request with the same promise.
struct Acceptor(Promise);

impl Acceptor {
    async fn stream(&self, replies: &ReplySink<Promise>) -> Result<(), Status> {
        replies.send(self.0).await.expect("the caller waits");
        Ok(())
    }
}

impl PaxosReplica for Acceptor {
    async fn prepare(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Ok(self.0)
    }

    async fn prepare_future(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Ok(self.0)
    }

    async fn highest(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Ok(self.0)
    }

    async fn count(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Ok(self.0)
    }

    async fn count_async(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Ok(self.0)
    }

    async fn collect(
        &self,
        _: &Context,
        _: Ballot,
        replies: &ReplySink<Promise>,
    ) -> Result<(), Status> {
        self.stream(replies).await
    }

    async fn learn(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Ok(self.0)
    }

    async fn watch(
        &self,
        _: &Context,
        _: Ballot,
        replies: &ReplySink<Promise>,
    ) -> Result<(), Status> {
        self.stream(replies).await
    }
}

/// Starts three acceptors, which have promised the ballots 3, 7 and 5.
async fn acceptors() -> (testing::Replicas, PaxosConfiguration<Everyone>) {
    let replicas = testing::replicas(3, |id| {
        let promised = [3, 7, 5][id.get() as usize - 1];
        PaxosReplicaServer::new(Acceptor(Promise { promised }))
    });
    let replicas = replicas.await.expect("three replicas");

    let paxos = PaxosConfiguration::new(replicas.configuration()).with_spec(Everyone);
    (replicas, paxos)
}

fn ballot(number: u64) -> Ballot {
    Ballot { number }
}

fn skip_second(ballot: &Ballot, node: NodeId) -> Option<Ballot> {
    (node.get() != 2).then_some(*ballot)
}

#[tokio::test(start_paused = true)]
async fn quorum_calls_return_the_types_of_the_spec() {
    let (_replicas, paxos) = acceptors().await;

    let refused = paxos.prepare(ballot(6)).await.expect("all reply");
    assert_eq!(refused, Err(Outbid(7)));

    let granted = paxos.prepare_future(ballot(8)).await.expect("all reply");
    assert_eq!(granted, Ok(8));

    let highest = paxos.highest(ballot(0)).await.expect("all reply");
    assert_eq!(highest, ballot(7));

    let collected = paxos.collect(ballot(0)).await.expect("all reply");
    assert_eq!(collected.0, [3, 5, 7]);
}

#[tokio::test(start_paused = true)]
async fn result_of_a_quorum_call_only_needs_to_be_send() {
    let (_replicas, paxos) = acceptors().await;

    let spawned = tokio::spawn(paxos.count(ballot(0), skip_second).into_future());
    let count = spawned.await.expect("no panic").expect("two reply");
    assert_eq!(count.0.get(), 2);

    let count = paxos.count_async(ballot(0)).await.expect("all reply");
    assert_eq!(count.0.get(), 3);
}

#[tokio::test(start_paused = true)]
async fn correctables_publish_the_type_of_the_spec() {
    let (_replicas, paxos) = acceptors().await;

    let (learned, _) = paxos.learn(ballot(0)).done().await.expect("all reply");
    assert_eq!(learned.0, [3, 5, 7]);

    let watch = paxos.watch(ballot(0), skip_second);
    let (watched, _) = watch.done().await.expect("two reply");
    assert_eq!(watched.0, [3, 5]);
}

#[test]
fn quorum_spec_can_be_a_trait_object() {
    let spec: &dyn PaxosQuorumSpec<Prepared = _, Count = _, Ballots = _> = &Everyone;

    let mut replies = testing::replies(1, [Promise { promised: 7 }]);
    let prepared = spec.prepare_qf(&ballot(6), &mut replies);
    assert_eq!(prepared, Some(Err(Outbid(7))));
}

/// Raises the ballot until the acceptors promise it.
async fn lead(paxos: &impl PaxosCalls<Prepared = Result<u64, Outbid>>) -> u64 {
    let mut number = 1;
    loop {
        match paxos.prepare(ballot(number)).await.expect("a quorum") {
            Ok(promised) => return promised,
            Err(Outbid(higher)) => number = higher + 1,
        }
    }
}

/// A mock of acceptors that have promised ballot 20.
struct Mock;

impl PaxosCalls for Mock {
    type Prepared = Result<u64, Outbid>;
    type Count = ();
    type Ballots = &'static str;

    async fn prepare(&self, ballot: Ballot) -> Result<Self::Prepared, QuorumCallError> {
        if ballot.number < 20 {
            return Ok(Err(Outbid(20)));
        }
        Ok(Ok(ballot.number))
    }

    fn learn(&self, _: Ballot) -> Correctable<&'static str> {
        let (levels, correctable) = testing::correctable();
        levels.give(Correction::last("mock", 1));
        correctable
    }
}

#[tokio::test(start_paused = true)]
async fn generic_code_gets_typed_results_from_replicas_and_from_a_mock() {
    let (_replicas, paxos) = acceptors().await;

    assert_eq!(lead(&paxos).await, 8);
    assert_eq!(lead(&Mock).await, 21);
}

#[tokio::test(start_paused = true)]
async fn mock_chooses_the_type_of_a_correctable() {
    let (learned, _) = Mock.learn(ballot(0)).done().await.expect("a last value");
    assert_eq!(*learned, "mock");
}

#[test]
fn typed_call_without_a_spec_suggests_with_spec() {
    let directory = tempfile::tempdir().expect("a temporary directory");

    for method in ["prepare", "prepare_future", "learn"] {
        let caller = format!(
            "use tests::golden::associated_types::{{Ballot, paxos_gorums::PaxosConfiguration}};
             pub fn call(paxos: PaxosConfiguration) {{ let _ = paxos.{method}(Ballot::default()); }}"
        );
        let output = compile(directory.path(), &["--emit=metadata"], &caller);

        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(printed.contains("add one with `with_spec`"), "{printed}");
    }
}
