//! Servers and proxies that drain connections with GOAWAY after a maximum age or number of calls.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::codegen::ProstCodec;
use gorums_runtime::server::Clients;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Server, Transport};
use tests::network::Network;
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, connect, request, wish};
use tests::spec::Count;
use tests::{MS, SECOND, on_both, settle, soon};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tonic::codegen::http::uri::PathAndQuery;

/// An empty SETTINGS frame.
const SETTINGS: &[u8] = b"\0\0\0\x04\0\0\0\0\0";

/// GOAWAY with last stream id 0: no request was processed.
const GO_AWAY: &[u8] = b"\0\0\x08\x07\0\0\0\0\0\0\0\0\0\0\0\0\0";

/// Completes the HTTP/2 handshake and sends the frames in `answer` after the first request.
async fn retire(mut connection: DuplexStream, answer: Vec<u8>) -> std::io::Result<()> {
    const HEADERS: u8 = 1;
    connection.read_exact(&mut [0; 24]).await?;
    connection.write_all(SETTINGS).await?;
    loop {
        let mut head = [0; 9];
        connection.read_exact(&mut head).await?;
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        let mut frame = vec![0; length as usize];
        connection.read_exact(&mut frame).await?;
        if head[3] == HEADERS {
            connection.write_all(&answer).await?;
            // Wait for the client to close the connection.
            connection.read_to_end(&mut Vec::new()).await?;
            return Ok(());
        }
    }
}

/// Returns a builder whose first connection responds to its first request with `answer`.
fn retiring(network: &Network, answer: &[u8]) -> ManagerBuilder {
    let (network, answer) = (network.clone(), answer.to_vec());
    let connections = Arc::new(AtomicUsize::new(0));
    let builder = network.manager(1);
    builder.connector(move |address| {
        let (network, answer) = (network.clone(), answer.clone());
        let is_first = connections.fetch_add(1, Ordering::SeqCst) == 0;
        async move {
            if !is_first {
                return network.connect(address).await;
            }
            let (client, server) = tokio::io::duplex(64 * 1024);
            tokio::spawn(retire(server, answer));
            Ok(client)
        }
    })
}

#[tokio::test(start_paused = true)]
async fn unprocessed_request_is_retried_once() {
    on_both(async |transport| {
        let mut cluster = Cluster::start_on(transport, 1);
        let numbered = connect(retiring(&cluster.network, GO_AWAY), Count(1)).await;
        let node = numbered.nodes().next().expect("a node");
        node.call(request(1)).await.expect("a reply");
        settle().await;
        assert_eq!(cluster.began_at(1), [1]);

        let numbered = connect(retiring(&cluster.network, GO_AWAY), Count(1)).await;
        let node = numbered.nodes().next().expect("a node");
        let mut client = node.client();
        client.call(request(2)).await.expect("a reply");
        let numbered = connect(retiring(&cluster.network, GO_AWAY), Count(1)).await;
        let node = numbered.nodes().next().expect("a node");
        let mut client = node.client();
        let replies = client.watch(request(3)).await.expect("a reply");
        drop(replies);
        settle().await;
        assert_eq!(cluster.began_at(1), [2, 3]);
    })
    .await;
}

/// Serves replica 1 with a maximum connection age. Returns a manager builder for it, and the count
/// of its connections.
///
/// The clock must be paused: a client that the machine stalls for the grace period loses requests.
fn ageing(
    cluster: &Cluster,
    transport: Transport,
    age: Duration,
) -> (ManagerBuilder, Arc<AtomicUsize>) {
    let server = Server::new(cluster.router(1))
        .grace(2 * age)
        .max_connection_age(age);
    let link = Link::new().with_delay(MS);
    let servers = Servers::start([(server, link.clone())]);
    let connections = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&connections);
    let builder = servers.client().transport(transport).connector(move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
        std::future::ready(servers.connect(NodeId::new(1), &link))
    });
    (builder, connections)
}

