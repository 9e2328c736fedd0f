//! Server-side limits and stall detection for replies that clients do not read.

use std::time::Duration;

use futures::StreamExt;
use futures::future::{join_all, try_join_all};
use gorums_runtime::codegen::ProstCodec;
use gorums_runtime::server::{RunningServer, StreamLimits};
use gorums_runtime::{Manager, Node, NodeId, Server, Transport};
use prost::Message;
use tests::courier::Host;
use tests::member::{members, register};
use tests::numbered::numbered_client::NumberedClient;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{
    Cluster, Event, ONE_LARGE_REPLY, connect as connect_to, request, wish,
};
use tests::register::ReadRequest;
use tests::spec::{Count, state};
use tests::wire::StreamMessage;
use tests::{settle, soon};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Code, Status, Streaming};
use tower::util::BoxService;

use crate::wire::raw_client::direct_channel;

const MIB: usize = 1024 * 1024;

type Channel = BoxService<http::Request<Body>, http::Response<Body>, Status>;

/// A request for a reply of `size` bytes.
fn sized(number: u64, size: usize) -> Request {
    Request {
        number,
        size: size.try_into().expect("it fits"),
        ..Request::default()
    }
}

/// Opens a raw node stream and requests replies of `size` bytes, which stay unread until the test
/// reads them. If `half_closed`, the request stream then ends.
async fn unread(
    node: Node,
    requests: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    size: usize,
    half_closed: bool,
) -> Result<Streaming<StreamMessage>, Status> {
    let request = move |number| sized(number, size);
    unread_of(
        "numbered.Numbered.Call",
        channel(node),
        requests,
        request,
        half_closed,
    )
    .await
}

/// Returns a channel whose node streams have the carrier of this test run.
fn channel(node: Node) -> Channel {
    match tests::has_direct_streams() {
        true => BoxService::new(direct_channel(node)),
        false => BoxService::new(node.channel()),
    }
}

/// Like [`unread`], for any method. `request` builds each request from its number.
async fn unread_of<M: Message>(
    method: &'static str,
    channel: Channel,
    requests: impl IntoIterator<Item = u64, IntoIter: Send + 'static>,
    request: impl Fn(u64) -> M + Send + 'static,
    half_closed: bool,
) -> Result<Streaming<StreamMessage>, Status> {
    let requests = requests
        .into_iter()
        .map(move |number| StreamMessage::call(number, method, &request(number)));
    let requests = futures::stream::iter(requests);
    let rest = futures::stream::pending().take(usize::from(!half_closed));
    let request = tonic::Request::new(requests.chain(rest));

    let mut grpc = tonic::client::Grpc::new(channel);
    grpc.ready().await.expect("connected");
    let path = PathAndQuery::from_static("/stream.Gorums/NodeStream");
    let codec = ProstCodec::<StreamMessage, StreamMessage>::default();
    Ok(grpc.streaming(request, path, codec).await?.into_inner())
}

/// Reads the remaining replies and the final status of a stream.
async fn read(replies: &mut Streaming<StreamMessage>) -> (Vec<StreamMessage>, Status) {
    let mut read = Vec::new();
    loop {
        match replies.message().await {
            Ok(Some(reply)) => read.push(reply),
            Ok(None) => return (read, Status::ok("")),
            Err(status) => return (read, status),
        }
    }
}

/// The first replica in memory.
async fn first_node(cluster: &Cluster) -> Node {
    let numbered = cluster.numbered(1).await;
    let configuration = numbered.configuration();
    configuration.nodes().next().expect("a node").clone()
}

/// A server of one replica over TCP.
async fn serve(cluster: &Cluster, limits: StreamLimits) -> RunningServer {
    let router = cluster.router(1).stream_limits(limits);
    let server = Server::new(router.max_message_size(usize::MAX))
        .bind("127.0.0.1:0")
        .await;
    server.expect("a free port").start()
}

async fn connect(server: &RunningServer) -> Node {
    // An eager manager would open a stream of its own.
    let builder = Manager::builder().address(server.address().to_string());
    let manager = builder.connect_lazy().await.expect("an address");
    manager.nodes().next().expect("a node")
}

async fn numbered(server: &RunningServer) -> NumberedConfiguration<Count> {
    let manager = Manager::builder()
        .address(server.address().to_string())
        .max_message_size(256 * MIB)
        .connect()
        .await
        .expect("it is up");
    NumberedConfiguration::new(manager.configuration()).with_spec(Count(1))
}

