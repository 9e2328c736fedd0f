//! The backoff after failed attempts to connect.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::{Backoff, Connection, Manager, ManagerBuilder};
use tests::network::Network;
use tests::register::ReadRequest;
use tests::register::register_gorums::{RegisterConfiguration, RegisterNode};
use tests::replica::{Behaviour, Cluster};
use tests::{SECOND, on_both, settle};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;
use tonic::Code;

/// Returns a stub for the first node.
async fn node(builder: ManagerBuilder) -> RegisterNode {
    let manager = builder.connect_lazy().await.expect("a manager");
    let register = RegisterConfiguration::new(manager.configuration());
    let id = register.configuration().node_ids().next().expect("a node");
    register.node(id).expect("a node")
}

/// Returns a builder that uses `connect` as its connector, and a counter of the attempts.
fn counting<Fut>(connect: fn() -> Fut) -> (ManagerBuilder, Arc<AtomicUsize>)
where
    Fut: Future<Output = io::Result<tokio::io::DuplexStream>> + Send + 'static,
{
    let attempts = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&attempts);
    let builder = Manager::builder()
        .address("10.0.0.1:4000")
        .backoff(Backoff::new(SECOND, 4 * SECOND))
        .connector(move |_| {
            count.fetch_add(1, Ordering::SeqCst);
            connect()
        });
    (builder, attempts)
}

#[tokio::test(start_paused = true)]
async fn calls_fail_fast_with_the_last_error_during_backoff() {
    let (builder, attempts) = counting(|| async { Err(io::ErrorKind::ConnectionRefused.into()) });
    let node = node(builder).await;
    let fail = async || {
        let start = Instant::now();
        let error = node.read_no_qc(ReadRequest {}).await.expect_err("down");
        assert_eq!(error.code(), Code::Unavailable);
        assert_eq!(error.status().message(), "connection refused");
        assert_eq!(start.elapsed(), Duration::ZERO);
        attempts.load(Ordering::SeqCst)
    };
    // The delay doubles up to four seconds, and jitter reduces it by up to half.
    for (made, wait) in [
        (1, SECOND),
        (2, 2 * SECOND),
        (3, 4 * SECOND),
        (4, 4 * SECOND),
    ] {
        for _ in 0..10 {
            assert_eq!(fail().await, made);
        }
        tokio::time::advance(wait / 2 - Duration::from_millis(1)).await;
        assert_eq!(fail().await, made);
        tokio::time::advance(wait / 2 + Duration::from_millis(1)).await;
    }
    assert_eq!(fail().await, 5);
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_share_one_connection_attempt() {
    let (builder, attempts) = counting(std::future::pending);
    let node = node(builder.connect_timeout(SECOND)).await;
    let start = Instant::now();
    let calls = (0..100).map(|_| node.read_no_qc(ReadRequest {}).into_future());
    for outcome in join_all(calls).await {
        let error = outcome.expect_err("silent");
        assert_eq!(error.code(), Code::Unavailable);
        assert_eq!(error.status().message(), "not connected within 1s");
    }
    assert_eq!(start.elapsed().as_secs(), 1);
    assert_eq!(attempts.load(Ordering::SeqCst), 1);
}

#[tokio::test(start_paused = true)]
async fn stale_connection_failure_does_not_fail_new_calls() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        cluster.network.silence(1);
        let node = node(cluster.network.manager(1).connect_timeout(SECOND)).await;
        let call = node.read_no_qc(ReadRequest {});
        let error = call.with_timeout(SECOND / 10).await.expect_err("silent");
        assert_eq!(error.code(), Code::DeadlineExceeded);
        cluster.start_replica(1, Behaviour::Answer);
        tokio::time::sleep(10 * SECOND).await;
        node.read_no_qc(ReadRequest {}).await.expect("it is back");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn previously_healthy_connection_reconnects_without_backoff() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        let node = node(cluster.network.manager(1)).await;
        let start = Instant::now();
        for connections in 1..=10 {
            node.read_no_qc(ReadRequest {}).await.expect("a reply");
            assert_eq!(cluster.network.connections(), connections);
            cluster.network.kill(1);
            cluster.start_replica(1, Behaviour::Answer);
            settle().await;
        }
        assert!(start.elapsed() < Backoff::default().initial() / 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn recovered_node_is_called_after_the_backoff() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        let node = node(cluster.network.manager(1)).await;
        node.read_no_qc(ReadRequest {}).await.expect("a reply");
        cluster.network.kill(1);
        for _ in 0..100 {
            let call = node.read_no_qc(ReadRequest {}).await;
            assert_eq!(call.expect_err("down").code(), Code::Unavailable);
            tokio::time::advance(SECOND / 10).await;
        }
        cluster.start_replica(1, Behaviour::Answer);
        tokio::time::advance(Backoff::default().max()).await;
        node.read_no_qc(ReadRequest {}).await.expect("it is back");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn successful_connection_resets_the_backoff() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 0);
        let builder = cluster.network.manager(1);
        let node = node(builder.backoff(Backoff::new(SECOND, 1000 * SECOND))).await;
        for failures in 0..5 {
            let call = node.read_no_qc(ReadRequest {}).await;
            assert_eq!(call.expect_err("down").code(), Code::Unavailable);
            tokio::time::advance(SECOND * 2u32.pow(failures)).await;
        }
        cluster.start_replica(1, Behaviour::Answer);
        node.read_no_qc(ReadRequest {}).await.expect("it is up");
        cluster.network.kill(1);
        settle().await;
        let call = node.read_no_qc(ReadRequest {}).await;
        assert_eq!(call.expect_err("down").code(), Code::Unavailable);
        cluster.start_replica(1, Behaviour::Answer);
        tokio::time::advance(SECOND).await;
        node.read_no_qc(ReadRequest {}).await.expect("it is back");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn immediately_closed_connections_trigger_backoff() {
    let (builder, attempts) = counting(|| async { Ok(tokio::io::duplex(1024).0) });
    let node = node(builder).await;
    for _ in 0..10 {
        let call = node.read_no_qc(ReadRequest {}).await;
        assert_eq!(call.expect_err("no server").code(), Code::Unavailable);
        settle().await;
    }
    let made = attempts.load(Ordering::SeqCst);
    assert_eq!(made, 1);
}

/// A connection that panics when it is written to.
struct Panicking;

impl AsyncRead for Panicking {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Poll::Pending
    }
}

