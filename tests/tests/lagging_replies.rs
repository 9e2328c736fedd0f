//! A server whose link is too slow for its replies.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::channel::mpsc;
use gorums_runtime::server::{Router, StreamLimits};
use gorums_runtime::testing::Link;
use gorums_runtime::{Manager, Server};
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tokio::time::{Instant, sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);

/// Serves each router behind a link with the given rate in Mbit/s.
async fn connect(servers: impl IntoIterator<Item = (Router, u64)>) -> Manager {
    let (mut builder, mut routes) = (Manager::builder(), Vec::new());
    for (router, megabits) in servers {
        let (accept, incoming) = mpsc::unbounded::<io::Result<_>>();
        tokio::spawn(Server::new(router).serve_connections(incoming, pending()));
        let link = Link::new()
            .with_delay(SECOND / 200)
            .with_rate(megabits * 1_000_000);
        routes.push((link, accept));
        builder = builder.address(format!("127.0.0.1:{}", routes.len()));
    }
    let builder = builder.connector(move |address: SocketAddr| {
        let (link, accept) = &routes[usize::from(address.port()) - 1];
        let (client, server) = link.connect();
        accept.unbounded_send(Ok(server)).expect("the server runs");
        ready(io::Result::Ok(client))
    });
    builder.connect().await.expect("the servers are up")
}

fn read() -> Request {
    Request {
        size: 64 * 1024,
        ..request(1)
    }
}

#[tokio::test(start_paused = true)]
async fn lagging_replica_is_usable_within_two_timeouts() {
    let cluster = Cluster::start(0);
    let manager = connect([(cluster.router(1), 100), (cluster.router(2), 10)]).await;
    let nodes = NumberedConfiguration::new(manager.configuration());
    let call = || nodes.aggregate(read()).with_timeout(SECOND);
    let start = Instant::now();
    while start.elapsed() < 5 * SECOND {
        call().first().await.expect("the fast replica replies");
    }
    let recovery = async { while call().all().await.is_err() {} };
    timeout(2 * SECOND, recovery)
        .await
        .expect("the slow replica replies");
}

#[tokio::test(start_paused = true)]
async fn cancellations_free_a_full_reply_queue() {
    let mut cluster = Cluster::start(0);
    let limits = StreamLimits::new().replies(64, usize::MAX);
    let manager = connect([(cluster.router(1).stream_limits(limits), 10)]).await;
    let nodes = NumberedConfiguration::new(manager.configuration());
    let calls = (0..200).map(async |_| nodes.aggregate(read()).all().await);
    timeout(SECOND / 10, futures::future::join_all(calls))
        .await
        .expect_err("the replies take ten seconds");
    sleep(SECOND / 10).await;
    let call = nodes.aggregate(read()).with_timeout(SECOND);
    call.all().await.expect("the queue is empty");
    let started = cluster.began_at(1).len();
    assert!(started < 150, "{started} handlers started");
}
