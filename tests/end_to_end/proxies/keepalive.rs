//! A server that tells a slow client from a vanished one, although a proxy answers its pings.

use futures::future::join_all;
use gorums_runtime::Server;
use tests::SECOND;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tokio::time::{Instant, sleep, timeout};

use crate::proxies::connect;
use crate::proxies::mock::{Proxy, link};

/// Returns the seconds from a client's disappearance to the cancellation of its handler, if they
/// are less than a minute.
async fn detection_time(configure: impl FnOnce(Server) -> Server) -> Option<u64> {
    let (mut cluster, proxy) = (Cluster::start(0), Proxy::new());
    let builder = proxy.start([configure(Server::new(cluster.router(1)))]);
    // The client's own setting must not matter, and it must not close the connection itself.
    let (_manager, node) = connect(builder.stream_keep_alive(None)).await;
    let _call = node.call(wish(1, Wish::Cancelled)).start();
    cluster.event().await;
    sleep(601 * SECOND).await;
    assert_eq!(cluster.past_events(), [], "an idle client is alive");
    proxy.front.set_paused(true);
    let start = Instant::now();
    timeout(59 * SECOND, cluster.event()).await.ok()?;
    Some(start.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn vanished_client_is_noticed_within_the_servers_keepalive_time() {
    let time = detection_time(|server| server).await;
    assert!(matches!(time, Some(10..=15)), "{time:?}");
    let time = detection_time(|server| server.keep_alive(30 * SECOND, 15 * SECOND)).await;
    assert!(matches!(time, Some(30..=45)), "{time:?}");
    assert_eq!(detection_time(Server::without_keep_alive).await, None);
}

#[tokio::test(start_paused = true)]
async fn idle_client_without_the_proxy_extension_keeps_its_stream() {
    let cluster = Cluster::start(0);
    let proxy = Proxy {
        hides_extension: true,
        ..Proxy::new()
    };
    let (_manager, node) = connect(proxy.start([Server::new(cluster.router(1))])).await;
    let call = node.call(wish(1, Wish::Release)).start();
    sleep(600 * SECOND).await;
    cluster.gate.open();
    call.await.expect("a reply");
}

/// Fetches 6.25 MiB through `proxy` while `meanwhile` runs, and returns the number of failed calls.
async fn fetch(proxy: &Proxy, meanwhile: impl Future<Output = ()>) -> usize {
    let server = Server::new(Cluster::start(0).router(1));
    let (_manager, node) = connect(proxy.start([server]).stream_keep_alive(None)).await;
    let size = 128 << 10;
    let calls = (0..50).map(|number| {
        node.call(Request {
            size,
            ..request(number)
        })
        .into_future()
    });
    let (replies, ()) = tokio::join!(join_all(calls), meanwhile);
    replies.iter().filter(|reply| reply.is_err()).count()
}

/// Returns a proxy whose client reads 25 kB/s. It reopens the server's window every 42 s.
fn slow() -> Proxy {
    Proxy {
        front: link().with_rate(200_000),
        buffer_bytes: 4 << 20,
        ..Proxy::new()
    }
}

#[tokio::test(start_paused = true)]
async fn slow_reader_survives_a_proxy_that_opens_its_window_rarely() {
    assert_eq!(fetch(&slow(), async {}).await, 0);
}

#[tokio::test(start_paused = true)]
async fn slow_reader_survives_a_proxy_that_stops_reading_its_socket() {
    let proxy = Proxy {
        back: link().with_rate(100_000_000),
        ..slow()
    };
    let pause = async {
        sleep(2 * SECOND).await;
        proxy.back.reversed().set_paused(true);
        sleep(80 * SECOND).await;
        proxy.back.reversed().set_paused(false);
    };
    assert_eq!(fetch(&proxy, pause).await, 0);
}

#[tokio::test(start_paused = true)]
async fn keepalives_without_progress_do_not_prevent_the_stall_timeout() {
    let proxy = slow();
    let pause = async {
        sleep(2 * SECOND).await;
        proxy.front.reversed().set_paused(true);
        sleep(50 * SECOND).await;
        proxy.front.reversed().set_paused(false);
    };
    assert!(fetch(&proxy, pause).await > 0);
}
