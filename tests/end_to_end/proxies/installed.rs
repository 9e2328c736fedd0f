//! The configurations of `docs/proxies.md`, in nginx and HAProxy. A proxy that is not installed
//! is skipped.

mod process;

use std::future::poll_fn;
use std::time::Duration;

use futures::channel::mpsc;
use futures::future::join_all;
use futures::{StreamExt, stream};
use gorums_runtime::{NodeId, Server, System, Transport};
use prost::bytes::Bytes;
use tests::closure_replica::first_node;
use tests::golden::streaming::Chunk;
use tests::golden::streaming::transfer_gorums::{TransferNode, TransferReplicaServer};
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, Event, request, wish};
use tests::{SECOND, on_both, sample, soon, transfer};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tonic::codegen::http;

use self::process::{Kind, Running};
use crate::proxies::ageing::watch;
use crate::proxies::connect;

/// nginx opens a connection for each call, and two bursts could exceed a limit of 256 descriptors.
static BURST: Mutex<()> = Mutex::const_new(());

#[tokio::test]
async fn bursts_and_large_replies_pass() {
    let _alone = BURST.lock().await;
    on_both(async |transport| {
        for kind in Kind::installed() {
            let mut cluster = Cluster::start(0);
            // nginx answers no ping while the large reply waits behind the burst. That can take
            // longer than the default timeout on a busy machine, so this uses the manual's remedy.
            let server = Server::new(cluster.router(1)).keep_alive(10 * SECOND, 60 * SECOND);
            let proxy = Running::start(kind, server).await;
            let (_manager, node) = connect(proxy.client().transport(transport)).await;
            // More than either proxy's limit on concurrent streams.
            let calls = (0..300).map(|number| {
                let size = if number == 0 { 3 << 20 } else { 0 };
                node.call(Request {
                    size,
                    ..request(number)
                })
                .into_future()
            });
            for reply in soon("the replies", join_all(calls)).await {
                reply.expect("a reply");
            }
            assert_eq!(cluster.began_at(1).len(), 300);
        }
    })
    .await;
}

#[tokio::test]
async fn burst_passes_a_low_stream_limit() {
    let _alone = BURST.lock().await;
    // HAProxy exceeds the limit only if the burst arrives before the server's SETTINGS.
    let attempts = Kind::installed().flat_map(|kind| [kind; 4]);
    for kind in sample(attempts, 4) {
        let mut cluster = Cluster::start(0);
        let server = Server::new(cluster.router(1)).configure(|it| it.max_concurrent_streams(4));
        let proxy = Running::start(kind, server).await;
        let (_manager, node) = connect(proxy.client().transport(Transport::Grpc)).await;
        let calls = (0..300).map(|number| node.call(request(number)).into_future());
        for reply in soon("the replies", join_all(calls)).await {
            reply.expect("it is not refused");
        }
        assert_eq!(cluster.began_at(1).len(), 300);
    }
}

#[tokio::test]
async fn window_for_requests_has_megabytes() {
    for kind in Kind::installed() {
        if matches!(kind, Kind::HaproxyTcp) {
            // The window is the server's own, which starts small.
            continue;
        }
        let proxy = Running::start(kind, Server::new(Cluster::start(0).router(1))).await;
        let socket = TcpStream::connect(proxy.address).await.expect("it listens");
        let mut builder = h2::client::Builder::new();
        let handshake = builder
            .max_send_buffer_size(8 << 20)
            .handshake::<_, Bytes>(socket);
        let (mut sender, connection) = handshake.await.expect("HTTP/2");
        tokio::spawn(connection);
        let head = http::Request::post("http://node/stream.Gorums/NodeStream")
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        let sent = sender.send_request(head.body(()).expect("valid"), false);
        let (_response, mut body) = sent.expect("a stream");
        // HAProxy enlarges the connection's window when the first data arrives.
        let sent = body.send_data(Bytes::from_static(&[0]), false);
        sent.expect("it is open");
        body.reserve_capacity(8 << 20);
        while body.capacity() < 4 << 20 {
            let granted = soon("a larger window", poll_fn(|cx| body.poll_capacity(cx))).await;
            granted.expect("it is open").expect("it is open");
        }
    }
}

