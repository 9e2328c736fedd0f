//! Statuses that exceed the client's header size limit.

use futures::stream;
use gorums_runtime::{ManagerBuilder, Transport};
use prost::bytes::Bytes;
use tests::golden::streaming::transfer_gorums::{TransferNode, TransferService};
use tests::network::Network;
use tests::raw_service::{RawResponse, RawService};
use tests::register::ReadRequest;
use tests::register::register_gorums::{RegisterNode, RegisterService};
use tests::replica::{Behaviour, Cluster};
use tests::spec::Count;
use tests::transfer::{Fixture, chunk};
use tests::{on_both, sample};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

/// Returns statuses that exceed the 16 KiB header limit, each with its expected truncation note.
fn long() -> Vec<(Status, &'static str)> {
    let mut metadata = MetadataMap::new();
    let value = MetadataValue::try_from("x".repeat(20_000)).expect("ASCII");
    metadata.insert("note", value);
    let text = |text: String| Status::failed_precondition(text);
    let details = Bytes::from(vec![7; 20_000]);
    let code = Code::FailedPrecondition;
    vec![
        (text("x".repeat(17_000)), " bytes cut] "),
        (text("é".repeat(6_000)), " bytes cut] "),
        (text("x".repeat(1_000_000)), " bytes cut] "),
        (
            Status::with_details(code, "short", details),
            "short [20000 bytes of details dropped]",
        ),
        (
            Status::with_metadata(code, "short", metadata),
            "short [20036 bytes of metadata dropped]",
        ),
    ]
}

#[tokio::test(start_paused = true)]
async fn long_status_keeps_its_code_and_notes_the_truncation() {
    on_both(async |transport| {
        for (status, note) in long() {
            let cluster = Cluster::start(transport, [Behaviour::Fail(status)]);
            let register = cluster.register(1, Count(1)).await;
            let node = register.nodes().next().expect("a node");
            let error = node.read_no_qc(ReadRequest {}).await.expect_err("it fails");
            let status = error.status();
            assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
            assert!(status.message().contains(note), "{status}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_long_error_at_the_end_of_a_stream_keeps_its_code() {
    let fixture = Fixture::start(Transport::Grpc).await;
    let chunks = stream::iter([chunk("abc"), chunk("fail at length")]);
    let replies = fixture.client().exchange(chunks).await.expect("a stream");
    let mut replies = replies.into_inner();
    assert_eq!(
        replies.message().await.expect("a chunk"),
        Some(chunk("cba"))
    );
    let status = replies.message().await.expect_err("it fails");
    assert_eq!(status.code(), Code::Aborted, "{status}");
    assert!(status.message().contains(" bytes cut] "), "{status}");
}

/// Returns the codes of calls to foreign servers, which answer `InvalidArgument` with a message of
/// `bytes`. The calls cover each of a node's connections.
async fn codes_from_foreign_servers(
    bytes: usize,
    configure: impl Fn(ManagerBuilder) -> ManagerBuilder,
) -> Vec<Code> {
    let message = "x".repeat(bytes);
    let in_headers = RawResponse::new()
        .header("grpc-status", "3")
        .header("grpc-message", &message);
    let in_trailers = RawResponse::new()
        .trailer("grpc-status", "3")
        .trailer("grpc-message", &message);

    let mut codes = Vec::new();
    for response in [in_headers, in_trailers] {
        let network = Network::new(Transport::Grpc);
        network.serve_with_tonic(1, RawService::<RegisterService>::router(response.clone()));
        network.serve_with_tonic(2, RawService::<TransferService>::router(response));
        let manager = configure(network.manager(2)).connect().await;
        let manager = manager.expect("both nodes are up");
        let node = |number| manager.node(Network::id(number)).expect("a node");

        let register = RegisterNode::new(node(1));
        for lane in ["default", "other"] {
            let read = register.read_no_qc(ReadRequest {}).with_lane(lane).await;
            codes.push(read.expect_err("the read fails").code());
        }

        let read = register.client().read_no_qc(ReadRequest {}).await;
        codes.push(read.expect_err("the read fails").code());

        let transfer = TransferNode::new(node(2));
        let upload = transfer.upload(stream::iter([chunk("abc")])).await;
        codes.push(upload.expect_err("the upload fails").code());
    }
    codes
}

#[tokio::test(start_paused = true)]
async fn max_header_size_raises_the_limit_on_responses_but_never_lowers_it() {
    const KIB: usize = 1024;
    let cases = [
        (32 * KIB, 20 * KIB, true),
        (256 * KIB, 200 * KIB, true),
        (KIB, 15 * KIB, true),
        (usize::MAX, 2048 * KIB, true),
        (32 * KIB, 200 * KIB, false),
        (16 * KIB, 200 * KIB, false),
    ];

    for (max_bytes, bytes, fits) in sample(cases, 2) {
        let on_h2 = |manager: ManagerBuilder| manager.max_header_size(max_bytes);
        let on_tonic = |manager| on_h2(manager).endpoint(|_, endpoint| endpoint);
        let mut codes = codes_from_foreign_servers(bytes, on_h2).await;
        codes.extend(codes_from_foreign_servers(bytes, on_tonic).await);

        let is_expected = |code: &Code| (*code == Code::InvalidArgument) == fits;
        assert!(
            codes.iter().all(is_expected),
            "{bytes} of {max_bytes} bytes: {codes:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn endpoint_overrides_the_limit_on_response_headers() {
    let codes = codes_from_foreign_servers(200_000, |manager| {
        manager
            .endpoint(|_, endpoint| endpoint.http2_max_header_list_size(300_000))
            .max_header_size(20_000)
    });
    assert_eq!(codes.await, [Code::InvalidArgument; 8]);
}
