//! An accepted one-way message reaches its handler, or its loss is reported.

use std::time::Duration;

use gorums_runtime::{CallOptions, Transport};
use tests::network::Network;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tests::settle;
use tonic::Code;

use crate::reported;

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
