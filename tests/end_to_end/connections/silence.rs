//! A silent host is noticed within three keepalive intervals, whatever it runs and whenever it goes
//! silent.

use std::future::ready;
use std::io;
use std::sync::Mutex;
use std::time::Duration;

use futures::channel::mpsc;
use futures::stream;
use gorums_runtime::server::Router;
use gorums_runtime::testing::Link;
use gorums_runtime::{CallOptions, Manager, ManagerBuilder};
use tests::SECOND;
use tests::golden::streaming::Chunk;
use tests::golden::streaming::transfer_client::TransferClient;
use tests::golden::streaming::transfer_gorums::{TransferNode, TransferReplicaServer};
use tests::numbered::numbered_client::NumberedClient;
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::request;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

use crate::connections::fixture::{Host, connect};

const DETECTION_TIME: Duration = Duration::from_millis(15_100);

/// Returns each kind of server, with a client for it.
fn hosts() -> impl Iterator<Item = (&'static str, Host, ManagerBuilder)> {
    let legacy = |(host, builder): (Host, ManagerBuilder)| (host, builder.legacy_protocol());
    [
        ("gorums-rs", Host::gorums_rs()),
        ("gorums-rs, legacy", legacy(Host::gorums_rs())),
        ("Go", Host::go(Duration::ZERO)),
        ("Go, legacy", legacy(Host::go(Duration::ZERO))),
    ]
    .into_iter()
    .map(|(name, (host, builder))| (name, host, builder))
}

/// Silences the host. A call must then fail in time, and the next one must succeed on a new
/// connection.
async fn assert_redials(name: &str, host: &Host, node: &NumberedNode) {
    host.silence();
    let start = Instant::now();
    let call = node.call(request(1)).with_timeout(600 * SECOND);
    let error = call.await.expect_err(name);
    assert_eq!(error.code(), Code::Unavailable, "{name}: {error}");
    assert!(start.elapsed() <= DETECTION_TIME, "{name}");
    sleep(SECOND).await;
    node.call(request(2)).await.expect(name);
}

#[tokio::test(start_paused = true)]
async fn silence_before_the_first_call_is_noticed() {
    for (name, host, builder) in hosts() {
        let (_manager, node) = connect(builder).await;
        assert_redials(name, &host, &node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn silence_after_a_reply_is_noticed() {
    for (name, host, builder) in hosts() {
        let (_manager, node) = connect(builder).await;
        node.call(request(0)).await.expect(name);
        sleep(100 * SECOND).await;
        assert_redials(name, &host, &node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn unused_silent_connection_is_replaced_before_the_first_call() {
    for (name, host, builder) in hosts() {
        let (_manager, node) = connect(builder).await;
        host.silence();
        sleep(DETECTION_TIME).await;
        let call = node.call(request(1)).with_timeout(SECOND);
        call.await.expect(name);
    }
}

#[tokio::test(start_paused = true)]
async fn silence_before_a_lanes_first_response_is_noticed() {
    let (host, builder) = Host::go(60 * SECOND);
    let (_manager, node) = connect(builder.default_timeout(Duration::MAX)).await;
    let lane = node.with_options(CallOptions::replace().with_lane("bulk"));
    lane.unicast(request(0)).await.expect("sent");
    assert_redials("lane", &host, &lane).await;
}

#[tokio::test(start_paused = true)]
async fn silence_behind_a_blocked_write_is_noticed() {
    let (host, builder) = Host::gorums_rs();
    let (_manager, node) = connect(builder.queue_limit(1 << 20, 1 << 30)).await;
    sleep(SECOND).await;
    host.silence();
    for number in 0..20_000 {
        node.unicast(request(number)).detach();
    }
    assert_redials("blocked", &host, &node).await;
}

#[tokio::test(start_paused = true)]
async fn slow_or_idle_go_server_stays_connected() {
    let (host, builder) = Host::go(600 * SECOND);
    let (_manager, node) = connect(builder.default_timeout(Duration::MAX)).await;
    for number in 0..2 {
        sleep(600 * SECOND).await;
        node.call(request(number)).await.expect("a late reply");
    }
    assert_eq!(host.connections(), 1);
}

#[tokio::test(start_paused = true)]
async fn silence_is_tolerated_without_stream_keep_alive() {
    let (host, builder) = Host::go(Duration::ZERO);
    let (_manager, node) = connect(builder.stream_keep_alive(None)).await;
    host.silence();
    let call = node.call(request(1)).with_timeout(600 * SECOND);
    assert_eq!(
        call.await.expect_err("silent").code(),
        Code::DeadlineExceeded
    );
}

#[tokio::test(start_paused = true)]
async fn slow_upload_to_a_tonic_server_is_not_mistaken_for_silence() {
    let (replica, _events) = tests::transfer::Replica::new();
    let router = Router::new().add_replica(TransferReplicaServer::new(replica));
    let (accept, incoming) = mpsc::unbounded();
    let server = tonic::transport::Server::builder().add_routes(router.into_routes());
    tokio::spawn(server.serve_with_incoming(incoming));
    // The link buffers the whole upload, and needs 25 s to deliver it.
    let link = Link::new().with_rate(128_000).with_buffer(512 * 1024);
    let main = Link::new();
    let first = Mutex::new(Some(main.clone()));
    let builder = Manager::builder()
        .address("127.0.0.1:1")
        .connector(move |_| {
            let first = first.lock().expect("no panic").take();
            let (client, mut far) = first.as_ref().unwrap_or(&link).connect();
            let (mut near, server) = tokio::io::duplex(64 * 1024);
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut far, &mut near).await });
            assert!(accept.unbounded_send(io::Result::Ok(server)).is_ok());
            ready(Ok(client))
        });
    let manager = builder.connect().await.expect("it is up");
    let mut client = TransferClient::new(manager.nodes().next().expect("a node").channel());
    // The bulk connection outlives a failure of the node stream's connection.
    client
        .upload(stream::empty())
        .await
        .expect("an empty upload");
    let node = TransferNode::new(manager.nodes().next().expect("a node"));
    node.send(Chunk::default()).await.expect("a reply");
    main.reset();
    sleep(3600 * SECOND).await;
    let content = vec![b'a'; 10_000];
    let upload = client.upload(stream::iter(vec![Chunk { content }; 40]));
    assert_eq!(upload.await.expect("slow").into_inner().length, 400_000);
}

#[tokio::test(start_paused = true)]
async fn silent_bulk_connection_is_replaced_once_a_stream_has_failed() {
    let (host, builder) = Host::gorums_rs();
    let (_manager, node) = connect(builder).await;
    let mut bulk = NumberedClient::new(node.as_node().channel());
    node.call(request(0)).await.expect("a reply");
    bulk.call(request(1)).await.expect("a reply");
    host.silence();
    let outcome = timeout(2 * DETECTION_TIME, bulk.call(request(2))).await;
    outcome.expect("noticed").expect_err("silent");
    bulk.call(request(3)).await.expect("a new connection");
}
