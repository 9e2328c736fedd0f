//! A lane is an independent, ordered connection that follows its node.

use futures::{StreamExt, stream};
use gorums_runtime::{CallOptions, Server};
use tests::golden::lanes::blobs_gorums::{BlobsConfiguration, BlobsNode};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tests::spec::Count;
use tests::{SECOND, on_both};
use tokio::time::{Instant, sleep};

use crate::lanes::fixture::{Blobs, Connections, DELAY, blob, bulk, connect, serve};

#[tokio::test(start_paused = true)]
async fn every_kind_of_call_works_while_other_lanes_are_stalled() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let (connections, builder) = Connections::to(Server::new(cluster.router(1)));
        let (manager, _) = connect(builder.transport(transport).default_timeout(SECOND)).await;
        let all = NumberedConfiguration::new(manager.configuration()).with_spec(Count(1));
        for lane in ["default", "a", "b"] {
            let all = all.with_options(CallOptions::replace().with_lane(lane));
            let node = all.nodes().next().expect("a node");
            node.call(request(1)).await.expect(lane);
            all.quorum(request(2)).await.expect(lane);
            all.aggregate(request(3)).all().await.expect(lane);
            all.r#async(request(4)).all().await.expect(lane);
            let watch = all.watch(Request {
                size: 3,
                ..request(5)
            });
            assert_eq!(watch.responses().count().await, 3);
            node.unicast(request(6)).await.expect(lane);
            all.multicast(request(7)).await.expect(lane);
            all.multicast_stream(request(8)).await.expect(lane);
            sleep(10 * DELAY).await;
            assert_eq!(cluster.began_at(1).len(), 8, "{lane}");
            for link in connections.all() {
                link.set_paused(true);
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn uploads_use_their_lane() {
    on_both(async |transport| {
        let (connections, builder) = Connections::to(Blobs::server());
        let (_manager, node) = connect(builder.transport(transport)).await;
        let node = BlobsNode::new(node.as_node().clone());
        for (lane, expected) in [("a", 1), ("b", 2), ("a", 2)] {
            let upload = node.upload(stream::iter([blob(10)]));
            upload.with_lane(lane).await.expect("a reply");
            assert_eq!(connections.all().len(), expected);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn method_option_keeps_small_calls_fast_beside_large_ones() {
    on_both(async |transport| {
        let builder = serve([Blobs::server()]);
        let (manager, _) = connect(builder.transport(transport)).await;
        let all = BlobsConfiguration::new(manager.configuration());
        let node = all.nodes().next().expect("a node");
        let ping = async || {
            let start = Instant::now();
            node.ping(blob(0)).await.expect("a reply");
            start.elapsed()
        };
        ping().await;
        let idle = ping().await;
        let _puts = [(); 4].map(|()| all.put_async(blob(1 << 20)).all());
        sleep(10 * DELAY).await;
        let busy = ping().await;
        assert!(busy <= idle * 3 / 2, "{idle:?} {busy:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn each_lane_stays_ordered_across_goaways() {
    let mut cluster = Cluster::start(0);
    let server = Server::new(cluster.router(1)).max_connection_age(SECOND);
    let (connections, builder) = Connections::to(server);
    let (manager, node) = connect(builder.serve(cluster.router(2))).await;
    let lanes =
        ["default", "a", "b"].map(|it| node.with_options(CallOptions::replace().with_lane(it)));
    let mut rng = fastrand::Rng::with_seed(1);
    let mut sent = [const { Vec::new() }; 3];
    for number in 0..600 {
        let lane = rng.usize(..3);
        sent[lane].push(number);
        lanes[lane].unicast(request(number)).detach();
        sleep(rng.u32(..3) * DELAY).await;
    }
    manager.shutdown(5 * SECOND).await.expect("all confirmed");
    assert!(connections.all().len() >= 6);
    let handled = cluster.began_at(1);
    for sent in sent {
        assert!(handled.iter().filter(|it| sent.contains(it)).eq(&sent));
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_reports_unfinished_requests_of_lanes() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let (manager, node) = connect(cluster.network.manager(1)).await;
        let node = node.with_options(bulk());
        let _call = node.call(wish(1, Wish::Wait)).start();
        let error = manager.shutdown(SECOND).await.expect_err("unanswered");
        assert_eq!(error.calls(), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn lanes_follow_a_moved_node_and_close_with_it() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let builder = serve([1, 2].map(|it| Server::new(cluster.router(it))));
        let (manager, node) = connect(builder.transport(transport)).await;
        let second = manager.nodes().last().expect("two nodes");
        let node = node.with_options(bulk());
        node.call(request(1)).await.expect("a reply");
        manager
            .set_nodes([(node.id(), second.address().to_string())])
            .expect("valid");
        sleep(DELAY).await;
        node.call(request(2)).await.expect("a reply");
        assert_eq!(cluster.began_at(2), [2]);
        let pending = node.call(wish(3, Wish::Wait)).start();
        manager.remove_node(node.id()).expect("it exists");
        pending.await.expect_err("the node is gone");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn silent_lane_does_not_close_other_connections() {
    for (silent, sends_id) in [(0, false), (1, false), (0, true), (1, true)] {
        let cluster = Cluster::start(0);
        let (connections, mut builder) = Connections::to(Server::new(cluster.router(1)));
        if sends_id {
            builder = builder.serve(cluster.router(2));
        }
        let (_manager, node) = connect(builder).await;
        let lanes = [node.clone(), node.with_options(bulk())];
        for lane in &lanes {
            lane.call(request(1)).await.expect("a reply");
        }
        let healthy = lanes[1 - silent].call(wish(2, Wish::Wait)).start();
        connections.all()[silent].reversed().set_paused(true);
        sleep(20 * SECOND).await;
        cluster.gate.open();
        healthy.await.expect("its connection is healthy");
        lanes[silent].call(request(3)).await.expect("redialled");
        assert_eq!(connections.all().len(), 3);
    }
}
