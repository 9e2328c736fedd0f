//! Direct streams, with and without TLS. Most other tests run on them too.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use gorums_runtime::testing::{self, Link, Servers};
use gorums_runtime::{Carrier, Manager, ManagerBuilder, NodeId, Server};
use tests::authority::Authority;
use tests::courier::{Courier, MIB, parcel};
use tests::generated::courier::courier_gorums::CourierNode;
use tests::generated::courier::{Parcel, Task};
use tests::{MS, SECOND, soon};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

const SERVER: NodeId = NodeId::new(1);

/// A courier behind a link, and a builder for its clients.
struct Fixture {
    courier: Courier,
    link: Link,
    servers: Servers,
    builder: ManagerBuilder,
    connections: Arc<AtomicUsize>,
}

impl Fixture {
    /// Starts one server without TLS and one with it, each with the options of `configure`.
    fn both(configure: fn(Server) -> Server) -> impl Iterator<Item = Self> {
        [false, true]
            .into_iter()
            .map(move |has_tls| Self::start(has_tls, configure))
    }

    fn start(has_tls: bool, configure: fn(Server) -> Server) -> Self {
        println!("TLS: {has_tls}");
        let courier = Courier::default();
        let mut server = configure(Server::new(courier.router()));
        let mut builder = Manager::builder()
            .node(SERVER, "10.0.0.1:4000")
            .default_timeout(Duration::MAX);
        if has_tls {
            let credentials = Authority::new().credentials(&["10.0.0.1"]);
            server = server.tls(credentials.clone()).expect("a certificate");
            builder = builder.tls(credentials);
        }

        let link = Link::new()
            .with_rate(1_000_000_000)
            .with_delay(MS)
            .with_buffer(16 * 1024)
            .with_random_splits(1);
        let servers = Servers::start([(server, link.clone())]);
        let connections = Arc::new(AtomicUsize::new(0));

        let dialled = (servers.clone(), link.clone(), Arc::clone(&connections));
        let builder = builder.connector(move |_| {
            let (servers, link, connections) = &dialled;
            connections.fetch_add(1, Ordering::SeqCst);
            ready(servers.connect(SERVER, link))
        });
        Self {
            courier,
            link,
            servers,
            builder,
            connections,
        }
    }

    async fn connect(&self) -> (Manager, CourierNode) {
        connect(self.builder.clone()).await
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }

    fn set_partitioned(&self, is_partitioned: bool) {
        self.link.set_paused(is_partitioned);
        self.link.reversed().set_paused(is_partitioned);
    }
}

async fn connect(builder: ManagerBuilder) -> (Manager, CourierNode) {
    let manager = builder.connect().await.expect("the server is up");
    let node = CourierNode::new(manager.nodes().next().expect("a node"));
    (manager, node)
}

/// Returns a request of `bytes` whose reply has `reply_bytes`.
fn exchange(task: Task, bytes: usize, reply_bytes: usize) -> Parcel {
    Parcel {
        reply_bytes: reply_bytes as u32,
        ..parcel(task, bytes)
    }
}

