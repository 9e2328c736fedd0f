//! Requests retain no more memory than the server accounts for, and little once they have ended.

use std::convert::identity;
use std::sync::Mutex;

use futures::future::{BoxFuture, join_all};
use futures::{FutureExt, StreamExt};
use gorums_runtime::codegen::ProstCodec;
use gorums_runtime::testing::Link;
use gorums_runtime::{ManagerBuilder, Server, Transport};
use peak_alloc::PeakAlloc;
use prost::Message;
use tests::courier::{Courier, Host, MIB, parcel};
use tests::feed::{Feed, Reader, query};
use tests::generated::courier::courier_gorums::CourierNode;
use tests::generated::courier::{Parcel, Task};
use tests::generated::feed::Query;
use tests::golden::one_way::{self, one_way_gorums::OneWayConfiguration};
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tests::stream_replica::{self, Behaviour};
use tests::transfer::Fixture;
use tests::wire::{Entry, StreamMessage};
use tests::{MS, SECOND, on_both, settle};
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};
use tonic::codegen::http;
use tonic::codegen::http::uri::PathAndQuery;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Runs one test at a time, including its runtime's shutdown, because memory is measured per
/// process.
fn run_serially(test: impl Future<Output = ()>) {
    static MEASURES: Mutex<()> = Mutex::new(());
    let _measures = MEASURES.lock();
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(true).build();
    runtime.expect("a runtime").block_on(test);
}

fn call(request: &Request) -> StreamMessage {
    StreamMessage::call(request.number, "numbered.Numbered.Call", request)
}

/// Returns a large message that the server discards: a cancel for an unknown call.
fn filler() -> StreamMessage {
    let key = "gorums-cancel".to_string();
    StreamMessage {
        number: u64::MAX,
        entries: vec![Entry { key }],
        payload: vec![0; 60_000],
        ..StreamMessage::default()
    }
}

#[test]
fn queued_small_requests_do_not_retain_their_receive_buffers() {
    run_serially(async {
        const CALLS: u64 = 1000;
        let mut cluster = Cluster::start(1);
        let numbered = cluster.numbered(1).await;
        let node = numbered.configuration().nodes().next().cloned();
        let mut grpc = tonic::client::Grpc::new(node.expect("a node").channel());
        grpc.ready().await.expect("connected");
        let first = call(&wish(0, Wish::Wait));
        let others = (1..=CALLS).flat_map(|number| [call(&request(number)), filler()]);
        let requests = futures::stream::iter(std::iter::once(first).chain(others));
        let mut requests = tonic::Request::new(requests.chain(futures::stream::pending()));
        let known = "1".parse().expect("ASCII");
        requests.metadata_mut().insert("gorums-ext", known);
        let path = PathAndQuery::from_static("/stream.Gorums/NodeStream");
        let codec = ProstCodec::<StreamMessage, StreamMessage>::default();
        let before = MEMORY.current_usage();
        let replies = grpc.streaming(requests, path, codec).await;
        let mut replies = replies.expect("a stream").into_inner();
        settle().await;
        let retained = MEMORY.current_usage() - before;
        assert!(retained < 8 * 1024 * 1024, "{retained} bytes are kept");
        cluster.gate.open();
        for number in 0..=CALLS {
            let reply = replies.message().await.expect("no error");
            assert_eq!(reply.expect("a reply").number, number);
        }
        assert_eq!(cluster.began_at(1).len() as u64, CALLS + 1);
    });
}

#[test]
fn a_stream_does_not_keep_the_memory_of_its_largest_message() {
    run_serially(async {
        const CLIENTS: usize = 10;
        const LARGE: usize = 3_900_000;
        let mut clients = Vec::new();
        for _ in 0..CLIENTS {
            let client = Fixture::start(Transport::NodeStream).await;
            client.send("small").await.expect("a receipt");
            clients.push(client);
        }
        let before = MEMORY.current_usage();
        for client in &clients {
            let receipt = client.send(&"x".repeat(LARGE)).await.expect("a receipt");
            assert_eq!(receipt.length, LARGE as u64);
        }
        settle().await;
        let retained = MEMORY.current_usage().saturating_sub(before);
        assert!(
            retained < LARGE,
            "{retained} bytes are kept for {CLIENTS} clients"
        );
    });
}