#[tokio::test]
async fn ageing_loses_no_call_beside_an_open_reply_stream() {
    for kind in Kind::installed() {
        let mut cluster = Cluster::start(0);
        let server = Server::new(cluster.router(1))
            .configure(|server| server.max_connection_age(Duration::from_millis(100)));
        let proxy = Running::start(kind, server).await;
        let (manager, node) = connect(proxy.client()).await;
        let watch = watch(&manager);
        cluster.event().await;
        let mut calls = 0;
        while proxy.backend_connections() < 4 {
            calls += 1;
            node.call(request(calls)).await.expect("no call is lost");
        }
        assert!(cluster.began_at(1).into_iter().eq(1..=calls));
        assert!(!watch.is_finished());
    }
}

#[tokio::test]
async fn vanished_client_is_noticed() {
    let tests = Kind::installed().map(async |kind| {
        let mut cluster = Cluster::start(0);
        let server = Server::new(cluster.router(1)).keep_alive(SECOND, SECOND);
        let proxy = Running::start(kind, server).await;
        let (_manager, node) = connect(proxy.client().stream_keep_alive(None)).await;
        let _call = node.call(wish(1, Wish::Cancelled)).start();
        cluster.event().await;
        proxy.front.set_paused(true);
        // HAProxy's own timeout is 30 s.
        let ended = tokio::time::timeout(20 * SECOND, cluster.event()).await;
        assert!(matches!(ended, Ok(Event::Ended { .. })), "{kind:?}");
    });
    join_all(tests).await;
}

#[tokio::test]
async fn handler_runs_once_if_the_backend_connection_breaks() {
    for kind in Kind::installed() {
        let mut cluster = Cluster::start(0);
        let proxy = Running::start(kind, Server::new(cluster.router(1))).await;
        let (_manager, node) = connect(proxy.client().transport(Transport::Grpc)).await;
        let call = node.call(wish(1, Wish::Wait)).start();
        cluster.event().await;
        proxy.back.reset();
        cluster.gate.open();
        let error = soon("the error", call.into_future())
            .await
            .expect_err("it broke");
        assert!(error.may_be_handled(), "{error}");
        assert_eq!(cluster.began_at(1), [0; 0]);
    }
}

#[tokio::test]
async fn cancelled_upload_does_not_look_complete() {
    for kind in Kind::installed().filter(|kind| *kind != Kind::HaproxyHttp) {
        let (replica, mut events) = transfer::Replica::new();
        let proxy = Running::start(kind, Server::new(TransferReplicaServer::new(replica))).await;
        let (manager, _) = connect(proxy.client()).await;
        let mut client = TransferNode::new(manager.nodes().next().expect("a node")).client();
        let content = b"first".to_vec();
        let chunks = stream::iter([Chunk { content }]).chain(stream::pending());
        let upload = tokio::spawn(async move { client.upload(chunks).await });
        assert_eq!(events.next().await, "first");
        upload.abort();
        assert_eq!(events.next().await, "Cancelled");
    }
}

#[tokio::test]
async fn request_for_another_member_is_refused() {
    on_both(async |transport| {
        for kind in Kind::installed() {
            let mut cluster = Cluster::start(0);
            let (sockets, incoming) = mpsc::unbounded();
            let system = System::builder(7, [(7, "127.0.0.1:1")]).accept(incoming);
            let system = system.await.expect("a member");
            let _running = system.serve(cluster.router(1)).expect("it serves");

            let accept = move |socket| sockets.unbounded_send(Ok(socket)).expect("it serves");
            let proxy = Running::in_front_of(kind, accept).await;
            let builder = proxy.client().transport(transport);
            let (manager, derived) = connect(builder).await;
            let given = [(NodeId::new(8), derived.as_node().address())];
            manager.set_nodes(given).expect("a valid address");
            let node = first_node(&manager.configuration());

            let error = node.call(request(1)).await.expect_err("another member");
            assert!(!error.may_be_handled(), "{error}");
            assert_eq!(cluster.past_events(), []);
        }
    })
    .await;
}