#[tokio::test(start_paused = true)]
async fn max_connection_age_loses_no_calls_and_preserves_order() {
    on_both(async |transport| {
        const TASKS: u64 = 8;
        const CALLS: u64 = 250;
        let mut cluster = Cluster::start(0);
        let (builder, connections) = ageing(&cluster, transport, Duration::from_millis(100));
        let numbered = connect(builder, Count(1)).await;
        let calls = (0..TASKS).map(|task| {
            let node = numbered.nodes().next().expect("a node");
            async move {
                for number in 0..CALLS {
                    let call = node.call(request(task * CALLS + number)).await;
                    call.expect("no call is lost");
                }
            }
        });
        join_all(calls).await;
        let began = cluster.began_at(1);
        for task in 0..TASKS {
            let of_task = task * CALLS..(task + 1) * CALLS;
            let of_task = began.iter().filter(|number| of_task.contains(number));
            assert_eq!(of_task.clone().count() as u64, CALLS);
            assert!(of_task.is_sorted());
        }
        assert!(connections.load(Ordering::SeqCst) > 3);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn one_way_calls_stay_in_order_across_goaway() {
    const CALLS: u64 = 4_000;
    let mut cluster = Cluster::start(0);
    let age = Duration::from_millis(20);
    let (builder, connections) = ageing(&cluster, Transport::NodeStream, age);
    let numbered = connect(builder, Count(1)).await;
    let node = numbered.nodes().next().expect("a node");
    // The first handler holds up its stream past a GOAWAY, so the next stream could overtake it.
    node.unicast(wish(1, Wish::Wait)).await.expect("it is sent");
    for number in 2..=CALLS {
        node.unicast(request(number)).await.expect("it is sent");
        if number % 10 == 0 {
            tokio::time::sleep(MS).await;
        }
        if number == CALLS / 10 {
            assert!(connections.load(Ordering::SeqCst) > 1);
            cluster.gate.open();
        }
    }
    node.call(request(CALLS + 1)).await.expect("a reply");
    assert!(cluster.began_at(1).into_iter().eq(1..=CALLS + 1));
    assert!(connections.load(Ordering::SeqCst) > 3);
}

#[tokio::test(start_paused = true)]
async fn new_calls_use_a_new_stream_while_the_old_one_drains() {
    let cluster = Cluster::start(0);
    let age = Duration::from_millis(50);
    let (builder, connections) = ageing(&cluster, Transport::NodeStream, age);
    let numbered = connect(builder, Count(1)).await;
    let node = numbered.nodes().next().expect("a node");
    let long = tokio::spawn(node.call(wish(1, Wish::Release)).into_future());
    let others = async {
        for number in 2.. {
            let reply = node.call(request(number)).await;
            reply.expect("no call is lost");
            if connections.load(Ordering::SeqCst) > 3 {
                break;
            }
        }
    };
    soon("further connections", others).await;
    assert!(!long.is_finished());
    cluster.gate.open();
    let reply = long.await.expect("no panic").expect("a reply");
    assert_eq!(reply.number, 1);
}

#[tokio::test(start_paused = true)]
async fn client_that_ignores_goaway_loses_its_stream_after_the_grace_period() {
    let cluster = Cluster::start(0);
    let age = Duration::from_millis(50);
    let (builder, _) = ageing(&cluster, Transport::Grpc, age);
    let manager = builder.connect().await.expect("it is up");
    let node = manager.nodes().next().expect("a node");
    let mut grpc = tonic::client::Grpc::new(node.channel());
    grpc.ready().await.expect("connected");
    let path = PathAndQuery::from_static("/stream.Gorums/NodeStream");
    let codec = ProstCodec::<Request, Request>::default();
    let requests = tonic::Request::new(futures::stream::pending());
    let replies = grpc.streaming(requests, path, codec).await;
    let mut replies = replies.expect("a stream").into_inner();
    let end = soon("the end of the stream", replies.message()).await;
    let status = end.expect_err("requests may have been on their way");
    assert_eq!(status.code(), tonic::Code::Unavailable);
}

#[tokio::test]
async fn reverse_call_completes_on_a_draining_stream() {
    let cluster = Cluster::start(0);
    let clients = Clients::new();
    let server = Server::new(cluster.router(1).clients(clients.clone()))
        .max_connection_age(Duration::from_millis(50));
    let server = server.bind("127.0.0.1:0").await.expect("a free port");
    let server = server.start();
    let builder = Manager::builder()
        .address(server.address().to_string())
        .keep_connected()
        .serve(cluster.router(2));
    let numbered = connect(builder, Count(1)).await;
    let connected = clients.connectivity();
    soon("the client", connected.wait_for(1))
        .await
        .expect("the server is up");
    let client = clients.configuration().nodes().next().expect("it").clone();
    let long = NumberedNode::new(client.clone()).call(wish(1, Wish::Wait));
    let long = tokio::spawn(long.into_future());
    let next = async {
        while clients
            .configuration()
            .nodes()
            .all(|node| node.id() == client.id())
        {
            tokio::task::yield_now().await;
        }
    };
    soon("the client's next stream", next).await;
    assert!(!long.is_finished());
    // Neither the draining stream nor its pending call blocks the new stream.
    let node = numbered.nodes().next().expect("a node");
    let own = node.call(request(2)).into_future();
    soon("a reply", own).await.expect("a reply");
    cluster.gate.open();
    let reply = soon("the client's reply", long).await.expect("no panic");
    assert_eq!(reply.expect("a reply").number, 1);
}

#[tokio::test]
async fn client_stays_reachable_for_reverse_calls_across_goaway() {
    const STREAMS: usize = 10;
    let mut cluster = Cluster::start(0);
    let clients = Clients::new();
    let server = Server::new(cluster.router(1).clients(clients.clone()))
        .max_connection_age(Duration::from_millis(50));
    let server = server.bind("127.0.0.1:0").await.expect("a free port");
    let server = server.start();
    let builder = Manager::builder()
        .address(server.address().to_string())
        .keep_connected()
        .serve(cluster.router(2));
    let _client = builder.connect().await.expect("it is up");
    let connected = clients.connectivity();
    let connected = soon("the client", connected.wait_for(1)).await;
    connected.expect("the server is up");
    let (mut streams, mut calls) = (HashSet::new(), 0);
    while streams.len() < STREAMS {
        let now = clients.configuration();
        let [node] = now.nodes().collect::<Vec<_>>()[..] else {
            panic!("it is connected once, and not by {now:?}");
        };
        streams.insert(node.id());
        calls += 1;
        let call = NumberedNode::new(node.clone()).call(request(calls));
        call.await.expect("no call is lost");
    }
    assert!(cluster.began_at(2).into_iter().eq(1..=calls));
}

#[tokio::test(start_paused = true)]
async fn connections_age_unless_the_age_is_zero_or_unlimited() {
    for (age, ages) in [
        (SECOND, true),
        (Duration::ZERO, false),
        (Duration::MAX, false),
    ] {
        let server = Server::new(Cluster::start(0).router(1)).max_connection_age(age);
        let servers = Servers::start([(server, Link::new())]);
        let dials = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&dials);
        let builder = servers.client().connector(move |_| {
            counter.fetch_add(1, Ordering::Relaxed);
            std::future::ready(servers.connect(NodeId::new(1), &Link::new()))
        });
        let all = connect(builder, Count(1)).await;
        for number in 0..5 {
            all.quorum(request(number)).await.expect("a reply");
            tokio::time::sleep(SECOND).await;
        }
        assert_eq!(dials.load(Ordering::Relaxed) > 1, ages, "{age:?}");
    }
}