#[test]
fn a_large_reply_is_freed_once_it_is_sent() {
    run_serially(on_both(async |transport| {
        const LARGE: u32 = 3_900_000;
        let cluster = Cluster::start_on(transport, 1);
        let node = cluster.numbered(1).await.nodes().next().expect("a node");
        node.call(request(0)).await.expect("a reply");
        let before = MEMORY.current_usage();
        let large = Request {
            size: LARGE,
            ..request(1)
        };
        node.call(large).await.expect("a reply");
        settle().await;
        let kept = MEMORY.current_usage().saturating_sub(before);
        assert!(kept < LARGE as usize / 4, "{kept} bytes are kept");
    }));
}

#[test]
fn idle_reply_streams_do_not_keep_the_memory_of_their_largest_reply() {
    run_serially(async {
        const STREAMS: usize = 40;
        let host = Host::start(Feed::server());
        let before = MEMORY.current_usage();
        let mut open = Vec::new();
        for _ in 0..STREAMS {
            // A decoder at the client would keep a buffer too, so read the raw body.
            let query = Query {
                stays_open: true,
                ..query(1, MIB, 0)
            };
            let message = query.encode_to_vec();
            let body = [&[0, 0, 0, 0, message.len() as u8], &message[..]].concat();
            let (mut client, connection) = h2::client::handshake(host.connect()).await.expect("up");
            tokio::spawn(connection);
            let head = http::Request::post("http://server/feed.Feed/Watch").body(());
            let (response, mut request) =
                (client.send_request(head.expect("valid"), false)).expect("open");
            request.send_data(body.into(), true).expect("open");
            let (mut replies, mut received) = (response.await.expect("a response").into_body(), 0);
            while received < MIB {
                let len = replies.data().await.expect("data").expect("data").len();
                replies.flow_control().release_capacity(len).expect("open");
                received += len;
            }
            open.push(replies);
        }
        settle().await;
        let kept = MEMORY.current_usage().saturating_sub(before);
        assert!(kept < STREAMS * MIB / 2, "{kept} bytes are kept");
    });
}

#[test]
fn small_replies_on_a_slow_link_keep_no_buffer_each() {
    run_serially(async {
        let link = Link::new().with_rate(20_000).with_buffer(1000);
        let reader = Reader::connect(&Host::behind(link, Feed::server()), Transport::Grpc).await;
        let before = MEMORY.current_usage();
        let mut replies = reader.node.client().watch(query(5000, 50, 1)).await;
        let replies = replies.as_mut().expect("it starts").get_mut();
        let _ = timeout(5 * SECOND, replies.count()).await;
        let kept = MEMORY.current_usage().saturating_sub(before);
        assert!(kept < 8 * MIB, "{kept} bytes are kept");
    });
}

type Configure = fn(ManagerBuilder) -> ManagerBuilder;

/// A call that returns whether it has succeeded.
type Call = fn(&CourierNode, Parcel) -> BoxFuture<'static, bool>;

/// A reason for which a node takes no requests.
#[derive(Clone, Copy, Debug)]
enum Obstacle {
    Frozen,
    StreamLimit,
}

