//! The client's use of protocol extensions, with nodes that announce them and with Go nodes.

use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::{Backoff, Manager, Transport};
use prost::bytes::Bytes;
use tests::golden::proto::storage_gorums::StorageConfiguration;
use tests::network::Network;
use tests::settle;
use tonic::{Code, Status};

use crate::wire::bytes::hex;
use crate::wire::message::Message;
use crate::wire::raw_server::{Kind, RawNode, RawStream};
use crate::wire::{key, storage, value};

/// Completes one call, so that the client knows which extensions the node supports.
async fn negotiated(kind: Kind) -> (Network, RawNode, RawStream, Manager, StorageConfiguration) {
    let network = Network::new(Transport::NodeStream);
    let mut node = RawNode::serve(&network, 1, kind);
    let (manager, storage) = storage(&network, 1).await;
    let stream = negotiate(&mut node, &storage).await;
    (network, node, stream, manager, storage)
}

async fn negotiate(node: &mut RawNode, storage: &StorageConfiguration) -> RawStream {
    let call = storage.read_qc(key("k"));
    let reading = tokio::spawn(async { call.first().await });
    let mut stream = node.stream().await;
    let request = stream.request().await;
    stream.reply(&Message::reply_to(&request).with(&value("v")));
    reading.await.expect("no panic").expect("a reply");
    stream
}

/// Makes a call and drops it once it is sent. Returns its request.
async fn send_and_cancel(stream: &mut RawStream, storage: &StorageConfiguration) -> Bytes {
    let call = storage.read_qc(key("k"));
    let reading = tokio::spawn(async { call.first().await });
    let request = stream.request().await;
    reading.abort();
    assert!(reading.await.expect_err("aborted").is_cancelled());
    request
}

#[tokio::test(start_paused = true)]
async fn dropped_call_sends_a_cancel_if_the_node_has_extensions() {
    let (_network, _node, mut stream, manager, storage) = negotiated(Kind::Extended).await;
    let request = send_and_cancel(&mut stream, &storage).await;
    let number = Message::of(&request).message_seq_no;
    let cancel = Message {
        message_seq_no: number,
        ..Message::default()
    };
    let sent = stream.request().await;
    assert_eq!(sent, cancel.entry("gorums-cancel", "").bytes());
    // After the number, the entry has the key "gorums-cancel", and no value.
    assert!(sent.ends_with(&hex("220f0a0d676f72756d732d63616e63656c")));
    assert_eq!(manager.calls_in_flight(), 0);
}

#[tokio::test(start_paused = true)]
async fn expired_call_sends_a_cancel() {
    let (_network, _node, mut stream, _manager, storage) = negotiated(Kind::Extended).await;
    let call = storage.read_qc(key("k")).first();
    let reading = tokio::spawn(async { call.with_timeout(Duration::from_millis(50)).await });
    let request = Message::of(&stream.request().await);
    let cancel = Message {
        message_seq_no: request.message_seq_no,
        ..Message::default()
    };
    let cancel = cancel.entry("gorums-cancel", "");
    assert_eq!(stream.request().await, cancel.bytes());
    let error = reading.await.expect("no panic").expect_err("no reply");
    assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
}

#[tokio::test(start_paused = true)]
async fn no_cancel_is_sent_to_a_go_node() {
    let (_network, _node, mut stream, manager, storage) = negotiated(Kind::Go).await;
    send_and_cancel(&mut stream, &storage).await;
    let call = storage.read_qc(key("k")).first();
    let call = call.with_timeout(Duration::from_millis(50));
    let reading = tokio::spawn(async { call.await });
    stream.request().await;
    let error = reading.await.expect("no panic").expect_err("no reply");
    assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
    settle().await;
    assert_eq!(stream.request_now(), None);
    assert_eq!(manager.calls_in_flight(), 0);
}

#[tokio::test(start_paused = true)]
async fn extensions_are_renegotiated_after_a_reconnect() {
    let network = Network::new(Transport::NodeStream);
    let mut old = RawNode::serve(&network, 1, Kind::Extended);
    let manager = network.manager(1);
    let manager = manager.backoff(Backoff::new(Duration::ZERO, Duration::ZERO));
    let manager = manager.connect_lazy().await.expect("a manager");
    let storage = StorageConfiguration::new(manager.configuration());
    let stream = negotiate(&mut old, &storage).await;
    network.kill(1);
    drop((stream, old));
    let mut new = RawNode::serve(&network, 1, Kind::Go);
    settle().await;

    // Cancel the call before the node has sent its headers.
    let call = storage.read_qc(key("k"));
    let reading = tokio::spawn(async { call.first().await });
    let mut stream = new.stream().await;
    stream.request().await;
    reading.abort();
    assert!(reading.await.expect_err("aborted").is_cancelled());
    settle().await;
    assert_eq!(stream.request_now(), None);
}

