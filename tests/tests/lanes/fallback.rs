//! Lanes to servers that do not support them, or are not yet known to.

use std::convert::Infallible;
use std::future::ready;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use gorums_runtime::{Manager, ManagerBuilder};
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, request, wish};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::service::Routes;
use tonic::{Code, Status};

use crate::fixture::{SECOND, bulk, connect};

/// A server whose support for lanes can be switched off.
#[derive(Clone)]
struct Versioned {
    routes: Routes,
    has_lanes: Arc<AtomicBool>,
    streams: Arc<AtomicUsize>,
}

impl Versioned {
    fn start(cluster: &Cluster, has_lanes: bool) -> (Self, ManagerBuilder) {
        let service = Self {
            routes: cluster.router(1).into_routes(),
            has_lanes: Arc::new(has_lanes.into()),
            streams: Arc::default(),
        };
        let (listener, incoming) = mpsc::unbounded_channel();
        let incoming = UnboundedReceiverStream::new(incoming);
        tokio::spawn(
            tonic::transport::Server::builder().serve_with_incoming(service.clone(), incoming),
        );
        let builder = Manager::builder()
            .address("127.0.0.1:1")
            .connector(move |_| {
                let (client, server) = tokio::io::duplex(1 << 16);
                listener.send(io::Result::Ok(server)).expect("it runs");
                ready(Ok(client))
            });
        (service, builder)
    }
}

impl Service<http::Request<Body>> for Versioned {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        self.streams.fetch_add(1, SeqCst);
        if self.has_lanes.load(SeqCst) {
            return self.routes.call(request).boxed();
        }
        if request.uri().path() != "/stream.Gorums/NodeStream" {
            return ready(Ok(Status::unimplemented("").into_http())).boxed();
        }
        let hide = |mut response: Self::Response| {
            response.headers_mut().remove("gorums-lanes");
            response
        };
        self.routes.call(request).map_ok(hide).boxed()
    }
}

#[tokio::test(start_paused = true)]
async fn old_server_gets_a_second_stream_only_from_clients_without_a_node_id() {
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
    let (server, builder) = Versioned::start(&cluster, true);
    let (_manager, node) = connect(builder.serve(cluster.router(2))).await;
    let node = node.with_options(bulk());
    node.unicast(wish(1, Wish::Wait)).detach();
    node.unicast(request(2)).detach();
    sleep(SECOND).await;
    let last = node.call(request(3)).start();
    sleep(SECOND).await;
    assert_eq!(server.streams.load(SeqCst), 1);
    cluster.gate.open();
    last.await.expect("a reply");
    assert_eq!(cluster.began_at(1), [1, 2, 3]);
    assert_eq!(server.streams.load(SeqCst), 2);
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
