//! Lanes to servers that do not support them, or are not yet known to.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryFutureExt, stream};
use gorums_runtime::testing::Link;
use gorums_runtime::{Backoff, CallOptions, Manager, ManagerBuilder, Server};
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, sample};
use tokio::io::{copy_bidirectional, duplex};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::service::Routes;
use tonic::{Code, Status};

use crate::lanes::fixture::{DELAY, bulk, connect, link};

const CONNECTION_AGE: Duration = Duration::from_secs(100);

/// A server whose support for lanes can be switched off.
#[derive(Clone)]
struct Versioned {
    routes: Routes,
    has_lanes: Arc<AtomicBool>,
    /// The number of accepted streams.
    streams: Arc<AtomicUsize>,
    is_down: Arc<AtomicBool>,
    link: Link,
}

impl Versioned {
    fn start(cluster: &Cluster, has_lanes: bool) -> (Self, ManagerBuilder) {
        let service = Self {
            routes: cluster.router(1).into_routes(),
            has_lanes: Arc::new(has_lanes.into()),
            streams: Arc::default(),
            is_down: Arc::default(),
            link: link(100),
        };
        let (listener, incoming) = mpsc::unbounded_channel();
        let incoming = UnboundedReceiverStream::new(incoming);
        let server = tonic::transport::Server::builder().max_connection_age(CONNECTION_AGE);
        tokio::spawn(server.serve_with_incoming(service.clone(), incoming));
        let nearby = Cluster::start(0);
        nearby.gate.open();
        let nearby = nearby.router(1);
        let Self { is_down, link, .. } = service.clone();
        let builder =
            Manager::builder()
                .address("127.0.0.1:1")
                .connector(move |address: SocketAddr| {
                    if is_down.load(SeqCst) {
                        return ready(Err(io::ErrorKind::ConnectionRefused.into()));
                    }
                    // Any other port leads to a nearby server that supports lanes.
                    if address.port() != 1 {
                        let (client, server) = Link::new().connect();
                        let incoming =
                            stream::iter([io::Result::Ok(server)]).chain(stream::pending());
                        tokio::spawn(
                            Server::new(nearby.clone()).serve_connections(incoming, pending()),
                        );
                        return ready(Ok(client));
                    }
                    let (client, mut socket) = link.connect();
                    let (mut pipe, server) = duplex(1 << 16);
                    tokio::spawn(async move { copy_bidirectional(&mut socket, &mut pipe).await });
                    listener.send(io::Result::Ok(server)).expect("it runs");
                    ready(Ok(client))
                });
        (service, builder)
    }
}

impl Service<http::Request<Body>> for Versioned {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<'static, Result<Self::Response, !>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let has_lanes = self.has_lanes.load(SeqCst);
        if !has_lanes && request.uri().path() != "/stream.Gorums/NodeStream" {
            return ready(Ok(Status::unimplemented("").into_http())).boxed();
        }
        self.streams.fetch_add(1, SeqCst);
        if has_lanes {
            return self.routes.call(request).boxed();
        }
        let hide = |mut response: Self::Response| {
            response.headers_mut().remove("gorums-lanes");
            response
        };
        self.routes.call(request).map_ok(hide).boxed()
    }
}

