//! A server whose client receives its replies slowly or not at all.

use std::future::pending;
use std::io;

use futures::{StreamExt, stream};
use gorums_runtime::server::{Router, StreamLimits};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, Server};
use prost::Message;
use prost::encoding::{bytes, uint64};
use tests::SECOND;
use tests::courier::{Courier, Host, parcel};
use tests::generated::courier::{Parcel, Task};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, Event, request, wish};
use tokio::time::{Instant, sleep, timeout};
use tonic::codegen::http;

/// Serves each router behind a link with the given rate in Mbit/s.
async fn connect(servers: impl IntoIterator<Item = (Router, u64)>) -> Manager {
    let servers = servers.into_iter().map(|(router, megabits)| {
        let link = Link::new().with_delay(SECOND / 200);
        (router, link.with_rate(megabits * 1_000_000))
    });
    let builder = Servers::start(servers).client();
    builder.connect().await.expect("the servers are up")
}

fn read() -> Request {
    Request {
        size: 64 * 1024,
        ..request(1)
    }
}

#[tokio::test(start_paused = true)]
async fn lagging_replica_is_usable_within_two_timeouts() {
    let cluster = Cluster::start(0);
    let manager = connect([(cluster.router(1), 100), (cluster.router(2), 10)]).await;
    let nodes = NumberedConfiguration::new(manager.configuration());
    let call = || nodes.aggregate(read()).with_timeout(SECOND);
    let start = Instant::now();
    while start.elapsed() < 5 * SECOND {
        call().first().await.expect("the fast replica replies");
    }
    let recovery = async { while call().all().await.is_err() {} };
    timeout(2 * SECOND, recovery)
        .await
        .expect("the slow replica replies");
}

#[tokio::test(start_paused = true)]
async fn cancellations_free_a_full_reply_queue() {
    let mut cluster = Cluster::start(0);
    let limits = StreamLimits::new().replies(64, usize::MAX);
    let manager = connect([(cluster.router(1).stream_limits(limits), 10)]).await;
    let nodes = NumberedConfiguration::new(manager.configuration());
    let calls = (0..200).map(async |_| nodes.aggregate(read()).all().await);
    timeout(SECOND / 10, futures::future::join_all(calls))
        .await
        .expect_err("the replies take ten seconds");
    sleep(SECOND / 10).await;
    let call = nodes.aggregate(read()).with_timeout(SECOND);
    call.all().await.expect("the queue is empty");
    let started = cluster.began_at(1).len();
    assert!(started < 150, "{started} handlers started");
}

/// Encodes a node stream message with a call number and length-delimited fields.
fn message(number: u64, fields: &[(u32, &[u8])]) -> Vec<u8> {
    let mut message = Vec::new();
    uint64::encode(1, &number, &mut message);
    for (tag, value) in fields {
        bytes::encode(*tag, &value.to_vec(), &mut message);
    }
    [&[0], &(message.len() as u32).to_be_bytes()[..], &message].concat()
}

fn first_call(request: Request) -> Vec<u8> {
    message(
        1,
        &[
            (2, b"numbered.Numbered.Call"),
            (5, &request.encode_to_vec()),
        ],
    )
}

/// Sends `requests` on a stream with keepalives and the given receive window, and half-closes it.
async fn raw_stream(router: Router, window: u32, requests: Vec<u8>) -> h2::RecvStream {
    let (client, server) = tokio::io::duplex(1 << 16);
    let incoming = stream::iter([io::Result::Ok(server)]).chain(stream::pending());
    tokio::spawn(Server::new(router).serve_connections(incoming, pending()));
    let mut builder = h2::client::Builder::new();
    builder
        .initial_window_size(window)
        .initial_connection_window_size(1 << 20)
        .max_frame_size(1 << 20);
    let (mut client, connection) = builder
        .handshake::<_, prost::bytes::Bytes>(client)
        .await
        .expect("HTTP/2");
    tokio::spawn(connection);
    let head = http::Request::post("http://node/stream.Gorums/NodeStream")
        .header("gorums-ext", "1")
        .header("gorums-keep-alive", "5S")
        .body(());
    let (response, mut body) = client
        .send_request(head.expect("valid"), false)
        .expect("a stream");
    body.send_data(requests.into(), true).expect("it is open");
    response.await.expect("a response").into_body()
}

#[tokio::test(start_paused = true)]
async fn rejections_cannot_grow_a_full_reply_queue() {
    let mut cluster = Cluster::start(0);
    let router = cluster
        .router(1)
        .stream_limits(StreamLimits::new().replies(4, usize::MAX));
    let too_much_metadata = message(2, &[(4, &[][..]); StreamLimits::METADATA_ENTRIES + 1]);
    let cancel = message(1, &[(4, b"\x0a\x0dgorums-cancel")]);
    let requests = [
        first_call(wish(1, Wish::Cancelled)),
        too_much_metadata.repeat(50),
        cancel,
    ];
    let mut replies = raw_stream(router, 100, requests.concat()).await;
    sleep(SECOND).await;
    // The server has stopped reading before the cancellation.
    assert!(matches!(cluster.past_events()[..], [Event::Began { .. }]));
    while let Some(data) = replies.data().await {
        let len = data.expect("data").len();
        replies
            .flow_control()
            .release_capacity(len)
            .expect("it was received");
    }
    assert!(matches!(cluster.past_events()[..], [Event::Ended { .. }]));
}

#[tokio::test(start_paused = true)]
async fn large_reply_arrives_in_one_frame() {
    let mut replies = raw_stream(Cluster::start(0).router(1), 1 << 20, first_call(read())).await;
    let reply = replies.data().await.expect("a reply").expect("data");
    assert_eq!(reply[1..5], (reply.len() as u32 - 5).to_be_bytes());
    assert!(replies.data().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn cancelled_messages_do_not_delay_a_lagging_replica() {
    for request in [parcel(Task::Answer, 64 << 10), download(64 << 10)] {
        let link = Link::new().with_rate(10_000_000).with_delay(SECOND / 200);
        let host = Host::behind(link, Server::new(Courier::default().router()));
        let (_manager, node) = host.client(|it| it).await;
        // As with `cancel_rest`, and a quorum of replicas that are ten times as fast.
        for _ in 0..200 {
            let calls = (0..4).map(|_| node.call(request.clone()).into_future());
            let _ = timeout(SECOND / 50, futures::future::join_all(calls)).await;
        }
        let start = Instant::now();
        node.call(request).await.expect("a reply");
        assert!(start.elapsed() < SECOND / 4, "{:?}", start.elapsed());
    }
}

fn download(reply_bytes: u32) -> Parcel {
    Parcel {
        reply_bytes,
        ..Parcel::default()
    }
}