#[tokio::test(start_paused = true)]
async fn unread_replies_pause_dispatch_without_loss() {
    let mut cluster = Cluster::start(0);
    cluster.serve(1, StreamLimits::new().replies(16, 8 * MIB));
    let mut replies = unread(first_node(&cluster).await, 1..=40, MIB, true)
        .await
        .expect("a stream");
    settle().await;
    let started = cluster.began_at(1).len();
    assert!((8..20).contains(&started), "{started} handlers began");
    let (read, end) = soon("the end of the replies", read(&mut replies)).await;
    assert_eq!(read.len(), 40);
    assert_eq!(end.code(), Code::Ok);
}

#[tokio::test(start_paused = true)]
async fn unread_small_replies_are_bounded_by_count() {
    let mut cluster = Cluster::start(0);
    cluster.serve(1, StreamLimits::new().replies(16, usize::MAX));
    // The replies first fill the client's 2 MiB window.
    let _replies = unread(first_node(&cluster).await, 1..=10_000, 1024, false)
        .await
        .expect("a stream");
    settle().await;
    let started = cluster.began_at(1).len();
    assert!(started < 3000, "{started} handlers began");
}

#[tokio::test(start_paused = true)]
async fn stalled_stream_is_closed_after_the_stall_timeout() {
    let timeout = Duration::from_secs(7);
    for half_closed in [false, true] {
        let cluster = Cluster::start(0);
        cluster.serve(1, StreamLimits::new().stall_timeout(timeout));
        let node = first_node(&cluster).await;
        let mut replies = unread(node, 1..=30, MIB, half_closed)
            .await
            .expect("a stream");
        tokio::time::sleep(2 * timeout).await;
        let (read, end) = soon("the end of the replies", read(&mut replies)).await;
        assert!(read.len() < 10, "{} replies were kept", read.len());

        // The socket of a direct stream is blocked too, so the status cannot be sent.
        let expected = match tests::has_direct_streams() {
            true => Code::Unavailable,
            false => Code::ResourceExhausted,
        };
        assert_eq!(end.code(), expected, "{end}");
    }
}

#[tokio::test(start_paused = true)]
async fn unread_replies_of_a_removed_member_are_freed() {
    let systems = members(Transport::NodeStream, 2).await;
    let [one, two] = [1, 2].map(NodeId::new);
    let node = register(&systems.system(two)).node(one).expect("a member");
    let state = state(&"a".repeat(MIB), 1);
    node.write_no_qc(state).await.expect("a reply");
    let node = systems.system(two).configuration().node(one);
    let node = node.expect("a member");
    let method = "register.Register.ReadAgreed";
    let replies = unread_of(method, channel(node), 1..=30, |_| ReadRequest {}, false).await;
    let mut replies = replies.expect("a stream");
    // The first replies are on their way.
    settle().await;
    let system = systems.system(one);
    system.remove_member(two).expect("it is a member");
    tokio::time::sleep(Duration::from_secs(100)).await;
    let (read, _) = soon("the end of the replies", read(&mut replies)).await;
    assert!(read.len() < 10, "{} replies were kept", read.len());
}

#[tokio::test(start_paused = true)]
async fn a_client_that_reads_slowly_keeps_its_stream() {
    let timeout = Duration::from_secs(7);
    let cluster = Cluster::start(0);
    cluster.serve(1, StreamLimits::new().stall_timeout(timeout));
    let mut replies = unread(first_node(&cluster).await, 1..=30, MIB, true)
        .await
        .expect("a stream");
    for _ in 1..=30 {
        tokio::time::sleep(timeout - Duration::from_secs(1)).await;
        soon("a reply", replies.message())
            .await
            .expect("the stream goes on")
            .expect("the stream goes on");
    }
    let (rest, end) = soon("the end of the replies", read(&mut replies)).await;
    assert_eq!((rest.len(), end.code()), (0, Code::Ok));
}

#[tokio::test(start_paused = true)]
async fn idle_stream_does_not_count_as_stalled() {
    let cluster = Cluster::start(1);
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    node.call(request(1)).await.expect("a reply");
    tokio::time::sleep(Duration::from_secs(600)).await;
    node.call(request(2)).await.expect("a reply");
    assert_eq!(cluster.network.connections(), 1);
}

#[tokio::test]
async fn stream_counts_towards_the_limit_until_its_replies_are_read() {
    let cluster = Cluster::start(0);
    let server = serve(&cluster, StreamLimits::new().streams_per_address(1)).await;
    let mut first = unread(connect(&server).await, 1..=8, MIB, true)
        .await
        .expect("a stream");
    let node = connect(&server).await;
    let refused = unread(node.clone(), [2], 1, true).await;
    let status = refused.expect_err("one too many");
    assert_eq!(status.code(), Code::ResourceExhausted);
    assert_eq!(
        soon("the end of the replies", read(&mut first))
            .await
            .0
            .len(),
        8
    );
    let again = async { while unread(node.clone(), [3], 1, true).await.is_err() {} };
    soon("capacity for another stream", again).await;
}