impl AsyncWrite for Panicking {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, _: &[u8]) -> Poll<io::Result<usize>> {
        panic!("as asked");
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// The point at which a connector panics.
#[derive(Clone, Copy, Debug)]
enum PanicPoint {
    AtOnce,
    WhileConnecting,
    InItsConnection,
}

#[tokio::test(start_paused = true)]
async fn connector_panic_fails_one_attempt_and_is_retried() {
    on_both(async |transport| {
        for place in [
            PanicPoint::AtOnce,
            PanicPoint::WhileConnecting,
            PanicPoint::InItsConnection,
        ] {
            let cluster = Cluster::answering(transport, 1);
            let network = cluster.network.clone();
            let panics = Arc::new(AtomicUsize::new(1));
            let builder = Manager::builder()
                .transport(transport)
                .address(Network::address(1))
                .backoff(Backoff::new(SECOND, SECOND))
                .connector(move |address| {
                    let panics = panics
                        .try_update(Ordering::SeqCst, Ordering::SeqCst, |left| {
                            left.checked_sub(1)
                        })
                        .is_ok();
                    assert!(!(panics && matches!(place, PanicPoint::AtOnce)), "as asked");
                    let network = network.clone();
                    async move {
                        let connection: Pin<Box<dyn Connection>> = match place {
                            PanicPoint::WhileConnecting if panics => panic!("as asked"),
                            PanicPoint::InItsConnection if panics => Box::pin(Panicking),
                            _ => Box::pin(network.connect(address).await?),
                        };
                        Ok(connection)
                    }
                });
            let node = node(builder).await;
            let error = node.read_no_qc(ReadRequest {}).await.expect_err("a panic");
            assert_eq!(error.code(), Code::Unavailable, "{place:?}");
            let text = error.to_string();
            assert!(text.contains("(10.0.0.1:4000)"), "{text}");
            assert!(text.contains("panicked"), "{text}");
            assert!(!text.contains("as asked"), "{text}");

            let again = node
                .read_no_qc(ReadRequest {})
                .await
                .expect_err("too early");
            assert_eq!(again.code(), Code::Unavailable, "{place:?}");
            assert_eq!(cluster.network.connections(), 0);
            tokio::time::advance(SECOND).await;
            node.read_no_qc(ReadRequest {}).await.expect("it connects");
        }
    })
    .await;
}
