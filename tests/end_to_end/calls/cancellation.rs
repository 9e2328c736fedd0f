//! Cancellation of undecided calls and of stragglers.

use std::time::Duration;

use futures::future::join_all;
use futures::poll;
use tests::network::Network;
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterConfiguration;
use tests::replica::{Behaviour, Cluster, Gate, arrived, cancelled, handled};
use tests::spec::{Count, state};
use tests::{on_both, settle, soon};

#[tokio::test(start_paused = true)]
async fn dropping_an_undecided_call_cancels_it_at_every_server() {
    on_both(async |transport| {
        let mut cluster =
            Cluster::start(transport, vec![Behaviour::AnswerAfter(Gate::closed()); 3]);
        let register = cluster.register(3, Count(2)).await;
        let mut call = register.read(ReadRequest {}).into_future();
        assert!(poll!(&mut call).is_pending());
        cluster.wait_for(&[1, 2, 3], arrived).await;
        drop(call);
        cluster.wait_for(&[1, 2, 3], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dropping_a_node_call_cancels_it_at_the_server() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(transport, [Behaviour::AnswerAfter(Gate::closed())]);
        let register = cluster.register(1, ()).await;
        let node = register.node(Network::id(1)).expect("a node");
        let mut call = node.read_no_qc(ReadRequest {}).into_future();
        assert!(poll!(&mut call).is_pending());
        cluster.wait_for(&[1], arrived).await;
        drop(call);
        cluster.wait_for(&[1], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn cancel_rest_cancels_stragglers() {
    on_both(async |transport| {
        let gate = Gate::closed();
        let mut cluster = Cluster::start(
            transport,
            [
                Behaviour::AnswerAfter(gate.clone()),
                Behaviour::AnswerAfter(gate.clone()),
                Behaviour::AnswerAfter(Gate::closed()),
            ],
        );
        let register = cluster.register(3, Count(2)).await;
        let mut call = register.read(ReadRequest {}).cancel_rest().into_future();
        soon("the request at replica 3", async {
            while !cluster
                .past_events()
                .iter()
                .any(|event| arrived(event) == Some(3))
            {
                assert!(poll!(&mut call).is_pending(), "nobody answers yet");
                tokio::task::yield_now().await;
            }
        })
        .await;
        gate.open();
        call.await.expect("a quorum");
        cluster.wait_for(&[3], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn deadline_applies_to_stragglers() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(
            transport,
            [
                Behaviour::Answer,
                Behaviour::Answer,
                Behaviour::AnswerAfter(Gate::closed()),
            ],
        );
        let register = cluster.register(3, Count(2)).await;
        let call = register
            .read(ReadRequest {})
            .with_timeout(Duration::from_secs(1));
        call.await.expect("a quorum");
        cluster.wait_for(&[3], arrived).await;
        assert_eq!(cluster.past_events().iter().find_map(cancelled), None);
        cluster.wait_for(&[3], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn straggler_limit_cancels_the_oldest() {
    on_both(async |transport| {
        let gate = Gate::closed();
        let mut cluster = Cluster::start(
            transport,
            [
                Behaviour::Answer,
                Behaviour::Answer,
                Behaviour::AnswerAfter(gate.clone()),
            ],
        );
        let manager = cluster.network.manager(3).straggler_limit(4);
        let manager = manager.connect().await.expect("up");
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(2));
        for timestamp in 1..=7 {
            let write = register.write(state("value", timestamp));
            write.await.expect("a quorum");
            settle().await;
        }
        let cancellations = cluster.past_events();
        let cancellations = cancellations.iter().filter_map(cancelled);
        assert_eq!(cancellations.collect::<Vec<_>>(), [3, 3, 3]);
        gate.open();
        for _ in 0..4 {
            cluster.wait_for(&[3], handled).await;
        }
        let node = register.node(Network::id(3)).expect("a node");
        let last = node.read_no_qc(ReadRequest {}).await.expect("a reply");
        assert_eq!(last, state("value", 7));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn straggler_limit_holds_for_concurrent_calls() {
    on_both(async |transport| {
        let gate = Gate::closed();
        let mut cluster = Cluster::start(
            transport,
            [
                Behaviour::Answer,
                Behaviour::Answer,
                Behaviour::AnswerAfter(gate.clone()),
            ],
        );
        let manager = cluster.network.manager(3).straggler_limit(4);
        let manager = manager.connect().await.expect("up");
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(2));
        let calls =
            (1..=20).map(|timestamp| register.write(state("value", timestamp)).into_future());
        for outcome in join_all(calls).await {
            outcome.expect("a quorum");
        }
        settle().await;
        cluster.past_events();
        gate.open();
        settle().await;
        let at_3 = cluster.past_events();
        let at_3 = at_3
            .iter()
            .filter_map(handled)
            .filter(|number| *number == 3);
        assert_eq!(at_3.count(), 4);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn straggler_limit_of_zero_cancels_immediately() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(
            transport,
            [Behaviour::Answer, Behaviour::AnswerAfter(Gate::closed())],
        );
        let manager = cluster.network.manager(2).straggler_limit(0);
        let manager = manager.connect().await.expect("up");
        let both = RegisterConfiguration::new(manager.configuration()).with_spec(Count(1));
        let mut call = both.read(ReadRequest {}).into_future();
        soon("the request at replica 2", async {
            while !cluster
                .past_events()
                .iter()
                .any(|event| arrived(event) == Some(2))
            {
                assert!(poll!(&mut call).is_pending());
                tokio::task::yield_now().await;
            }
        })
        .await;
        call.await.expect("a quorum");
        cluster.wait_for(&[2], cancelled).await;
    })
    .await;
}
