//! A host behind simulated links, which runs gorums-rs or a handwritten HTTP/2 server.

use std::future::{pending, ready};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::{StreamExt, stream};
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, ManagerBuilder, Server};
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::Cluster;
use tokio::time::sleep;
use tonic::codegen::http;

/// The links of all connections to one host, in the order in which they were opened.
#[derive(Clone, Default)]
pub(crate) struct Host(Arc<Mutex<Vec<Link>>>);

impl Host {
    /// Returns a host that runs `serve` for each connection, and a builder with that host as its
    /// node.
    pub(crate) fn start<F: Future<Output = ()> + Send + 'static>(
        serve: impl Fn(Socket) -> F + Send + Sync + 'static,
    ) -> (Self, ManagerBuilder) {
        let host = Self::default();
        let links = Arc::clone(&host.0);
        let builder = Manager::builder().address("127.0.0.1:1");
        let builder = builder.connector(move |_| {
            let mut links = links.lock().expect("no panic");
            let link = Link::new().with_delay(Duration::from_millis(1));
            let link = link.with_random_splits(links.len() as u64);
            let (client, server) = link.connect();
            links.push(link);
            tokio::spawn(serve(server));
            ready(io::Result::Ok(client))
        });
        (host, builder)
    }

    pub(crate) fn gorums_rs() -> (Self, ManagerBuilder) {
        let cluster = Cluster::start(0);
        Self::start(move |socket| {
            let incoming = stream::iter([io::Result::Ok(socket)]).chain(stream::pending());
            let serving = Server::new(cluster.router(1)).serve_connections(incoming, pending());
            async { serving.await.expect("it serves") }
        })
    }

    /// Starts a server that echoes each request after `delay`. Like Gorums for Go, it sends no
    /// keepalives, and sends its response headers with the first reply.
    pub(crate) fn go(delay: Duration) -> (Self, ManagerBuilder) {
        Self::start(move |socket| echo(socket, delay))
    }

    pub(crate) fn connections(&self) -> usize {
        self.0.lock().expect("no panic").len()
    }

    /// Stops all traffic on the open connections, without closing them.
    pub(crate) fn silence(&self) {
        for link in self.0.lock().expect("no panic").iter() {
            link.set_paused(true);
            link.reversed().set_paused(true);
        }
    }
}

/// Serves one connection as [`Host::go`] does.
pub(crate) async fn echo(socket: Socket, delay: Duration) {
    let mut connection = h2::server::handshake(socket).await.expect("HTTP/2");
    while let Some(Ok((request, mut respond))) = connection.accept().await {
        tokio::spawn(async move {
            let (mut requests, mut replies) = (request.into_body(), None);
            while let Some(Ok(data)) = requests.data().await {
                sleep(delay).await;
                if replies.is_none() {
                    replies = respond.send_response(response(&[]), false).ok();
                }
                replies.as_mut()?.send_data(data, false).ok()?;
            }
            Some(())
        });
    }
}

pub(crate) fn response(headers: &[(&str, &str)]) -> http::Response<()> {
    let head = http::Response::builder().header("content-type", "application/grpc");
    let head = headers
        .iter()
        .fold(head, |head, &(name, value)| head.header(name, value));
    head.body(()).expect("valid")
}

/// Connects eagerly, and returns the manager and a stub for its node.
pub(crate) async fn connect(builder: ManagerBuilder) -> (Manager, NumberedNode) {
    let manager = builder.connect().await.expect("the host is up");
    let node = NumberedNode::new(manager.nodes().next().expect("a node"));
    (manager, node)
}
