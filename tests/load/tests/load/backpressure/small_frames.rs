//! h2 closes a connection that exceeds its budget for small frames or for resets. Healthy clients
//! must not reach either.

use futures::future::join_all;
use futures::{FutureExt, StreamExt, stream};
use gorums_runtime::{ManagerBuilder, Server, Transport};
use tests::courier::{Courier, Host, parcel};
use tests::feed::{Feed, Reader, query};
use tests::generated::courier::Task;
use tests::generated::feed::feed_gorums::FeedNode;
use tests::{MS, SECOND};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

#[tokio::test(start_paused = true)]
async fn late_replies_to_cancelled_calls_do_not_fail_other_calls() {
    // With pings, calls use tonic's channel.
    let clients: [fn(ManagerBuilder) -> ManagerBuilder; 2] =
        [|it| it, |it| it.keep_alive(10 * SECOND, 5 * SECOND)];
    for client in clients {
        let host = Host::start(Feed::server());
        let builder = |it| client(it).transport(Transport::Grpc).window_size(64 << 10);
        let (_manager, node) = host.client(builder).await;
        let node = FeedNode::new(node.as_node().clone());
        let unrelated = node.read(query(1, 16, 10_000)).start();
        for _ in 0..100 {
            let calls = (0..100).map(|_| node.read(query(1, 16, 0)).into_future());
            // The replies are on their way by then.
            let _ = timeout(MS, join_all(calls)).await;
            sleep(5 * MS).await;
        }
        unrelated.await.expect("its connection lasts");
    }
}

#[tokio::test(start_paused = true)]
async fn streams_of_small_replies_survive_a_pause() {
    let reader = Reader::connect(&Host::start(Feed::server()), Transport::Grpc).await;
    let mut streams = Vec::new();
    for _ in 0..16 {
        let replies = reader.node.client().watch(query(10_000, 16, 1)).await;
        streams.push(replies.expect("it starts").into_inner());
    }
    sleep(10 * SECOND).await;
    for replies in streams {
        let replies = replies.map(|reply| drop(reply.expect("a reply")));
        assert_eq!(replies.count().await, 10_000);
    }
}

#[tokio::test(start_paused = true)]
async fn client_that_often_cancels_or_is_answered_early_keeps_its_connection() {
    let host = Host::start(Server::new(Courier::default().router()).max_message_size(1000));
    let (_manager, node) = host.client(|it| it.transport(Transport::Grpc)).await;
    let mut client = node.client();
    let mut unrelated = Box::pin(client.call(parcel(Task::Poll, 0)));
    for round in 0..60 {
        // The server rejects these while more of them is in flight.
        let parcels = || stream::repeat(parcel(Task::Answer, 2000)).take(20);
        let calls = (0..100).map(async |index| match index % 2 {
            0 => drop(node.client().call(parcel(Task::Answer, 200_000)).await),
            _ => drop(node.client().upload(parcels()).await),
        });
        let _ = timeout(MS * (1 + round % 20), join_all(calls)).await;
        assert!((&mut unrelated).now_or_never().is_none(), "round {round}");
    }
}

#[tokio::test(start_paused = true)]
async fn client_that_provokes_resets_without_end_loses_its_connection() {
    let host = Host::start(Feed::server());
    let (mut input, mut output) = tokio::io::split(host.connect());
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0".to_vec();
    for stream in (1_u32..140_000).step_by(2) {
        // HEADERS with a method, but without a scheme and a path.
        bytes.extend([&[0, 0, 1, 1, 5], &stream.to_be_bytes()[..], &[0x83]].concat());
    }
    let mut received = Vec::new();
    let _ = tokio::join!(output.write_all(&bytes), input.read_to_end(&mut received));
    assert!(received.ends_with(b"too_many_internal_resets"));
}
