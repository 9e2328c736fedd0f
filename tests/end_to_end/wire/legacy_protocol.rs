//! The protocol of Gorums v0.7 to v0.11, byte by byte.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;

use futures::channel::mpsc;
use futures::{StreamExt, stream};
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::server::{Router, StreamLimits};
use gorums_runtime::{Manager, ManagerBuilder, Server};
use h2::RecvStream;
use h2::server::SendResponse;
use prost::bytes::Bytes;
use tests::SECOND;
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::{Cluster, request};
use tokio::io::duplex;
use tonic::codegen::http;
use tonic::{Code, Status};

const PATH: &str = "/ordering.Gorums/NodeStream";
const CONTENT_TYPE: &str = "application/grpc+gorums";

/// Call 1 with the payload `number: 7`. Our reply has the same bytes.
const CALL: &[u8] = b"\0\0\0\0\x1e\x1a\x08\x01\x12\x16numbered.Numbered.Call\x02\x08\x07";
/// An empty payload keeps its length.
const EMPTY_CALL: &[u8] = b"\0\0\0\0\x1c\x1a\x08\x02\x12\x16numbered.Numbered.Call\0";
/// Call 1 with the metadata `token: t`, as v0.9 and later send it.
const CALL_WITH_TOKEN: &[u8] = b"\0\0\0\0\x2a\x26\x08\x01\x12\x16numbered.Numbered.Call\x22\x0a\x0a\x05token\x12\x01t\x02\x08\x07";
/// The failure of call 1 with `PermissionDenied` and the text "no".
const DENIED: &[u8] =
    b"\0\0\0\0\x24\x22\x08\x01\x12\x16numbered.Numbered.Call\x1a\x06\x08\x07\x12\x02no\0";

async fn read_to_end(body: &mut RecvStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some(data) = body.data().await {
        bytes.extend(data.expect("data"));
    }
    bytes
}

/// Sends `requests` as a Go client would, and returns the replies and the stream's status code.
async fn exchange(router: Router, requests: &[&[u8]]) -> (Vec<u8>, Code) {
    let (client, server) = duplex(1 << 16);
    let incoming = stream::iter([io::Result::Ok(server)]).chain(stream::pending());
    tokio::spawn(Server::new(router).serve_connections(incoming, pending()));
    let (mut client, connection) = h2::client::handshake(client).await.expect("HTTP/2");
    tokio::spawn(connection);
    let head = http::Request::post(format!("http://node{PATH}"))
        .header("content-type", CONTENT_TYPE)
        .body(());
    let (response, mut body) = client
        .send_request(head.expect("valid"), false)
        .expect("a stream");
    body.send_data(requests.concat().into(), true)
        .expect("it is open");
    let (head, mut body) = response.await.expect("a response").into_parts();
    assert_eq!(head.headers["content-type"], CONTENT_TYPE);
    let replies = read_to_end(&mut body).await;
    let trailers = body.trailers().await.ok().flatten().expect("trailers");
    (
        replies,
        Code::from_bytes(trailers["grpc-status"].as_bytes()),
    )
}

type RawStream = (http::Request<RecvStream>, SendResponse<Bytes>);

/// Returns a builder whose only node passes its streams to the test.
fn raw_server() -> (ManagerBuilder, mpsc::UnboundedReceiver<RawStream>) {
    let (sender, streams) = mpsc::unbounded();
    let builder = Manager::builder()
        .address("127.0.0.1:1")
        .connector(move |_: SocketAddr| {
            let ((client, server), sender) = (duplex(1 << 16), sender.clone());
            tokio::spawn(async move {
                let mut connection = h2::server::handshake(server).await.expect("HTTP/2");
                while let Some(Ok(stream)) = connection.accept().await {
                    sender.unbounded_send(stream).expect("the test runs");
                }
            });
            ready(io::Result::Ok(client))
        });
    (builder, streams)
}

fn response(headers: &[(&str, &str)]) -> http::Response<()> {
    let head = http::Response::builder().header("content-type", CONTENT_TYPE);
    let head = headers
        .iter()
        .fold(head, |head, &(name, value)| head.header(name, value));
    head.body(()).expect("valid")
}

async fn connect(builder: ManagerBuilder) -> (Manager, NumberedNode) {
    let manager = builder.connect_lazy().await.expect("a manager");
    let node = NumberedNode::new(manager.nodes().next().expect("a node").clone());
    (manager, node)
}

#[tokio::test(start_paused = true)]
async fn server_replies_in_the_legacy_framing() {
    let replies = exchange(Cluster::start(0).router(1), &[CALL, EMPTY_CALL]).await;
    assert_eq!(replies, ([CALL, EMPTY_CALL].concat(), Code::Ok));
}

struct RequireToken;