/// Times out `bursts` of `calls` with `bytes` each over plain gRPC, and returns the memory that
/// stays in use. Checks that the node then recovers, without handling those calls.
async fn kept_by_cancelled_calls(
    obstacle: Obstacle,
    configure: Configure,
    call: Call,
    [bursts, calls, bytes]: [usize; 3],
) -> usize {
    let courier = Courier::default();
    let link = Link::new().with_delay(MS).with_buffer(64 * 1024);
    let server = Server::new(courier.router()).without_keep_alive();
    let server = match obstacle {
        Obstacle::Frozen => server,
        Obstacle::StreamLimit => server.configure(|server| server.max_concurrent_streams(1)),
    };
    let host = Host::behind(link.clone(), server);
    // A tonic client would otherwise give up on the frozen connection, which frees its memory.
    let plain = |builder: ManagerBuilder| {
        let builder = builder.default_timeout(std::time::Duration::MAX);
        configure(builder.transport(Transport::Grpc).stream_keep_alive(None))
    };
    let (_manager, node) = host.client(plain).await;

    let held = tokio::spawn(call(&node, parcel(Task::Wait, 0)));
    sleep(SECOND).await;
    link.set_paused(matches!(obstacle, Obstacle::Frozen));

    let before = MEMORY.current_usage();
    for _ in 0..bursts {
        let burst = (0..calls).map(|_| call(&node, parcel(Task::Answer, bytes)));
        let burst = burst.map(|call| timeout(SECOND, call));
        assert!(join_all(burst).await.iter().all(Result::is_err));
    }
    settle().await;
    let kept = MEMORY.current_usage().saturating_sub(before);

    let next = tokio::spawn(call(&node, parcel(Task::Answer, bytes)));
    settle().await;
    link.set_paused(false);
    courier.gate.open();
    assert!(held.await.expect("no panic"));
    assert!(next.await.expect("no panic"));
    assert!(courier.started() < bursts * calls / 10);
    kept
}

fn generated_call(node: &CourierNode, request: Parcel) -> BoxFuture<'static, bool> {
    let call = node.call(request).into_future();
    call.map(|reply| reply.is_ok()).boxed()
}

fn tonic_call(node: &CourierNode, request: Parcel) -> BoxFuture<'static, bool> {
    let mut client = node.client();
    async move { client.call(request).await.is_ok() }.boxed()
}

#[test]
fn cancelled_large_requests_do_not_pile_up_at_a_client() {
    let with_tonic_channel = |builder: ManagerBuilder| builder.endpoint(|_, endpoint| endpoint);
    let one_by_one = [100, 1, MIB];
    let burst = [1, 100, MIB];
    let cases: [(&str, Configure, Call, _); 4] = [
        ("default", identity, generated_call, one_by_one),
        ("default", identity, generated_call, burst),
        ("endpoint", with_tonic_channel, generated_call, one_by_one),
        ("tonic's client", identity, tonic_call, one_by_one),
    ];

    for obstacle in [Obstacle::Frozen, Obstacle::StreamLimit] {
        for (client, configure, call, load) in cases {
            run_serially(async {
                let kept = kept_by_cancelled_calls(obstacle, configure, call, load).await;
                let case = format!("{obstacle:?}, {client}, {load:?}");
                assert!(kept < 16 * MIB, "{case}: {kept} bytes are kept");
            });
        }
    }
}

#[test]
fn cancelled_small_requests_do_not_pile_up_at_a_client() {
    for obstacle in [Obstacle::Frozen, Obstacle::StreamLimit] {
        run_serially(async {
            let load = [40, 500, 900];
            let kept = kept_by_cancelled_calls(obstacle, identity, generated_call, load).await;
            assert!(kept < 20 * MIB, "{obstacle:?}: {kept} bytes are kept");
        });
    }
}

#[test]
fn idle_client_of_tonic_servers_keeps_no_copies_of_its_messages() {
    run_serially(async {
        const NODES: u8 = 8;
        let mut cluster = stream_replica::Cluster::start(vec![Behaviour::Read; NODES.into()]);
        let manager = cluster.network.manager(NODES).connect().await;
        let manager = manager.expect("a manager");
        let service = OneWayConfiguration::new(manager.configuration());
        let before = MEMORY.current_usage();

        // The second burst follows the wait for the response headers.
        for _ in 0..2 {
            for _ in 0..100 {
                let text = "x".repeat(8000);
                let sent = service.append_in_order(one_way::Entry { text }).await;
                sent.expect("sent");
            }
            sleep(60 * SECOND).await;
            assert_eq!(cluster.arrived().len(), 100 * usize::from(NODES));

            let kept = MEMORY.current_usage().saturating_sub(before);
            assert!(kept < 3 * MIB, "{kept} bytes are kept");
        }
    });
}