#[tokio::test(start_paused = true)]
async fn server_without_lanes_gets_a_second_stream_only_from_clients_without_a_node_id() {
    for (sends_id, streams) in [(false, 2), (true, 1)] {
        let cluster = Cluster::start(0);
        let (server, mut builder) = Versioned::start(&cluster, false);
        if sends_id {
            builder = builder.serve(cluster.router(2));
        }
        let (manager, node) = connect(builder.default_timeout(SECOND)).await;
        node.call(request(1)).await.expect("a reply");
        let node = node.with_options(bulk());
        let cancelled = node
            .call(wish(2, Wish::Cancelled))
            .with_timeout(60 * SECOND)
            .start();
        sleep(SECOND).await;
        drop(cancelled);
        node.call(request(3))
            .await
            .expect("the handler was cancelled");
        assert_eq!(server.streams.load(SeqCst), streams);
        assert_eq!(manager.calls_in_flight(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn lane_stays_ordered_when_it_leaves_the_default_stream() {
    let mut cluster = Cluster::start(0);
    let (server, builder) = Versioned::start(&cluster, false);
    let (_manager, node) = connect(builder.serve(cluster.router(2))).await;
    let node = node.with_options(bulk());
    node.unicast(wish(1, Wish::Wait)).detach();
    node.unicast(request(2)).detach();
    sleep(SECOND).await;
    // The server gains lanes, and retires its connections.
    server.has_lanes.store(true, SeqCst);
    sleep(CONNECTION_AGE).await;
    let last = node.call(request(3)).start();
    sleep(SECOND).await;
    assert_eq!(server.streams.load(SeqCst), 2);
    cluster.gate.open();
    last.await.expect("a reply");
    assert_eq!(cluster.began_at(1), [1, 2, 3]);
    assert_eq!(server.streams.load(SeqCst), 3);
}

#[tokio::test(start_paused = true)]
async fn lane_that_was_used_during_an_outage_does_not_wait_for_the_default_lane() {
    for was_old in [false, true] {
        // The first heartbeat is sent before, while or after the default stream opens.
        for head_start in sample(0..8, 3) {
            let cluster = Cluster::start(0);
            let (server, builder) = Versioned::start(&cluster, false);
            server.is_down.store(!was_old, SeqCst);
            let builder = builder.serve(cluster.router(2));
            let backoff = Backoff::new(DELAY / 5, DELAY / 5);
            let builder = builder.backoff(backoff).default_timeout(10 * SECOND);
            let (_manager, node) = connect(builder).await;
            let heartbeats = node.with_options(CallOptions::inherit().with_lane("heartbeat"));
            assert_eq!(heartbeats.call(request(0)).await.is_ok(), was_old);
            server.is_down.store(true, SeqCst);
            server.link.reset();
            sleep(SECOND).await;
            heartbeats.call(request(1)).await.expect_err("it is down");

            server.has_lanes.store(true, SeqCst);
            server.is_down.store(false, SeqCst);
            sleep(DELAY).await;
            let catch_up = node.call(wish(2, Wish::Wait)).start();
            sleep(head_start * DELAY).await;
            // The first one includes the dial and the stream's headers.
            for round_trips in [3, 1] {
                let start = Instant::now();
                heartbeats.call(request(3)).await.expect("a reply");
                let elapsed = start.elapsed();
                assert!(elapsed <= (2 * round_trips + 1) * DELAY, "{elapsed:?}");
            }
            assert!(!catch_up.is_done());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn requests_that_wait_for_a_server_without_lanes_keep_their_order_and_state() {
    for queue_limit in [3, 100] {
        let mut cluster = Cluster::start(0);
        let (server, builder) = Versioned::start(&cluster, false);
        let builder = builder.serve(cluster.router(2));
        let builder = builder.node(u32::MAX.into(), "127.0.0.1:2");
        let (manager, node) = connect(builder.queue_limit(queue_limit, 1 << 20)).await;
        let node = node.with_options(bulk());
        let all = NumberedConfiguration::new(manager.configuration());
        // The nearby node decides the call. Its straggler at the other server must still expire.
        let all = all.with_options(bulk().with_timeout(SECOND));
        let start = Instant::now();
        let call = all.aggregate(wish(1, Wish::Wait));
        call.first().await.expect("a reply");
        assert!(start.elapsed() < DELAY);
        node.unicast(request(2)).detach();
        drop(node.call(request(3)).start());
        let calls = [4, 5, 6].map(|number| node.call(request(number)).start());
        let release = async {
            sleep(2 * SECOND).await;
            let error = node.as_node().last_error().expect("it expired");
            assert_eq!(error.status.code(), Code::DeadlineExceeded);
            cluster.gate.open();
        };
        let (shutdown, ()) = tokio::join!(manager.shutdown(5 * SECOND), release);
        shutdown.expect("all confirmed");
        for call in calls {
            call.await.expect("a reply");
        }
        assert_eq!(cluster.began_at(1), [1, 2, 4, 5, 6]);
        assert_eq!(server.streams.load(SeqCst), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn lane_returns_to_the_default_stream_after_a_downgrade() {
    let cluster = Cluster::start(0);
    let (server, builder) = Versioned::start(&cluster, true);
    let (_manager, node) = connect(builder.serve(cluster.router(2))).await;
    node.call(request(1)).await.expect("a reply");
    server.has_lanes.store(false, SeqCst);
    let node = node.with_options(bulk());
    let error = node.call(request(2)).await.expect_err("rejected");
    assert_eq!(error.code(), Code::Unavailable);
    node.call(request(3)).await.expect("a reply");
}