impl ServerInterceptor for RequireToken {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        if !call.context().metadata().contains_key("token") {
            return Err(Status::permission_denied("no"));
        }
        next.run(call).await
    }
}

#[tokio::test(start_paused = true)]
async fn interceptors_authenticate_legacy_calls() {
    let router = Cluster::start(0).router(1).intercept(RequireToken);
    let replies = exchange(router, &[CALL, CALL_WITH_TOKEN]).await;
    assert_eq!(replies, ([DENIED, CALL].concat(), Code::Ok));
}

#[tokio::test(start_paused = true)]
async fn bad_framing_ends_the_stream_after_the_valid_calls() {
    let bad: [&[u8]; 5] = [
        b"\0\0\0\0\0",
        b"\0\0\0\0\x02\x09\0",
        b"\0\0\0\0\x02\0\x09",
        &CALL[..3],
        &CALL[..9],
    ];
    for message in bad {
        let replies = exchange(Cluster::start(0).router(1), &[CALL, message]).await;
        assert_eq!(replies, (CALL.to_vec(), Code::Internal), "{message:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn client_sends_only_calls_in_the_legacy_framing() {
    let (builder, mut streams) = raw_server();
    let (_manager, node) = connect(builder.legacy_protocol()).await;
    let call = node.call(request(7)).start();
    let (mut stream, mut respond) = streams.next().await.expect("a stream");
    assert_eq!(stream.uri().path(), PATH);
    assert_eq!(stream.headers()["content-type"], CONTENT_TYPE);
    let mut next = async || stream.body_mut().data().await.expect("open").expect("data");
    assert_eq!(next().await, CALL);
    let mut replies = respond.send_response(response(&[]), false).expect("open");
    replies.send_data(DENIED.into(), false).expect("open");
    assert_eq!(
        call.await.expect_err("denied").code(),
        Code::PermissionDenied
    );
    tokio::time::timeout(SECOND, node.call(request(0)))
        .await
        .expect_err("no reply");
    assert_eq!(next().await, EMPTY_CALL);
    tokio::time::timeout(SECOND, next())
        .await
        .expect_err("no cancellation");
}

#[tokio::test(start_paused = true)]
async fn shutdown_confirms_one_way_messages_by_a_half_close() {
    for (message, is_confirmed) in [("EOF", true), ("crashed", false)] {
        let (builder, mut streams) = raw_server();
        let (manager, node) = connect(builder.legacy_protocol()).await;
        node.unicast(request(7)).await.expect("it is sent");
        let (mut stream, mut respond) = streams.next().await.expect("a stream");
        let server = async {
            assert!(
                read_to_end(stream.body_mut())
                    .await
                    .ends_with(b"Unicast\x02\x08\x07")
            );
            let status = response(&[("grpc-status", "2"), ("grpc-message", message)]);
            respond.send_response(status, true).expect("open");
        };
        let (result, ()) = futures::join!(manager.shutdown(SECOND), server);
        assert_eq!(result.is_ok(), is_confirmed, "{result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn protocol_mismatch_names_the_option() {
    for (is_legacy, advice) in [(false, "use"), (true, "remove")] {
        let (builder, mut streams) = raw_server();
        let (_manager, node) = connect(if is_legacy {
            builder.legacy_protocol()
        } else {
            builder
        })
        .await;
        let call = node.call(request(7)).start();
        let (_stream, mut respond) = streams.next().await.expect("a stream");
        respond
            .send_response(response(&[("grpc-status", "12")]), true)
            .expect("open");
        let error = call.await.expect_err("unimplemented").to_string();
        assert!(
            error.contains(&format!("{advice} ManagerBuilder::legacy_protocol")),
            "{error}"
        );
    }
}

#[tokio::test]
async fn size_and_stream_limits_apply_to_legacy_streams() {
    let router = Cluster::start(0)
        .router(1)
        .stream_limits(StreamLimits::new().streams_per_address(1));
    let server = Server::new(router)
        .bind("127.0.0.1:0")
        .await
        .expect("a port")
        .start();
    let builder = Manager::builder()
        .address(server.listen_address())
        .max_message_size(300_000)
        .legacy_protocol();
    let (_manager, node) = connect(builder.clone()).await;
    let call = |size| node.call(Request { size, ..request(1) });
    // Over the client's limit, and over the server's.
    for size in [1 << 20, 5 << 20] {
        assert_eq!(
            call(size).await.expect_err("too large").code(),
            Code::OutOfRange
        );
    }
    assert_eq!(call(200_000).await.expect("a reply").padding.len(), 200_000);
    let (_manager, second) = connect(builder).await;
    let error = second
        .call(request(1))
        .await
        .expect_err("one stream only")
        .to_string();
    assert!(error.contains("streams_per_address"), "{error}");
}
