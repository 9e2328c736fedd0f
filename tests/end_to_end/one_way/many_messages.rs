//! The delivery of many one-way calls.

use std::time::Duration;

use gorums_runtime::calls::MulticastCall;
use gorums_runtime::codegen::Caller;
use gorums_runtime::{Multicast, Transport};
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterConfiguration;
use tests::register::register_gorums::methods::Write;
use tests::replica::{Behaviour, Cluster, Gate, arrived, handled};
use tests::spec::{Count, state};
use tests::{on_both, settle};
use tokio::time::timeout;
use tonic::Code;

fn multicast(caller: &Caller<()>, timestamp: i64) -> Multicast {
    MulticastCall::<Write>::new(caller, state("value", timestamp)).start()
}

/// Waits until the replicas have handled `calls` calls in total.
async fn all_handled(cluster: &mut Cluster, mut calls: usize) {
    // The paused clock only advances once all tasks are idle.
    let all = timeout(Duration::from_secs(1), async {
        while calls > 0 {
            calls -= usize::from(handled(&cluster.event().await).is_some());
        }
    });
    all.await.expect("no call is lost");
}

#[tokio::test(start_paused = true)]
async fn awaited_and_detached_multicasts_reach_every_node() {
    on_both(async |transport| {
        for nodes in [1, 3, 9] {
            let mut cluster = Cluster::answering(transport, nodes);
            let manager = cluster.network.manager(nodes).connect().await;
            let caller = Caller::new(manager.expect("all up").configuration(), ());
            for timestamp in 1..=25 {
                multicast(&caller, timestamp).await.expect("sent");
                multicast(&caller, -timestamp).detach();
            }
            all_handled(&mut cluster, 50 * usize::from(nodes)).await;
            settle().await;
            assert_eq!(cluster.past_events().iter().find_map(handled), None);
        }
    })
    .await;
}

/// Plain gRPC only: on a node stream, calls free their capacity as soon as they are sent.
#[tokio::test(start_paused = true)]
async fn handled_calls_free_their_capacity() {
    let mut cluster = Cluster::answering(Transport::Grpc, 3);
    let manager = cluster.network.manager(3).one_way_limit(10).connect().await;
    let caller = Caller::new(manager.expect("all up").configuration(), ());
    for burst in 0..100 {
        for call in 0..10 {
            // These calls would be dropped if earlier ones still held capacity.
            multicast(&caller, 10 * burst + call).detach();
        }
        all_handled(&mut cluster, 30).await;
        settle().await;
    }
}

#[tokio::test(start_paused = true)]
async fn quorum_read_sees_a_multicast_write() {
    on_both(async |transport| {
        let mut cluster = Cluster::answering(transport, 3);
        let register = cluster.register(3, Count(2)).await;
        let caller = Caller::new(register.configuration().clone(), ());
        let all = RegisterConfiguration::new(register.configuration().clone()).with_spec(Count(3));
        all.write(state("written", 1)).await.expect("all");
        cluster.past_events();
        multicast(&caller, 2).await.expect("sent");
        cluster.wait_for(&[1, 2, 3], handled).await;
        let read = register.read(ReadRequest {}).await.expect("a quorum");
        assert_eq!(read, state("value", 2));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn possibly_lost_message_is_reported_as_a_node_error() {
    on_both(async |transport| {
        let behaviour = Behaviour::AnswerAfter(Gate::closed());
        let mut cluster = Cluster::start(transport, [behaviour]);
        let manager = cluster
            .network
            .manager(1)
            .connect()
            .await
            .expect("it is up");
        let caller = Caller::new(manager.configuration(), ());
        multicast(&caller, 1).await.expect("sent");
        cluster.wait_for(&[1], arrived).await;
        let node = manager.nodes().next().expect("a node");
        assert!(node.last_error().is_none());
        cluster.network.kill(1);
        settle().await;
        let last = node
            .last_error()
            .expect("nobody knows whether it was handled");
        assert_eq!(last.status.code(), Code::Unavailable);
    })
    .await;
}
