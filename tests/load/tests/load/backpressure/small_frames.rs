//! h2 closes a connection that exceeds its budget for small frames or for resets. Healthy clients
//! must not reach either.

use futures::future::join_all;
use futures::{FutureExt, StreamExt, stream};
use gorums_runtime::server::StreamLimits;
use gorums_runtime::{ManagerBuilder, Server, Transport};
use tests::courier::{Courier, Host, parcel};
use tests::feed::{Feed, Reader, query};
use tests::generated::courier::Task;
use tests::generated::feed::feed_gorums::FeedNode;
use tests::network::Network;
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, Event, request, wish};
use tests::transfer::{Fixture, chunk};
use tests::{MS, SECOND, soon};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;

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

/// Each chunk gets its own DATA frame, because the next one is not ready yet.
#[tokio::test(start_paused = true)]
async fn unread_small_chunks_do_not_close_the_connection() {
    const UPLOADS: usize = 4;
    const CHUNKS: u64 = 15_000;
    // Also queue the small chunks behind a large one, and behind one that exceeds the read-ahead
    // limit.
    for large in [0, 20_000, 3_000_000] {
        // h2's limit on small frames is within reach only with tonic's window.
        let fixture = Fixture::start_with(Transport::Grpc, Network::serve_with_tonic).await;
        let begin = |_| {
            let mut client = fixture.client();
            let (chunks, requests) = mpsc::channel(1);
            let upload = async move { client.upload(ReceiverStream::new(requests)).await };
            (chunks, tokio::spawn(upload))
        };
        let (chunks, uploads): (Vec<_>, Vec<_>) = (0..UPLOADS).map(begin).unzip();
        let sent = chunks.into_iter().map(async |chunks| {
            let first = chunks.send(chunk("wait to go on")).await;
            first.expect("the upload goes on");
            let second = chunks.send(chunk(&"x".repeat(large))).await;
            second.expect("the upload goes on");
            for _ in 0..CHUNKS {
                let sent = soon("room for a chunk", chunks.send(chunk("."))).await;
                sent.expect("the upload goes on");
            }
        });
        // A timeout for all of them would measure the speed of the machine.
        join_all(sent).await;
        let beside = fixture.client().send(chunk("beside")).await;
        beside.expect("other calls go on");
        fixture.replica.go_on.notify_waiters();
        for upload in uploads {
            let receipt = soon("a receipt", upload).await.expect("no panic");
            let receipt = receipt.expect("it is whole").into_inner();
            assert_eq!(
                receipt.length,
                ("wait to go on".len() + large) as u64 + CHUNKS
            );
        }
    }
}

/// Each call is awaited before the next, so each gets its own DATA frame.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn busy_replica_applies_backpressure_and_handles_one_way_calls_in_order() {
    const CALLS: u64 = 20_000;
    /// More than the backlog holds, so the rest is buffered in the connection.
    const BEFORE_THE_FIRST_ENDS: u64 = 4_000;
    let mut cluster = Cluster::start_on(Transport::NodeStream, 0);
    let limits = StreamLimits::new().backlog(100, usize::MAX);
    let router = cluster.router(1).stream_limits(limits);
    // h2's limit on small frames is within reach only with tonic's window.
    cluster.network.serve_with_tonic(1, router);
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    node.unicast(wish(0, Wish::Wait)).await.expect("sent");
    let (many, are_many) = oneshot::channel();
    let calls = tokio::spawn(async move {
        let mut many = Some(many);
        for number in 1..CALLS {
            node.unicast(request(number)).await.expect("sent");
            if number == BEFORE_THE_FIRST_ENDS {
                let _ = many.take().map(|many| many.send(()));
            }
        }
        // Return the handle to keep the node connected.
        node
    });
    soon("many calls", are_many).await.expect("they are sent");
    cluster.gate.open();
    let mut next = 0;
    while next < CALLS {
        if let Event::Began { number, .. } = cluster.event().await {
            assert_eq!(number, next);
            next += 1;
        }
    }
    soon("the last call", calls).await.expect("no panic");
}
