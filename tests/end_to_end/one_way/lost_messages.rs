//! An accepted one-way message reaches its handler, or its loss is reported.

use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::interceptors::Faults;
use gorums_runtime::server::Groups;
use gorums_runtime::{CallOptions, Transport};
use tests::network::Network;
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedReplicaServer};
use tests::numbered_replica::{Cluster, Event, Replica, began_at, request, wish};
use tests::{SECOND, on_both, reported, settle, soon};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

#[tokio::test(start_paused = true)]
async fn unanswered_grpc_calls_are_reported_at_their_deadline_and_on_removal() {
    let mut cluster = Cluster::start_on(Transport::Grpc, 1);
    let manager = cluster
        .network
        .manager(1)
        .connect()
        .await
        .expect("a manager");
    let mut errors = manager.node_errors();
    cluster.network.hang(1);
    settle().await;

    let timeout = Duration::from_millis(50);
    let service = NumberedConfiguration::new(manager.configuration());
    let timed = service.with_options(CallOptions::replace().with_timeout(timeout));
    timed.multicast(request(1)).await.expect("accepted");
    service.multicast(request(2)).await.expect("accepted");
    sleep(2 * timeout).await;
    manager.remove_node(Network::id(1)).expect("a node");
    settle().await;

    assert!(cluster.began_at(1).is_empty());
    let codes: Vec<_> = reported(&mut errors)
        .iter()
        .map(|error| error.code())
        .collect();
    assert_eq!(codes, [Code::DeadlineExceeded, Code::Unavailable]);
}

#[tokio::test(start_paused = true)]
async fn streaming_multicasts_reach_their_group_in_order() {
    // More than the client keeps streams open for.
    const GROUPS: u8 = 250;
    on_both(async |transport| {
        let mut cluster = Cluster::start_on(transport, 0);
        let groups = Groups::<Replica>::new();
        for group in 0..GROUPS {
            groups.insert(group.into(), cluster.replica(group));
        }
        cluster
            .network
            .serve(1, NumberedReplicaServer::groups(&groups));
        let service = cluster.numbered(1).await;
        for number in 0..3 {
            for group in 0..GROUPS {
                let group = service.with_options(CallOptions::replace().group(group.into()));
                group.multicast_stream(request(number)).detach();
            }
        }
        settle().await;
        let events = cluster.past_events();
        for group in 0..GROUPS {
            assert_eq!(began_at(group, &events), [0, 1, 2], "group {group}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn broken_stream_reports_the_number_of_unconfirmed_messages() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let service = cluster.numbered(1).await;
        let mut errors = service.configuration().node_errors();
        service
            .multicast_stream(request(1))
            .await
            .expect("accepted");
        sleep(SECOND).await;
        cluster.network.hang(1);
        service
            .multicast_stream(request(2))
            .await
            .expect("accepted");
        cluster.network.kill(1);
        settle().await;
        let loss = reported(&mut errors)[0].to_string();
        assert!(loss.contains("up to 1 one-way messages"), "{loss}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn replica_timeout_applies_to_each_message_of_a_stream() {
    on_both(async |transport| {
        let mut cluster = Cluster::start_on(transport, 0);
        cluster.network.serve(1, cluster.service(1).timeout(SECOND));
        let service = cluster.numbered(1).await;
        let mut errors = service.configuration().node_errors();

        for number in 0..10 {
            service.multicast_stream(request(number)).detach();
            sleep(SECOND / 4).await;
        }
        assert_eq!(cluster.began_at(1), Vec::from_iter(0..10));
        assert!(reported(&mut errors).is_empty());

        // A slow message fails alone, and the next one waits for its handler.
        service.multicast_stream(wish(10, Wish::Wait)).detach();
        service.multicast_stream(wish(11, Wish::Cancelled)).detach();
        sleep(2 * SECOND).await;
        assert_eq!(cluster.began_at(1), [10]);
        let codes = Vec::from_iter(reported(&mut errors).iter().map(|error| error.code()));
        assert_eq!(codes, [Code::DeadlineExceeded]);

        let start = Instant::now();
        cluster.gate.open();
        while !matches!(cluster.event().await, Event::Ended { number: 11, .. }) {}
        assert_eq!(start.elapsed(), SECOND);

        // The loss of the stream still cancels a handler.
        service.multicast_stream(wish(12, Wish::Cancelled)).detach();
        settle().await;
        cluster.network.cut(1);
        settle().await;
        let events = cluster.past_events();
        assert!(matches!(events[..], [_, Event::Ended { number: 12, .. }]));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn rejected_detached_message_is_reported_but_not_lost() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 2);
        let faults = Faults::with_seed(1);
        faults.fail(1.0, Status::aborted("injected"));
        let builder = cluster.network.manager(2).intercept(faults);
        let manager = builder.connect().await.expect("a manager");
        let mut errors = manager.node_errors();

        let service = NumberedConfiguration::new(manager.configuration());
        service.multicast(request(1)).detach();
        let node = service.node(Network::id(2)).expect("a node");
        node.unicast(request(2)).detach();

        let errors = reported(&mut errors);
        assert!(errors.iter().all(|error| error.code() == Code::Aborted));
        let nodes = Vec::from_iter(errors.iter().map(|error| error.node_id().get()));
        assert_eq!(nodes, [1, 2, 2]);
        manager.shutdown(SECOND).await.expect("nothing is lost");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn tonic_client_learns_of_a_timed_out_message_at_the_end_of_its_stream() {
    for slow in [Wish::Wait, Wish::Cancelled] {
        let mut cluster = Cluster::start_on(Transport::Grpc, 0);
        cluster.network.serve(1, cluster.service(1).timeout(SECOND));
        let node = cluster.numbered(1).await.node(Network::id(1));
        let mut client = node.expect("a node").client();

        let messages = futures::stream::iter([request(1), wish(2, slow), request(3)]);
        let (result, ()) = tokio::join!(client.multicast_stream(messages), async {
            sleep(2 * SECOND).await;
            cluster.gate.open();
        });
        assert_eq!(result.unwrap_err().code(), Code::DeadlineExceeded);
        assert_eq!(cluster.began_at(1), [1, 2, 3]);
    }
}

#[tokio::test]
async fn unacknowledged_one_way_messages_are_reported_when_the_stream_fails() {
    let cluster = Cluster::start_on(Transport::NodeStream, 1);
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    for number in 0..3 {
        node.unicast(request(number)).await.expect("sent");
    }
    // This reply acknowledges the earlier messages, but not the later ones.
    node.call(request(3)).await.expect("a reply");
    node.unicast(wish(4, Wish::Wait)).await.expect("sent");
    node.unicast(request(5)).await.expect("sent");
    let mut errors = numbered.configuration().node_errors();
    cluster.network.kill(1);
    let error = soon("the node's error", errors.next()).await.expect("one");
    let message = error.status().message();
    assert!(
        message.starts_with("up to 2 one-way messages were lost with their stream: "),
        "{message}"
    );
}