#[tokio::test(start_paused = true)]
async fn end_marker_ends_a_reply_stream() {
    let (_network, _node, mut stream, _manager, storage) = negotiated(Kind::Extended).await;
    let mut responses = storage.read_correctable(key("k")).responses();
    let (first, request) = tokio::join!(
        async {
            let (_, first) = responses.next().await.expect("a reply");
            first.expect("a reply")
        },
        async {
            let request = stream.request().await;
            stream.reply(&Message::reply_to(&request).with(&value("first")));
            request
        }
    );
    assert_eq!(first, value("first"));
    stream.reply(&Message::reply_to(&request).entry("gorums-end", ""));
    assert!(responses.next().await.is_none());
    settle().await;
    assert_eq!(stream.request_now(), None, "there is nothing to cancel");
}

#[tokio::test(start_paused = true)]
async fn a_stream_of_replies_ends_with_the_status_in_its_marker() {
    let (_network, _node, mut stream, manager, storage) = negotiated(Kind::Extended).await;
    let mut responses = storage.read_correctable(key("k")).responses();
    let (error, ()) = tokio::join!(
        async {
            let (_, outcome) = responses.next().await.expect("an error");
            outcome.expect_err("an error")
        },
        async {
            let reply = Message::reply_to(&stream.request().await);
            let failed = reply.failed(Code::Aborted as i32, "no more");
            stream.reply(&failed.entry("gorums-end", ""));
        }
    );
    assert_eq!(error.code(), Code::Aborted);
    assert!(responses.next().await.is_none());
    assert_eq!(manager.ignored_replies(), 0);
}

#[tokio::test(start_paused = true)]
async fn go_reply_stream_ends_at_the_deadline() {
    let (_network, _node, mut stream, manager, storage) = negotiated(Kind::Go).await;
    let call = storage
        .read_correctable(key("k"))
        .replies_so_far()
        .quorum(|_| None::<()>);
    let call = call.with_timeout(Duration::from_millis(50));
    let reading = tokio::spawn(async { call.await });
    let request = stream.request().await;
    stream.reply(&Message::reply_to(&request).with(&value("first")));
    stream.reply(&Message::reply_to(&request).with(&value("second")));
    let error = reading.await.expect("no panic").expect_err("no decision");
    assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
    stream.reply(&Message::reply_to(&request).with(&value("late")));
    settle().await;
    assert_eq!(manager.ignored_replies(), 1);
}

#[tokio::test(start_paused = true)]
async fn go_reply_stream_ends_when_the_call_is_decided() {
    let (_network, _node, mut stream, manager, storage) = negotiated(Kind::Go).await;
    let call = storage.read_correctable(key("k"));
    let call = call.replies_so_far().quorum(|replies| {
        let (_, newest) = replies.last_arrived()?;
        (newest.value == "second").then(|| newest.value.clone())
    });
    let reading = tokio::spawn(async { call.await });
    let request = stream.request().await;
    stream.reply(&Message::reply_to(&request).with(&value("first")));
    stream.reply(&Message::reply_to(&request).with(&value("second")));
    let decided = reading.await.expect("no panic").expect("a decision");
    assert_eq!(decided, "second");
    assert_eq!(manager.calls_in_flight(), 0);
}

#[tokio::test(start_paused = true)]
async fn go_reply_stream_ends_with_the_node_stream() {
    let (_network, _node, mut stream, _manager, storage) = negotiated(Kind::Go).await;
    let mut responses = storage.read_correctable(key("k")).responses();
    let (error, ()) = tokio::join!(
        async {
            let (_, first) = responses.next().await.expect("a reply");
            assert_eq!(first.expect("a reply"), value("first"));
            let (_, outcome) = responses.next().await.expect("an error");
            outcome.expect_err("an error")
        },
        async {
            let reply = Message::reply_to(&stream.request().await);
            stream.reply(&reply.with(&value("first")));
            stream.fail(Status::unknown("EOF"));
        }
    );
    assert_eq!(error.code(), Code::Unavailable, "{error}");
    assert!(error.to_string().contains("EOF"), "{error}");
    assert!(responses.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn cancelled_calls_free_their_queue_capacity() {
    let network = Network::new(Transport::NodeStream);
    network.silence(1);
    let manager = network.manager(1).queue_limit(2, usize::MAX);
    let manager = manager.connect_lazy().await.expect("a manager");
    let storage = StorageConfiguration::new(manager.configuration());
    for _ in 0..10 {
        let call = storage.read_qc(key("k")).first();
        let error = call.with_timeout(Duration::from_millis(1)).await;
        let error = error.expect_err("no connection");
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
    }
}
