//! Statuses that exceed the client's header size limit.

use futures::stream;
use gorums_runtime::Transport;
use prost::bytes::Bytes;
use tests::on_both;
use tests::register::ReadRequest;
use tests::replica::{Behaviour, Cluster};
use tests::spec::Count;
use tests::transfer::{Fixture, chunk};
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
