//! The server's checks of request metadata.

use gorums_runtime::server::StreamLimits;
use tonic::Code;

use crate::wire::key;
use crate::wire::message::{INVALID_ENTRIES, Message, request};
use crate::wire::raw_client::{EXTENDED, RawClient};
use crate::wire::replica::Replica;

/// A request with `entries` entries, whose handler reports its metadata.
fn with_entries(number: u64, method: &str, entries: usize) -> Message {
    let message = request(number, method).with(&key("context"));
    (0..entries).fold(message, |message, index| {
        message.entry(&format!("key-{index}"), "v")
    })
}

#[tokio::test(start_paused = true)]
async fn too_many_metadata_entries_fail_only_their_request() {
    let (replica, mut events) = Replica::new();
    let replicas = replica.start().await;
    let mut client = RawClient::open(&replicas, &[]).await.expect("a stream");
    for (method, entries) in [
        ("ReadQC", StreamLimits::METADATA_ENTRIES + 1),
        // More than a `HeaderMap` can hold.
        ("ReadQC", 25_000),
        ("WriteMulticast", 25_000),
        ("Nope", 25_000),
    ] {
        client.send(with_entries(1, method, entries).bytes());
        let reply = Message::of(&client.reply().await);
        let status = reply.status.clone().expect("it is refused");
        assert_eq!(status.code, Code::ResourceExhausted as i32, "{method}");
        let failed = request(1, method).failed(status.code, &status.message);
        assert_eq!(reply, failed);
    }
    client.send(with_entries(2, "ReadQC", StreamLimits::METADATA_ENTRIES).bytes());
    assert_eq!(client.reply().await, request(2, "ReadQC").bytes());
    assert_eq!(events.next().await, "None None");
    assert!(events.past().is_empty(), "a request was handled");
}

#[tokio::test(start_paused = true)]
async fn too_many_metadata_bytes_fail_only_their_request() {
    let (replica, mut events) = Replica::new();
    let replicas = replica.start().await;
    let client = RawClient::open(&replicas, &EXTENDED).await;
    let mut client = client.expect("a stream");
    // The key and the value each have a one-byte tag. Their length prefixes take 1 and 3 bytes.
    let max = StreamLimits::METADATA_BYTES - "trace".len() - 2 - 4;
    for (number, bytes) in [(1, max + 1), (2, max)] {
        let read = request(number, "ReadQC").with(&key("k"));
        client.send(read.entry("trace", &"x".repeat(bytes)).bytes());
    }
    let reply = Message::of(&client.reply().await);
    let status = reply.status.expect("it is refused");
    assert_eq!(status.code, Code::ResourceExhausted as i32);
    assert_eq!(client.reply().await, request(2, "ReadQC").bytes());
    assert!(events.past().is_empty(), "unexpected event");
}

#[tokio::test(start_paused = true)]
async fn cancel_with_too_many_entries_still_cancels() {
    let (replica, mut events) = Replica::new();
    let replicas = replica.start().await;
    let client = RawClient::open(&replicas, &EXTENDED).await;
    let mut client = client.expect("a stream");
    client.send(request(1, "ReadQC").with(&key("wait")).bytes());
    assert_eq!(events.next().await, "waiting");
    let cancel = crate::wire::message::cancel(1);
    let cancel = (0..1000).fold(cancel, |cancel, _| cancel.entry("padding", ""));
    client.send(cancel.bytes());
    assert_eq!(events.next().await, "cancelled");
    client.half_close();
    client.end().await.expect("no reply");
}

#[tokio::test(start_paused = true)]
async fn invalid_metadata_value_fails_only_its_request() {
    let (replica, mut events) = Replica::new();
    let replicas = replica.start().await;
    let mut client = RawClient::open(&replicas, &[]).await.expect("a stream");

    for (name, value) in INVALID_ENTRIES {
        for method in ["ReadQC", "WriteMulticast"] {
            let invalid = request(1, method).with(&key("context")).entry(name, value);
            client.send(invalid.bytes());

            let reply = Message::of(&client.reply().await);
            let status = reply.status.expect("the request is refused");
            assert_eq!(status.code, Code::InvalidArgument as i32, "{value:?}");
            assert!(status.message.contains(name), "{}", status.message);
        }
    }
    assert!(events.past().is_empty(), "a request was handled");

    let padded_or_not = [
        ("trace-bin", "//4="),
        ("trace-bin", "//4"),
        ("trace-bin", ""),
    ];
    for (name, value) in padded_or_not.into_iter().chain([("trace", "æ\tø")]) {
        client.send(request(2, "ReadQC").entry(name, value).bytes());
        assert_eq!(client.reply().await, request(2, "ReadQC").bytes());
    }
}
