//! Calls that end with an HTTP/2 error rather than a gRPC status.

use std::time::Duration;

use gorums_runtime::{Backoff, Manager, Transport};
use h2::Reason;
use prost::bytes::Bytes;
use tests::golden::streaming::Receipt;
use tests::golden::streaming::transfer_gorums::TransferNode;
use tests::on_both;
use tests::register::ReadRequest;
use tests::register::register_gorums::{RegisterConfiguration, RegisterNode};
use tests::replica::{Behaviour, Cluster, Gate};
use tests::spec::Count;
use tokio::io::DuplexStream;
use tonic::{Code, Status};

const REASONS: [Reason; 8] = [
    Reason::NO_ERROR,
    Reason::PROTOCOL_ERROR,
    Reason::INTERNAL_ERROR,
    Reason::STREAM_CLOSED,
    Reason::REFUSED_STREAM,
    Reason::CANCEL,
    Reason::ENHANCE_YOUR_CALM,
    Reason::INADEQUATE_SECURITY,
];

/// How a server ends each call.
#[derive(Clone, Copy, Debug)]
enum Ends {
    /// With RST_STREAM.
    Stream(Reason),
    /// With RST_STREAM after the response headers.
    Response(Reason),
    /// With GOAWAY.
    Connection(Reason),
}

async fn serve(connection: DuplexStream, ends: Ends) -> Result<(), h2::Error> {
    let mut connection = h2::server::handshake(connection).await?;
    while let Some(call) = connection.accept().await {
        let (_request, mut respond) = call?;
        match ends {
            Ends::Stream(reason) => respond.send_reset(reason),
            Ends::Response(reason) => {
                let response = tonic::codegen::http::Response::builder()
                    .header("content-type", "application/grpc")
                    .body(())
                    .expect("a response");
                let mut body = respond.send_response(response, false)?;
                body.send_data(Bytes::from_static(b"\0\0\0"), false)?;
                body.send_reset(reason);
            }
            Ends::Connection(reason) => connection.abrupt_shutdown(reason),
        }
    }
    Ok(())
}

/// A manager of one node, which ends calls in this way.
async fn manager(transport: Transport, ends: Ends) -> Manager {
    let pause = Duration::from_millis(1);
    let builder = Manager::builder()
        .transport(transport)
        .address("10.0.0.1:4000")
        .backoff(Backoff::new(pause, pause))
        .connector(move |_| async move {
            let (client, server) = tokio::io::duplex(64 * 1024);
            // Connection errors are expected here.
            tokio::spawn(async move { drop(serve(server, ends).await) });
            Ok(client)
        });
    builder.connect_lazy().await.expect("a manager")
}

fn ways() -> impl Iterator<Item = Ends> {
    REASONS.into_iter().flat_map(|reason| {
        [
            Ends::Stream(reason),
            Ends::Response(reason),
            Ends::Connection(reason),
        ]
    })
}

#[tokio::test(start_paused = true)]
async fn every_http2_error_maps_to_unavailable() {
    on_both(async |transport| {
        for ends in ways() {
            let manager = manager(transport, ends).await;
            let node = manager.nodes().next().expect("a node");
            let error = RegisterNode::new(node).read_no_qc(ReadRequest {}).await;
            let error = error.expect_err("it is ended");
            assert_eq!(error.code(), Code::Unavailable, "{ends:?}: {error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn every_http2_error_maps_to_unavailable_on_a_node_channel() {
    for ends in ways() {
        let manager = manager(Transport::Grpc, ends).await;
        let node = manager.nodes().next().expect("a node");
        let mut client = TransferNode::new(node).client();
        let status = client.confirm(Receipt::default()).await;
        let status = status.expect_err("it is ended");
        assert_eq!(status.code(), Code::Unavailable, "{ends:?}: {status}");
        let status = match client.download(Receipt::default()).await {
            Err(status) => status,
            Ok(replies) => {
                let reply = replies.into_inner().message().await;
                reply.expect_err("it is ended")
            }
        };
        assert_eq!(status.code(), Code::Unavailable, "{ends:?}: {status}");
    }
}

#[tokio::test(start_paused = true)]
async fn request_whose_stream_is_reset_may_be_handled() {
    on_both(async |transport| {
        for ends in ways() {
            let manager = manager(transport, ends).await;
            let node = manager.nodes().next().expect("a node");
            let error = RegisterNode::new(node).read_no_qc(ReadRequest {}).await;
            let error = error.expect_err("it is ended");
            assert!(error.may_be_handled(), "{ends:?}: {error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn connection_failure_means_not_handled() {
    on_both(async |transport| {
        let builder = Manager::builder().transport(transport);
        let unreachable = builder.address("10.0.0.1:4000").connector(|_| async {
            Err::<DuplexStream, _>(std::io::Error::from(std::io::ErrorKind::ConnectionRefused))
        });
        let manager = unreachable.connect_lazy().await.expect("a manager");
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(1));
        let error = register.read(ReadRequest {}).await.expect_err("no node");
        assert!(!error.may_be_handled(), "{error}");
        // During the back-off, the next call fails with the same error.
        let node = register.nodes().next().expect("a node");
        let error = node.read_no_qc(ReadRequest {}).await.expect_err("no node");
        assert!(!error.may_be_handled(), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dispatched_request_may_be_handled() {
    on_both(async |transport| {
        for behaviour in [
            Behaviour::Fail(Status::unavailable("later")),
            Behaviour::AnswerAfter(Gate::closed()),
        ] {
            let cluster = Cluster::start(transport, [behaviour]);
            let register = cluster.register(1, Count(1)).await;
            let call = register
                .read(ReadRequest {})
                .with_timeout(Duration::from_secs(1));
            let error = call.await.expect_err("it is not answered");
            assert!(error.may_be_handled(), "{error}");
        }
    })
    .await;
}
