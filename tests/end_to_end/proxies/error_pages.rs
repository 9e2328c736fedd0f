//! Mapping of non-gRPC HTTP responses, such as proxy error pages, to gRPC status codes.

use gorums_runtime::{Manager, Transport};
use prost::bytes::Bytes;
use tests::golden::streaming::Receipt;
use tests::golden::streaming::transfer_gorums::TransferNode;
use tests::on_both;
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterNode;
use tokio::io::DuplexStream;
use tonic::Code;
use tonic::codegen::http::{Response, StatusCode};

/// Answers each call with an HTML page.
async fn serve(connection: DuplexStream, status: StatusCode) -> Result<(), h2::Error> {
    let mut connection = h2::server::handshake(connection).await?;
    while let Some(call) = connection.accept().await {
        let (_request, mut respond) = call?;
        let response = Response::builder()
            .status(status)
            .header("content-type", "text/html")
            .body(())
            .expect("a response");
        let mut body = respond.send_response(response, false)?;
        body.send_data(Bytes::from_static(b"<html>No backend.</html>"), true)?;
    }
    Ok(())
}

async fn manager(transport: Transport, status: StatusCode) -> Manager {
    let builder = Manager::builder()
        .transport(transport)
        .address("10.0.0.1:4000")
        .connector(move |_| async move {
            let (client, server) = tokio::io::duplex(64 * 1024);
            tokio::spawn(serve(server, status));
            Ok(client)
        });
    builder.connect_lazy().await.expect("a manager")
}

/// Each HTTP status with its expected gRPC code and message prefix.
const PAGES: [(u16, Code, &str); 8] = [
    (200, Code::Unknown, "the node answered with \"text/html\" "),
    (
        400,
        Code::Internal,
        "the node answered with the HTTP status 400 ",
    ),
    (
        401,
        Code::Unauthenticated,
        "the node answered with the HTTP status 401 ",
    ),
    (
        403,
        Code::PermissionDenied,
        "the node answered with the HTTP status 403 ",
    ),
    (
        404,
        Code::Unimplemented,
        "the node answered with the HTTP status 404 ",
    ),
    (
        429,
        Code::Unavailable,
        "the node answered with the HTTP status 429 ",
    ),
    (
        502,
        Code::Unavailable,
        "the node answered with the HTTP status 502 ",
    ),
    (
        500,
        Code::Unknown,
        "the node answered with the HTTP status 500 ",
    ),
];

#[tokio::test(start_paused = true)]
async fn http_status_maps_to_the_grpc_code() {
    on_both(async |transport| {
        for (page, code, text) in PAGES {
            let page = StatusCode::from_u16(page).expect("a status");
            let manager = manager(transport, page).await;
            let node = manager.nodes().next().expect("a node");
            let error = RegisterNode::new(node.clone()).read_no_qc(ReadRequest {});
            let error = error.await.expect_err("it is a page");
            assert_eq!(error.code(), code, "{error}");
            assert!(error.status().message().starts_with(text), "{error}");

            let mut client = TransferNode::new(node).client();
            let status = client.confirm(Receipt::default()).await;
            let status = status.expect_err("it is a page");
            assert_eq!(status.code(), code, "{status}");
            assert!(status.message().starts_with(text), "{status}");
            let replies = client.download(Receipt::default()).await;
            assert_eq!(replies.expect_err("it is a page").code(), code);
        }
    })
    .await;
}