#[tokio::test(start_paused = true)]
async fn connect_opens_the_only_connection_of_all_calls() {
    for fixture in Fixture::both(|server| server) {
        let (manager, node) = fixture.connect().await;
        assert!(manager.connectivity().is_connected(SERVER));
        assert_eq!(manager.status().nodes[0].carrier, Some(Carrier::Direct));

        for bytes in [0, 1, 8191, 65_536, MIB + 1] {
            let reply = node.call(exchange(Task::Answer, bytes, bytes)).await;
            assert!(reply.expect("a reply").data == vec![7; bytes]);
            sleep(60 * SECOND).await;
        }
        assert_eq!(fixture.connections(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn tonic_client_has_an_http2_connection_of_its_own() {
    for fixture in Fixture::both(|server| server) {
        let (_manager, node) = fixture.connect().await;
        let reply = node.client().call(Parcel::default()).await;
        reply.expect("a reply");
        assert_eq!(fixture.connections(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn full_buffers_in_both_directions_do_not_deadlock() {
    for fixture in Fixture::both(|server| server) {
        let (_manager, node) = fixture.connect().await;
        let calls = (0..8).map(|_| node.call(exchange(Task::Answer, MIB, MIB)).into_future());
        let calls = tokio::spawn(try_join_all(calls.collect::<Vec<_>>()));

        while fixture.courier.started() < 2 {
            sleep(MS).await;
        }
        fixture.set_partitioned(true);
        sleep(SECOND).await;
        assert!(fixture.courier.started() < 8);
        fixture.set_partitioned(false);

        let replies = soon("the replies", calls).await.expect("no panic");
        assert_eq!(replies.expect("no failure").len(), 8);
    }
}

#[tokio::test(start_paused = true)]
async fn server_reads_while_its_write_is_blocked() {
    for fixture in Fixture::both(|server| server) {
        let (_manager, node) = fixture.connect().await;
        fixture.link.reversed().set_paused(true);
        let large = tokio::spawn(node.call(exchange(Task::Answer, 0, MIB)).into_future());
        sleep(SECOND).await;

        node.post(parcel(Task::Answer, 1000))
            .await
            .expect("it is sent");
        sleep(SECOND).await;
        assert_eq!(fixture.courier.started(), 2);
        assert!(!large.is_finished());
    }
}

#[tokio::test(start_paused = true)]
async fn client_reads_while_its_write_is_blocked() {
    for fixture in Fixture::both(|server| server) {
        let (_manager, node) = fixture.connect().await;
        let first = tokio::spawn(node.call(exchange(Task::Wait, 0, MIB)).into_future());
        sleep(SECOND).await;

        fixture.link.set_paused(true);
        let large = tokio::spawn(node.call(parcel(Task::Answer, MIB)).into_future());
        sleep(SECOND).await;
        fixture.courier.gate.open();

        let reply = timeout(SECOND, first).await.expect("it is not held up");
        assert_eq!(reply.expect("no panic").expect("a reply").data.len(), MIB);
        assert!(!large.is_finished());
    }
}

#[tokio::test(start_paused = true)]
async fn killed_client_cancels_its_handlers_at_once() {
    for fixture in Fixture::both(|server| server) {
        let (_manager, node) = fixture.connect().await;
        let call = tokio::spawn(node.call(parcel(Task::Poll, 0)).into_future());
        sleep(SECOND).await;

        fixture.link.reset();
        let cancelled = timeout(MS, fixture.courier.until_ended(1)).await;
        cancelled.expect("the handler is cancelled");

        let error = call.await.expect("no panic").expect_err("no reply");
        assert_eq!(error.code(), Code::Unavailable);
        assert!(error.may_be_handled());
    }
}

#[tokio::test(start_paused = true)]
async fn both_ends_notice_a_partition_within_three_keepalives() {
    for fixture in Fixture::both(|server| server.max_connections(1)) {
        let (_manager, node) = fixture.connect().await;
        let call = tokio::spawn(node.call(parcel(Task::Poll, 0)).into_future());
        sleep(101 * SECOND).await;

        fixture.set_partitioned(true);
        sleep(10 * SECOND).await;
        assert!(!call.is_finished());
        sleep(5 * SECOND).await;
        assert!(call.is_finished());

        let error = call.await.expect("no panic").expect_err("no reply");
        assert_eq!(error.code(), Code::Unavailable, "{error}");
        let cancelled = timeout(MS, fixture.courier.until_ended(1)).await;
        cancelled.expect("the handler is cancelled");

        // The silent connection no longer counts against the server's limit.
        let other = fixture.servers.clone();
        let builder = fixture.builder.clone();
        connect(builder.connector(move |_| ready(other.connect(SERVER, &Link::new())))).await;
    }
}

#[tokio::test(start_paused = true)]
async fn ping_settings_bound_the_silence_of_a_server() {
    for stream_keep_alive in [None, Some(60 * SECOND)] {
        let fixture = Fixture::start(false, |server| server);
        let builder = fixture.builder.clone().stream_keep_alive(stream_keep_alive);
        let (_manager, node) = connect(builder.keep_alive(4 * SECOND, 2 * SECOND)).await;

        fixture.set_partitioned(true);
        let start = Instant::now();
        let call = soon("a failure", node.call(Parcel::default()).into_future());
        assert_eq!(call.await.expect_err("silence").code(), Code::Unavailable);
        assert_eq!(start.elapsed().as_secs(), 6);
    }
}

#[tokio::test(start_paused = true)]
async fn server_that_freezes_before_its_head_gets_no_request() {
    let fixture = Fixture::start(false, |server| server);
    let manager = fixture.builder.clone().connect_lazy().await;
    let node = CourierNode::new(manager.expect("valid").nodes().next().expect("a node"));
    let start = Instant::now();
    let call = tokio::spawn(node.call(Parcel::default()).into_future());

    // The server's SETTINGS arrive within 2 ms, and its head takes another round trip.
    sleep(3 * MS).await;
    fixture.link.reversed().set_paused(true);

    let error = call.await.expect("no panic").expect_err("no head");
    let head_sent_after = start.elapsed() - ManagerBuilder::DEFAULT_CONNECT_TIMEOUT;
    assert_eq!(head_sent_after, 2 * MS);
    assert!(
        error.to_string().contains("did not open a stream"),
        "{error}"
    );
    assert!(!error.may_be_handled());
    assert_eq!(fixture.courier.started(), 0);
}

#[tokio::test(start_paused = true)]
async fn aged_connections_are_replaced_and_closed_without_losing_a_call() {
    let configure = |server: Server| server.max_connection_age(SECOND).max_connections(3);
    for fixture in Fixture::both(configure) {
        let (_manager, node) = fixture.connect().await;
        let long = tokio::spawn(node.call(parcel(Task::Release, 0)).into_future());

        let start = Instant::now();
        while start.elapsed() < 20 * SECOND {
            let calls = [0, 20_000].map(|bytes| node.call(parcel(Task::Work, bytes)).into_future());
            try_join_all(calls).await.expect("no call is lost");
            sleep(100 * MS).await;
        }
        assert!((19..=21).contains(&fixture.connections()));

        fixture.courier.gate.open();
        long.await.expect("no panic").expect("a reply");
    }
}

#[tokio::test(start_paused = true)]
async fn half_closed_stream_outlasts_the_keepalive_timeout() {
    for fixture in Fixture::both(|server| server.max_connection_age(100 * SECOND)) {
        let (manager, node) = fixture.connect().await;
        node.post(parcel(Task::Wait, 0)).await.expect("it is sent");
        node.post(parcel(Task::Answer, 0))
            .await
            .expect("it is sent");

        // The client half-closes the aged stream, whose second message is still in the backlog.
        sleep(190 * SECOND).await;
        assert_eq!((fixture.connections(), fixture.courier.started()), (2, 1));

        fixture.courier.gate.open();
        fixture.courier.until_ended(2).await;
        manager.shutdown(SECOND).await.expect("all is confirmed");
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_until_a_large_reply_has_arrived() {
    for fixture in Fixture::both(|server| server) {
        let (_manager, node) = fixture.connect().await;
        let call = tokio::spawn(node.call(exchange(Task::Wait, 0, 10_000)).into_future());
        sleep(SECOND).await;

        // The client's keepalive at 5 s would reset a socket that the server has closed.
        fixture.link.reversed().set_paused(true);
        let shutdown = tokio::spawn(fixture.servers.shutdown(SERVER));
        fixture.courier.gate.open();
        sleep(7 * SECOND).await;
        assert!(!shutdown.is_finished());

        fixture.link.reversed().set_paused(false);
        call.await.expect("no panic").expect("a reply");
        let ended = timeout(SECOND, shutdown).await.expect("it ends early");
        ended.expect("no panic").expect("a clean shutdown");
    }
}

#[tokio::test(start_paused = true)]
async fn swapped_ids_fail_only_the_calls_and_reach_no_handler() {
    let courier = Courier::default();
    let router = courier.router();
    let systems = testing::systems(2, move |_| router.clone());
    let systems = systems.await.expect("two members");
    let first = systems.system(NodeId::new(1));
    let [one, two] = [1, 2].map(|id| first.manager().node(NodeId::new(id)).expect("a member"));

    // A member's calls to itself use a direct stream too.
    for node in [&one, &two] {
        let call = CourierNode::new(node.clone()).call(Parcel::default());
        call.await.expect("a reply");
        assert_eq!(node.carrier(), Some(Carrier::Direct));
    }

    let client = systems.client(NodeId::new(100));
    let manager = client.connect_lazy().await.expect("valid");
    let swapped = [
        (NodeId::new(1), two.address()),
        (NodeId::new(2), one.address()),
    ];
    manager.set_nodes(swapped).expect("distinct addresses");

    let calls = manager.nodes().map(|node| {
        let call = CourierNode::new(node).call(Parcel::default());
        call.into_future()
    });
    for outcome in join_all(calls).await {
        let error = outcome.expect_err("another member");
        assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
        assert!(!error.may_be_handled());
    }
    assert_eq!(courier.started(), 2);

    let address = two.socket_address().expect("an IP address");
    let misdirected = systems
        .client(NodeId::new(101))
        .node(NodeId::new(3), "three.test:1")
        .resolver(move |_| ready(Ok(vec![address])));
    let manager = misdirected.connect().await.expect("all handshakes succeed");

    let three = manager.node(NodeId::new(3)).expect("a node");
    let call = CourierNode::new(three).call(Parcel::default());
    let error = call.await.expect_err("another member");
    assert_eq!(error.code(), Code::FailedPrecondition);
    assert!(!error.may_be_handled());

    let message = error.status().message();
    assert!(message.starts_with("node 2 answers at the address of node 3"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_callers_on_real_sockets_get_their_own_replies() {
    let credentials = Authority::new().credentials(&["127.0.0.1"]);
    for has_tls in [false, true] {
        let mut server = Server::new(Courier::default().router());
        let mut builder = Manager::builder();
        if has_tls {
            server = server.tls(credentials.clone()).expect("a certificate");
            builder = builder.tls(credentials.clone());
        }
        let server = server.bind("127.0.0.1:0").await.expect("a port").start();
        let (manager, node) = connect(builder.address(server.listen_address())).await;

        let callers = (0..16).map(|seed| {
            let node = node.clone();
            let mut rng = fastrand::Rng::with_seed(seed);
            tokio::spawn(async move {
                for _ in 0..20 {
                    let [bytes, reply_bytes] = [(); 2].map(|()| rng.usize(..MIB) >> rng.u8(..16));
                    let reply = node.call(exchange(Task::Answer, bytes, reply_bytes)).await;
                    assert_eq!(reply.expect("a reply").data.len(), reply_bytes);
                }
            })
        });
        try_join_all(callers).await.expect("no panic");

        manager.close();
        let shutdown = soon("the shutdown", server.shutdown()).await;
        shutdown.expect("a clean shutdown");
    }
}
