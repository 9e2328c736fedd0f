//! An accepted one-way message reaches its handler, or its loss is reported.

use std::time::Duration;

use gorums_runtime::server::Groups;
use gorums_runtime::{CallOptions, Transport};
use tests::network::Network;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedReplicaServer};
use tests::numbered_replica::{Cluster, Replica, began_at, request};
use tests::{on_both, settle};
use tonic::Code;

use tests::reported;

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
    let timed = service.with_options(CallOptions::new().with_timeout(timeout));
    timed.multicast(request(1)).await.expect("accepted");
    service.multicast(request(2)).await.expect("accepted");
    tokio::time::sleep(2 * timeout).await;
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
                let group = service.with_options(CallOptions::new().group(group.into()));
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
        tokio::time::sleep(tests::SECOND).await;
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
