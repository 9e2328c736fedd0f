//! Lanes carry the identities of both ends.

use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use gorums_runtime::server::Clients;
use gorums_runtime::{NodeId, Server, testing};
use tests::golden::lanes::blobs_gorums::{BlobsNode, BlobsReplicaServer};
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, on_both};
use tokio::time::sleep;
use tonic::Code;

use crate::lanes::fixture::{Blobs, Connections, blob, connect};

#[tokio::test(start_paused = true)]
async fn lanes_of_a_member_coexist_and_end_with_its_membership() {
    let cluster = Cluster::start(0);
    let router = cluster
        .router(1)
        .add_replica(BlobsReplicaServer::new(Blobs));
    let systems = testing::systems(2, move |_| router.clone())
        .await
        .expect("they start");
    systems.connected().await;
    let [one, two] = [1, 2].map(NodeId::new);
    let node = systems.system(one).manager().node(two).expect("a member");
    let numbered = NumberedNode::new(node.clone());
    let blocked = ["default", "a", "b"]
        .map(|lane| numbered.call(wish(1, Wish::Wait)).with_lane(lane).start());
    let reply = BlobsNode::new(node).get(blob(0)).with_timeout(SECOND).await;
    assert_eq!(reply.expect("the lane is free").data, b"1");
    sleep(SECOND).await;
    assert!(blocked.iter().all(|call| !call.is_done()));
    systems.system(two).remove_member(one).expect("a member");
    sleep(SECOND).await;
    cluster.gate.open();
    for call in blocked {
        assert_eq!(
            call.await.expect_err("removed").code(),
            Code::PermissionDenied
        );
    }
}

#[tokio::test(start_paused = true)]
async fn serving_client_is_one_node_on_all_lanes() {
    let (cluster, clients) = (Cluster::start(0), Clients::new());
    let (connections, builder) = Connections::to(Blobs::server().clients(clients.clone()));
    let (_manager, node) = connect(builder.serve(cluster.router(1))).await;
    let node = BlobsNode::new(node.as_node().clone());
    for expected_connections in [2, 3] {
        sleep(SECOND).await;
        let caller = node.get(blob(0)).await.expect("a reply").data;
        assert_eq!(connections.all().len(), expected_connections);
        let all = NumberedConfiguration::new(clients.configuration());
        let ids: Vec<_> = all
            .nodes()
            .map(|it| it.id().to_string().into_bytes())
            .collect();
        assert_eq!(ids, [caller]);
        let reverse = all.aggregate(request(1)).with_lane("bulk");
        reverse.all().await.expect("reverse calls ignore lanes");
        // The client gets a new id when its default lane reconnects.
        connections.all()[0].reset();
    }
}

#[tokio::test(start_paused = true)]
async fn one_server_counts_once_in_a_lane() {
    on_both(async |transport| {
        let cluster = Cluster::start(0);
        let (_, builder) = Connections::to(Server::new(cluster.router(1)));
        let builder = builder.node(NodeId::new(2), "127.0.0.2:1");
        let (manager, _) = connect(builder.transport(transport)).await;
        let all = NumberedConfiguration::new(manager.configuration());
        let call = all.aggregate(request(1)).with_lane("bulk");
        let error = call.all().await.expect_err("one server");
        assert!(error.to_string().contains("the same server"), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn lane_recovers_from_stale_dns_after_another_lane_has_reached_the_right_server() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 2);
        let record = Arc::new(AtomicU8::new(1));
        let host = Arc::clone(&record);
        let resolve = move |_| {
            let ip = [10, 0, 0, host.load(Ordering::Relaxed)];
            ready(Ok(vec![SocketAddr::from((ip, 4000))]))
        };
        let builder = cluster.network.manager(1).nodes([(2, "b:4000")]);
        let (manager, _) = connect(builder.resolver(resolve)).await;
        let all = NumberedConfiguration::new(manager.configuration());
        let second = all.node(NodeId::new(2)).expect("a node");
        second.call(request(1)).await.expect("the wrong server");
        record.store(2, Ordering::Relaxed);
        let call = second.call(request(2)).with_lane("bulk");
        call.await.expect("the right server");

        // This call reveals that the default lanes of both nodes lead to one server.
        let _ = all.aggregate(request(3)).all().await;
        sleep(3 * SECOND).await;
        all.aggregate(request(4)).all().await.expect("two servers");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn all_nodes_recover_if_the_lanes_of_one_share_servers_with_two_others() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 3);

        // While DNS is stale, node 2 leads to server 1, and node 3 to server 2.
        let staleness = Arc::new(AtomicU8::new(1));
        let offset = Arc::clone(&staleness);
        let resolve = move |name: String| {
            let host = if name.starts_with('b') { 2 } else { 3 };
            let ip = [10, 0, 0, host - offset.load(Ordering::Relaxed)];
            ready(Ok(vec![SocketAddr::from((ip, 4000))]))
        };
        let builder = cluster.network.manager(1);
        let builder = builder.nodes([(2, "b:4000"), (3, "c:4000")]);
        let (manager, _) = connect(builder.resolver(resolve)).await;
        let all = NumberedConfiguration::new(manager.configuration());
        for node in all.nodes() {
            node.call(request(1)).await.expect("some server");
        }
        sleep(SECOND).await;

        staleness.store(0, Ordering::Relaxed);
        let second = all.node(NodeId::new(2)).expect("a node");
        let call = second.call(request(2)).with_lane("bulk");
        call.await.expect("the right server");

        sleep(10 * SECOND).await;
        let call = all.aggregate(request(3)).all();
        call.await.expect("three servers");
    })
    .await;
}
