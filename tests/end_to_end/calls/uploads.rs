//! Request streams. A handler must never mistake an interrupted upload for a complete one.

use futures::stream::{self, StreamExt};
use gorums_runtime::Transport;
use tests::golden::streaming::transfer_client::TransferClient;
use tests::golden::streaming::transfer_gorums::TransferReplicaServer;
use tests::network::Network;
use tests::transfer::{Fixture, Replica, chunk};
use tests::{SECOND, on_both, soon};
use tokio::sync::oneshot;
use tonic::Code;
use tonic::codegen::http::Version;

/// The methods with a stream of requests.
#[derive(Clone, Copy, Debug)]
enum Shape {
    ClientStreaming,
    Bidirectional,
}

const SHAPES: [Shape; 2] = [Shape::ClientStreaming, Shape::Bidirectional];

#[tokio::test(start_paused = true)]
async fn server_timeout_releases_the_client_while_the_handler_is_blocked() {
    for shape in SHAPES {
        let (replica, mut events) = Replica::new();
        let network = Network::new(Transport::Grpc);
        let server = TransferReplicaServer::new(replica).timeout(SECOND);
        network.serve(1, server);
        let manager = network.manager(1).connect().await.expect("it is up");
        let node = manager.node(Network::id(1)).expect("the node");
        let mut client = TransferClient::new(node.channel());
        let (held, sending) = oneshot::channel::<()>();
        let chunks = stream::once(async { chunk("wait to go on") });
        let chunks = chunks.chain(stream::once(async move {
            let _held = held;
            std::future::pending().await
        }));
        let outcome = match shape {
            Shape::ClientStreaming => client.upload(chunks).await.map(drop),
            Shape::Bidirectional => {
                let replies = client.exchange(chunks).await.expect("a stream");
                replies.into_inner().message().await.map(drop)
            }
        };
        let status = outcome.expect_err("too late");
        assert_eq!(status.code(), Code::DeadlineExceeded);
        assert_eq!(events.next().await, "wait to go on");
        // The handler still waits, and does not read.
        soon("the end of the client's stream", sending)
            .await
            .expect_err("it is dropped");
        assert_eq!(events.past(), Vec::<String>::new());
    }
}

/// Some proxies signal a client disconnect with RST_STREAM(NO_ERROR).
#[tokio::test(start_paused = true)]
async fn reset_with_no_error_cancels_the_upload() {
    for path in ["Upload", "Exchange"] {
        let (replica, mut events) = Replica::new();
        let network = Network::new(Transport::Grpc);
        network.serve(1, TransferReplicaServer::new(replica));
        let address = Network::address(1).parse().expect("an address");
        let connection = network.clone().connect(address).await.expect("it is up");
        let (client, connection) = h2::client::handshake(connection).await.expect("HTTP/2");
        tokio::spawn(connection);
        let mut client = client.ready().await.expect("a connection");
        let request =
            tonic::codegen::http::Request::post(format!("http://a/streaming.Transfer/{path}"))
                .version(Version::HTTP_2)
                .header("content-type", "application/grpc")
                .body(());
        let request = request.expect("a request");
        let (_response, mut body) = client.send_request(request, false).expect("it is sent");
        let message = b"\0\0\0\0\x05\x0a\x03one";
        body.send_data(message.as_slice().into(), false)
            .expect("it is sent");
        assert_eq!(events.next().await, "one");
        body.send_reset(h2::Reason::NO_ERROR);
        assert_eq!(events.next().await, "Cancelled", "{path}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_takes_options_and_fails_as_other_calls_do() {
    on_both(async |transport| {
        let Fixture {
            manager,
            node,
            mut events,
            ..
        } = Fixture::start(transport).await;
        let chunks = stream::iter([chunk("one"), chunk("three")]);
        assert_eq!(node.upload(chunks).await.expect("a reply").length, 8);
        for event in ["one", "three", "the end"] {
            assert_eq!(events.next().await, event);
        }
        let unfinished = || stream::iter([chunk("one")]).chain(stream::pending());
        let late = node.upload(unfinished()).with_timeout(SECOND).await;
        assert_eq!(late.expect_err("it ends").code(), Code::DeadlineExceeded);
        let dropped = node.upload(unfinished()).start();
        for event in ["one", "Cancelled", "one"] {
            assert_eq!(events.next().await, event);
        }
        drop(dropped);
        assert_eq!(events.next().await, "Cancelled");
        manager.close();
        let error = node.upload(unfinished()).await.expect_err("it is closed");
        assert_eq!(error.node_id(), node.id());
        assert_eq!(error.code(), Code::Unavailable);
    })
    .await;
}