#[tokio::test]
async fn unread_replies_are_bounded_across_a_peers_streams() {
    let cluster = Cluster::start(0);
    let limits = StreamLimits::new()
        .replies(100, 10 * MIB)
        .peer_reply_bytes(12 * MIB)
        .streams_per_address(12);
    let server = serve(&cluster, limits).await;
    // The first two streams use up the budget. Each later stream may still queue one reply.
    let (mut streams, mut kept) = (Vec::new(), 0);
    for _ in 0..4 {
        let replies = unread(connect(&server).await, 1..=20, MIB, true).await;
        streams.push(replies.expect("a stream"));
    }
    for replies in &mut streams {
        let (read, end) = soon("the end of the replies", read(replies)).await;
        assert_eq!(end.code(), Code::Ok, "{end}");
        kept += read.len();
    }
    assert_eq!(
        kept,
        4 * 20,
        "delayed replies arrive once there is capacity"
    );
}

#[tokio::test(start_paused = true)]
async fn handlers_wait_at_the_peer_budget() {
    let mut cluster = Cluster::start(0);
    let limits = StreamLimits::new().peer_reply_bytes(4 * MIB);
    cluster.serve(1, limits);
    let mut replies = unread(first_node(&cluster).await, 1..=10, 3 * MIB, true)
        .await
        .expect("a stream");
    settle().await;
    assert_eq!(cluster.began_at(1), [1, 2]);
    let (read, end) = soon("the end of the replies", read(&mut replies)).await;
    assert!(read.iter().all(|reply| reply.status.is_none()));
    assert_eq!((read.len(), end.code()), (10, Code::Ok), "{end}");
}

#[tokio::test(start_paused = true)]
async fn unexpectedly_large_replies_beyond_the_memory_budget_fail_only_their_calls() {
    let cluster = Cluster::start(0);
    let router = cluster.router(1).memory_budget(16 * MIB);
    cluster.network.serve(1, router);
    let request = |number| Request {
        wish: Wish::Release.into(),
        ..sized(number, 3 * MIB)
    };
    let node = first_node(&cluster).await;
    let replies = unread_of(
        "numbered.Numbered.Call",
        channel(node),
        1..=10,
        request,
        true,
    );
    let mut replies = replies.await.expect("a stream");
    settle().await;
    cluster.gate.open();
    settle().await;
    let (read, end) = soon("the end of the replies", read(&mut replies)).await;
    let failures = read.iter().filter_map(|reply| reply.status.as_ref());
    let failures = Vec::from_iter(failures.map(|status| Code::from(status.code)));
    assert_eq!(failures, [Code::ResourceExhausted; 6]);
    assert_eq!((read.len(), end.code()), (10, Code::Ok), "{end}");
}

#[tokio::test]
async fn large_replies_are_delivered_singly_and_concurrently() {
    let cluster = Cluster::start(0);
    let server = serve(&cluster, StreamLimits::new()).await;
    let numbered = numbered(&server).await;
    let node = numbered.nodes().next().expect("a node");
    let calls = (1..=4).map(|number| node.concurrent_call(sized(number, 20 * MIB)).into_future());
    for reply in soon("all replies", join_all(calls)).await {
        assert_eq!(reply.expect("a reply").padding.len(), 20 * MIB);
    }
    let watched = numbered.watch(sized(ONE_LARGE_REPLY, 70 * MIB));
    let replies: Vec<_> = soon("all replies", watched.responses().collect()).await;
    let sizes = replies
        .into_iter()
        .map(|(_, reply)| reply.map(|reply| reply.padding.len()));
    assert_eq!(
        sizes.collect::<Result<Vec<_>, _>>().expect("no error"),
        [70 * MIB]
    );
    node.call(request(5)).await.expect("the stream goes on");
}

#[tokio::test(start_paused = true)]
async fn stalled_grpc_response_is_dropped_after_the_stall_timeout() {
    let timeout = Duration::from_secs(7);
    let cluster = Cluster::start(0);
    cluster.serve(1, StreamLimits::new().stall_timeout(timeout));
    let mut client = NumberedClient::new(first_node(&cluster).await.channel());
    // Use one large reply, because many small unread frames would exceed h2's limit at the client.
    let streamed = sized(ONE_LARGE_REPLY, 2 * MIB);
    let replies = client.watch(streamed).await.expect("a response");
    let mut replies = replies.into_inner();
    tokio::time::sleep(2 * timeout).await;
    let end = loop {
        match soon("a reply", replies.message()).await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("all was kept"),
            Err(status) => break status,
        }
    };
    assert_eq!(end.code(), Code::ResourceExhausted, "{end}");
    // A client that reads gets the whole response.
    let replies = client.watch(streamed).await.expect("a response");
    let mut replies = replies.into_inner();
    while soon("a reply", replies.message())
        .await
        .expect("no error")
        .is_some()
    {}
}

