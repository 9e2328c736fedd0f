//! What a reset or the end of a response proves about its requests.

use futures::future::join_all;
use gorums_runtime::testing::{Servers, Socket};
use gorums_runtime::{NodeId, Server, Transport};
use prost::bytes::Bytes;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, on_both};
use tokio::time::{Instant, sleep};
use tonic::codegen::http::Response;

use crate::proxies::connect;
use crate::proxies::mock::{Proxy, client, link};

/// Accepts a node stream and sends GOAWAY. Discards the requests, and ends the response without a
/// status.
async fn stop_softly(socket: Socket) {
    let mut connection = h2::server::handshake(socket).await.expect("HTTP/2");
    while let Some(Ok((request, mut respond))) = connection.accept().await {
        connection.graceful_shutdown();
        tokio::spawn(async move {
            let head = Response::builder()
                .header("content-type", "application/grpc")
                .header("gorums-ext", "1")
                .header("gorums-follows", "1");
            let head = head.body(()).expect("valid");
            let mut replies = respond.send_response(head, false).ok()?;
            let mut requests = request.into_body();
            while let Some(Ok(_)) = requests.data().await {}
            replies.send_data(Bytes::new(), true).ok()
        });
    }
}

#[tokio::test(start_paused = true)]
async fn stream_that_ends_without_a_status_confirms_no_message() {
    let builder = client(link(), |socket| drop(tokio::spawn(stop_softly(socket))));
    let (manager, node) = connect(builder).await;
    let sent = join_all((0..10).map(|number| node.unicast(request(number)).into_future())).await;
    assert!(sent.iter().all(Result::is_ok));
    sleep(SECOND).await;
    assert_eq!(manager.nodes().next().expect("a node").lost_messages(), 10);
}

#[tokio::test(start_paused = true)]
async fn plain_grpc_response_without_a_status_is_an_error() {
    let cluster = Cluster::start(0);
    let proxy = Proxy {
        drops_trailers: true,
        ..Proxy::new()
    };
    let builder = proxy.start([Server::new(cluster.router(1))]);
    let (manager, node) = connect(builder.transport(Transport::Grpc)).await;
    node.call(request(1)).await.expect_err("no status");
    let streamed = Request {
        size: 1,
        ..request(2)
    };
    let replies = node.client().watch(streamed).await;
    let mut replies = replies.expect("a response").into_inner();
    replies.message().await.expect("a reply");
    replies.message().await.expect_err("no status");
    let numbered = NumberedConfiguration::new(manager.configuration());
    let sent = numbered.multicast_stream(request(3)).await;
    sent.expect("it is sent");
    let mut errors = manager.node_errors();
    manager
        .shutdown(SECOND)
        .await
        .expect("a receipt confirms the message");
    assert_eq!(tests::reported(&mut errors).len(), 1, "no status");
}

#[tokio::test(start_paused = true)]
async fn request_is_not_resent_when_the_backend_connection_breaks() {
    on_both(async |transport| {
        let (mut cluster, proxy) = (Cluster::start(0), Proxy::new());
        let builder = proxy.start([Server::new(cluster.router(1))]);
        let (_manager, node) = connect(builder.transport(transport)).await;
        // A node stream has response headers at once, unless they are lost.
        proxy.back.reversed().set_paused(true);
        let call = node.call(wish(1, Wish::Release)).start();
        cluster.event().await;
        proxy.back.reset();
        proxy.back.reversed().set_paused(false);
        cluster.gate.open();
        let error = call.await.expect_err("the connection broke");
        assert!(error.may_be_handled(), "{error}");
        assert!(error.to_string().contains("may have forwarded"), "{error}");
        sleep(SECOND).await;
        assert_eq!(cluster.began_at(1), [0; 0]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn graceful_shutdown_delivers_a_reply_that_the_proxy_still_buffers() {
    let mut cluster = Cluster::start(0);
    let proxy = Proxy {
        front: link().with_rate(8_000_000),
        resets_open_requests: true,
        ..Proxy::new()
    };
    let servers = Servers::start([(cluster.router(1), link())]);
    let (server, back) = (servers.clone(), proxy.back.clone());
    let builder = proxy.with(move || server.connect(NodeId::new(1), &back).ok());
    let (_manager, node) = connect(builder).await;
    let large = Request {
        size: 3 << 20,
        ..request(1)
    };
    let call = node.call(large).start();
    cluster.event().await;
    let start = Instant::now();
    let (reply, stopped) = tokio::join!(call, servers.shutdown(NodeId::new(1)));
    reply.expect("the reply arrives");
    stopped.expect("the server stops");
    assert!(start.elapsed() < 4 * SECOND, "{:?}", start.elapsed());
}
