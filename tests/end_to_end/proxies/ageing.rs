//! Streams whose server connection reaches its maximum age.

use gorums_runtime::{Manager, Server};
use tests::SECOND;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::proxies::connect;
use crate::proxies::mock::{Proxy, client, link, serve};

/// Returns a server whose connections get a GOAWAY after 10 s, and whose grace period ends after
/// 15 s.
fn ageing(cluster: &Cluster) -> Server {
    Server::new(cluster.router(1))
        .grace(5 * SECOND)
        .configure(|server| server.max_connection_age(10 * SECOND))
}

/// Starts a reply stream that stays open until the gate opens. Its handler ignores cancellation.
pub(crate) fn watch(manager: &Manager) -> JoinHandle<bool> {
    let numbered = NumberedConfiguration::new(manager.configuration());
    let call = numbered
        .watch(wish(0, Wish::Release))
        .until_first_reply()
        .all()
        .into_future();
    tokio::spawn(async { call.await.is_ok() })
}

/// Makes ten calls a second for a minute, each after a one-way message. Returns the number of
/// failed calls.
async fn call_for_a_minute(node: &NumberedNode) -> usize {
    let mut failed = 0;
    for number in 1..=600 {
        let sent = node.unicast(request(2 * number - 1)).await;
        let reply = node.call(request(2 * number)).await;
        failed += usize::from(sent.is_err() || reply.is_err());
        sleep(SECOND / 10).await;
    }
    failed
}

#[tokio::test(start_paused = true)]
async fn client_behind_a_proxy_moves_without_losing_a_call_or_its_reply_stream() {
    let mut cluster = Cluster::start(0);
    let (manager, node) = connect(Proxy::new().start([ageing(&cluster)])).await;
    let watch = watch(&manager);
    cluster.event().await;
    assert_eq!(call_for_a_minute(&node).await, 0);
    assert_eq!(cluster.began_at(1), Vec::from_iter(1..=1200));
    assert!(!watch.is_finished());
    manager.shutdown(SECOND).await.expect("nothing is lost");
}

#[tokio::test(start_paused = true)]
async fn legacy_client_moves_without_losing_a_call() {
    let mut cluster = Cluster::start(0);
    let builder = client(link(), serve(ageing(&cluster))).legacy_protocol();
    let (manager, node) = connect(builder).await;
    let watch = watch(&manager);
    cluster.event().await;
    assert_eq!(call_for_a_minute(&node).await, 0);
    assert_eq!(cluster.began_at(1), Vec::from_iter(1..=1200));
    assert!(watch.is_finished(), "the client cannot cancel the handler");
    manager.shutdown(SECOND).await.expect("nothing is lost");
}

/// Connects a client that never learns of the GOAWAY.
async fn unaware(cluster: &Cluster, is_legacy: bool) -> (Manager, NumberedNode) {
    let proxy = Proxy {
        hides_extension: true,
        ..Proxy::new()
    };
    let builder = proxy.start([ageing(cluster)]);
    connect(if is_legacy {
        builder.legacy_protocol()
    } else {
        builder
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn reply_stream_does_not_keep_an_unaware_client_past_the_grace_period() {
    for is_legacy in [false, true] {
        let cluster = Cluster::start(0);
        let (manager, node) = unaware(&cluster, is_legacy).await;
        let watch = watch(&manager);
        sleep(14 * SECOND).await;
        assert!(!watch.is_finished());
        sleep(SECOND * 3 / 2).await;
        node.call(request(1)).await.expect("a new stream");
        assert!(watch.is_finished());
    }
}

#[tokio::test(start_paused = true)]
async fn accepted_requests_of_an_unaware_client_are_handled_however_late() {
    for is_legacy in [false, true] {
        let mut cluster = Cluster::start(0);
        let (_manager, node) = unaware(&cluster, is_legacy).await;
        let slow = node.call(wish(1, Wish::Wait)).start();
        for number in 2..=21 {
            node.unicast(request(number)).await.expect("it is sent");
        }
        let queued = node.call(request(22)).start();
        sleep(100 * SECOND).await;
        cluster.gate.open();
        slow.await.expect("a reply");
        queued.await.expect("a reply");
        sleep(SECOND).await;
        node.call(request(23)).await.expect("a new stream");
        assert_eq!(cluster.began_at(1), Vec::from_iter(1..=23));
    }
}

#[tokio::test(start_paused = true)]
async fn next_stream_of_a_slow_reader_does_not_queue_behind_the_old_one() {
    // The proxy's socket holds 20 s of replies.
    let proxy = Proxy {
        front: link().with_rate(1_600_000).with_buffer(4 << 20),
        back: link().with_rate(16_000_000),
        ..Proxy::new()
    };
    let server = Server::new(Cluster::start(0).router(1))
        .grace(120 * SECOND)
        .configure(|server| server.max_connection_age(2 * SECOND));
    let (_manager, node) = connect(proxy.start([server])).await;
    let mut calls = Vec::new();
    for number in 0..72 {
        let size = if number < 12 { 1_000_000 } else { 0 };
        calls.push(
            node.call(Request {
                size,
                ..request(number)
            })
            .start(),
        );
        if size == 0 {
            sleep(SECOND).await;
        }
    }
    for call in calls {
        call.await.expect("a reply");
    }
}