#[tokio::test(start_paused = true)]
async fn unread_grpc_responses_are_bounded_per_peer() {
    let mut cluster = Cluster::start(0);
    let limits = StreamLimits::new().peer_reply_bytes(10 * MIB);
    let host = Host::start(Server::new(cluster.router(1).stream_limits(limits)));
    let (_manager, channel) = host.channel().await;
    let mut client = NumberedClient::new(channel);
    let mut unread = Vec::new();
    for _ in 0..16 {
        let replies = client.watch(sized(ONE_LARGE_REPLY, 3 * MIB)).await;
        unread.push(replies.expect("a response").into_inner());
    }
    // A stream without unread replies starts below three times the limit.
    let began = cluster.began_at(1).len();
    assert!((10..=11).contains(&began), "{began}");
    for mut replies in unread {
        let reply = soon("a reply", replies.message()).await;
        assert!(reply.expect("no error").is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn node_stream_stall_is_detected_for_any_reply_size() {
    let timeout = Duration::from_secs(7);
    // The replies of the last case are sent as one batch.
    for (replies, size) in [(1, 20_000), (1, 200_000), (30, 1000)] {
        let cluster = Cluster::start(0);
        cluster.serve(1, StreamLimits::new().stall_timeout(timeout));
        let builder = cluster.network.manager(1);
        let builder = builder.endpoint(|_, endpoint| endpoint.initial_stream_window_size(1000));
        let numbered = connect_to(builder, Count(1)).await;
        let configuration = numbered.configuration();
        let http2 = BoxService::new(configuration.nodes().next().expect("a node").channel());
        let request = move |number| sized(number, size);
        let replies = unread_of("numbered.Numbered.Call", http2, 1..=replies, request, false).await;
        let mut replies = replies.expect("a stream");
        tokio::time::sleep(2 * timeout).await;
        let (_, end) = soon("the end of the replies", read(&mut replies)).await;
        assert_eq!(end.code(), Code::ResourceExhausted, "{size}: {end}");
    }
}

#[tokio::test(start_paused = true)]
async fn grpc_stall_is_detected_for_any_reply_size() {
    let timeout = Duration::from_secs(7);
    for size in [20_000, 200_000] {
        let cluster = Cluster::start(0);
        cluster.serve(1, StreamLimits::new().stall_timeout(timeout));
        let builder = cluster.network.manager(1);
        let builder = builder.endpoint(|_, endpoint| endpoint.initial_stream_window_size(1000));
        let numbered = connect_to(builder, Count(1)).await;
        let node = numbered.nodes().next().expect("a node");
        let mut client = node.client();
        let replies = client.watch(sized(ONE_LARGE_REPLY, size)).await;
        let mut replies = replies.expect("a response").into_inner();
        tokio::time::sleep(2 * timeout).await;
        let end = loop {
            match soon("a reply", replies.message()).await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("nothing was noticed: {size}"),
                Err(status) => break status,
            }
        };
        assert_eq!(end.code(), Code::ResourceExhausted, "{size}: {end}");
    }
}

#[tokio::test(start_paused = true)]
async fn exhausted_reply_budget_holds_up_grpc_reply_streams_but_not_message_streams() {
    let mut cluster = Cluster::start(0);
    let limits = StreamLimits::new().stall_timeout(Duration::from_secs(3600));
    let router = cluster
        .router(1)
        .stream_limits(limits.peer_reply_bytes(MIB));
    let host = Host::start(Server::new(router));
    let client = host.client(|it| {
        it.transport(Transport::Grpc)
            .endpoint(|_, endpoint| endpoint.initial_stream_window_size(1000))
    });
    let (manager, _) = client.await;
    let numbered = NumberedConfiguration::new(manager.configuration());
    let mut unread = Vec::new();
    for _ in 0..2 {
        let replies = numbered.watch(sized(ONE_LARGE_REPLY, 3 * MIB)).responses();
        let mut replies = Box::pin(replies);
        assert!(futures::poll!(futures::StreamExt::next(&mut replies)).is_pending());
        tokio::time::sleep(Duration::from_millis(10)).await;
        let _ = futures::poll!(futures::StreamExt::next(&mut replies));
        unread.push(replies);
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(cluster.began_at(1).len(), 1);

    // The reports of the panics must neither end the stream nor hold up its last message.
    let failing = Request {
        size: 4000,
        ..wish(2, Wish::Panic)
    };
    let messages = [failing; 200].into_iter().chain([request(3)]);
    let sent = messages.map(|message| numbered.multicast_stream(message).into_future());
    try_join_all(sent).await.expect("they are accepted");
    let (replica, number) = (1, 3);
    while cluster.event().await != (Event::Ended { replica, number }) {}
}
