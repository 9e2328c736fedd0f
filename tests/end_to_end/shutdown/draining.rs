//! Shutdown, connection ageing and reverse calls over a link with a delay.

use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use gorums_runtime::server::{Clients, StreamLimits};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Server, Transport};
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, Event, request, wish};
use tests::{SECOND, on_both};
use tokio::time::{sleep, timeout};

const DELAY: Duration = Duration::from_millis(5);

const SERVER: NodeId = NodeId::new(1);

fn start(server: Server) -> (Servers, ManagerBuilder) {
    let link = Link::new().with_delay(DELAY).with_rate(100_000_000);
    let servers = Servers::start([(server, link)]);
    let builder = servers.client();
    (servers, builder)
}

async fn connect(builder: ManagerBuilder) -> (Manager, NumberedNode) {
    let manager = builder.connect().await.expect("the server is up");
    let node = NumberedNode::new(manager.nodes().next().expect("a node").clone());
    (manager, node)
}

/// Waits for the server's only client, and returns it as a node.
async fn only_client(clients: &Clients) -> NumberedNode {
    clients.connectivity().wait_for(1).await.expect("a client");
    let clients = clients.configuration();
    NumberedNode::new(clients.nodes().next().expect("a client").clone())
}

/// Makes `server` send a GOAWAY on each connection after a second.
fn ageing(server: Server) -> Server {
    server.grace(SECOND).max_connection_age(SECOND)
}

fn ended(replica: u8, number: u64) -> Event {
    Event::Ended { replica, number }
}

#[tokio::test(start_paused = true)]
async fn large_reverse_replies_are_not_mixed_with_requests() {
    let (cluster, clients) = (Cluster::start(0), Clients::new());
    let (_server, builder) = start(Server::new(cluster.router(1)).clients(clients.clone()));
    let (_manager, server) = connect(builder.serve(cluster.router(2))).await;
    let client = only_client(&clients).await;
    let sending = tokio::spawn(async move {
        for number in 0..=u64::MAX {
            server.unicast(request(number)).await.expect("it is sent");
            sleep(DELAY / 5).await;
        }
    });
    let calls = [20_000, 3 << 20, 1000, 3 << 20].map(async |size| {
        let reply = client.call(Request { size, ..request(1) }).await;
        assert!(reply.expect("a reply").padding == vec![0; size as usize]);
    });
    timeout(5 * SECOND, join_all(calls))
        .await
        .expect("all replies");
    assert!(!sending.is_finished());
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_handlers_whose_caller_has_left() {
    on_both(async |transport| {
        for waiting in [Wish::Wait, Wish::Release] {
            let mut cluster = Cluster::start(0);
            let (server, builder) = start(Server::new(cluster.router(1)));
            let (manager, node) = connect(builder.transport(transport)).await;
            node.unicast(wish(1, waiting)).await.expect("it is sent");
            cluster.event().await;
            manager.close();
            let mut server = pin!(server.shutdown(SERVER));
            timeout(SECOND, &mut server)
                .await
                .expect_err("the handler runs");
            cluster.gate.open();
            timeout(SECOND, server)
                .await
                .expect("it ends")
                .expect("a clean shutdown");
            assert_eq!(cluster.past_events(), [ended(1, 1)]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn one_way_messages_that_cross_a_shutdown_are_reported() {
    let mut cluster = Cluster::start(0);
    let (server, builder) = start(Server::new(cluster.router(1)));
    let (manager, node) = connect(builder).await;
    let mut errors = manager.node_errors();
    // The reply is still being sent when the GOAWAY arrives.
    let large = tokio::spawn(
        node.call(Request {
            size: 3 << 20,
            ..request(1)
        })
        .into_future(),
    );
    cluster.event().await;
    let server = server.shutdown(SERVER);
    node.unicast(request(2)).await.expect("it is sent");
    large.await.expect("no panic").expect("a reply");
    server.await.expect("a clean shutdown");
    assert_eq!(cluster.past_events(), [ended(1, 1)]);
    let error = timeout(SECOND, errors.next()).await.expect("a report");
    assert!(
        format!("{error:?}").contains("up to 1 one-way"),
        "{error:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn shutdown_delivers_finished_replies() {
    on_both(async |transport| {
        let cluster = Cluster::start(0);
        let (server, builder) = start(Server::new(cluster.router(1)));
        let (_manager, node) = connect(builder.transport(transport)).await;
        let large = |number| Request {
            size: 1 << 20,
            ..wish(number, Wish::Release)
        };
        let calls = [1, 2, 3, 4].map(|number| tokio::spawn(node.call(large(number)).into_future()));
        sleep(SECOND).await;
        let server = server.shutdown(SERVER);
        cluster.gate.open();
        for reply in join_all(calls).await {
            assert_eq!(
                reply.expect("no panic").expect("a reply").padding.len(),
                1 << 20
            );
        }
        timeout(SECOND, server)
            .await
            .expect("it ends")
            .expect("a clean shutdown");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn cancellation_reaches_a_handler_during_shutdown() {
    let mut cluster = Cluster::start(0);
    let (server, builder) = start(Server::new(cluster.router(1)));
    let (_manager, node) = connect(builder).await;
    let call = tokio::spawn(node.call(wish(1, Wish::Cancelled)).into_future());
    cluster.event().await;
    let server = server.shutdown(SERVER);
    sleep(SECOND).await;
    call.abort();
    timeout(SECOND, server)
        .await
        .expect("it ends")
        .expect("a clean shutdown");
    assert_eq!(cluster.past_events(), [ended(1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn cancellation_reaches_handlers_in_both_directions_after_goaway() {
    for replica in [1, 2] {
        let (mut cluster, clients) = (Cluster::start(0), Clients::new());
        let server = Server::new(cluster.router(1)).clients(clients.clone());
        let (_server, builder) = start(ageing(server));
        let (_manager, server) = connect(builder.serve(cluster.router(2))).await;
        let callee = if replica == 1 {
            server
        } else {
            only_client(&clients).await
        };
        let call = callee.call(wish(1, Wish::Cancelled));
        timeout(5 * SECOND, call)
            .await
            .expect_err("the handler waits");
        assert_eq!(cluster.past_events(), [Event::Began { replica, number: 1 }]);
        sleep(4 * DELAY).await;
        assert_eq!(cluster.past_events(), [ended(replica, 1)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_outlasts_the_grace_period_after_goaway() {
    for limits in [StreamLimits::new(), StreamLimits::new().backlog(2, 1 << 20)] {
        let mut cluster = Cluster::start(0);
        let server = Server::new(cluster.router(1)).stream_limits(limits);
        let (_server, builder) = start(ageing(server));
        let (_manager, node) = connect(builder).await;
        for number in 1..50 {
            node.unicast(wish(number, Wish::Wait))
                .await
                .expect("it is sent");
            sleep(SECOND / 10).await;
        }
        cluster.gate.open();
        node.call(request(50)).await.expect("a reply");
        assert_eq!(cluster.began_at(1), Vec::from_iter(1..=50));
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_one_way_handler_is_reported() {
    on_both(async |transport: Transport| {
        let mut cluster = Cluster::start_on(transport, 1);
        let (manager, node) = connect(cluster.network.manager(1)).await;
        let all = NumberedConfiguration::new(manager.configuration());
        let mut errors = manager.node_errors();
        node.unicast(wish(1, Wish::Panic))
            .await
            .expect("it is sent");
        sleep(DELAY).await;
        for request in [wish(2, Wish::Panic), request(3)] {
            all.multicast_stream(request).await.expect("it is sent");
        }
        for method in ["Unicast", "MulticastStream"] {
            let error = timeout(SECOND, errors.next()).await.expect(method);
            let error = format!("{error:?}");
            assert!(error.contains(&format!("{method} panicked")), "{error}");
        }
        sleep(DELAY).await;
        assert_eq!(cluster.began_at(1), [1, 2, 3]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reverse_calls_behind_a_full_backlog_survive_goaway() {
    let (mut cluster, clients) = (Cluster::start(0), Clients::new());
    let server = Server::new(cluster.router(1)).clients(clients.clone());
    let (_server, builder) = start(ageing(server));
    let limits = StreamLimits::new().backlog(1, 1 << 20);
    let _connected = connect(builder.serve(cluster.router(2).stream_limits(limits))).await;
    let client = only_client(&clients).await;
    let calls = join_all((1..=5).map(|number| client.call(wish(number, Wish::Wait)).into_future()));
    let (replies, ()) = tokio::join!(calls, async {
        sleep(5 * SECOND).await;
        cluster.gate.open();
    });
    assert!(replies.iter().all(Result::is_ok), "{replies:?}");
    assert_eq!(cluster.began_at(2), [1, 2, 3, 4, 5]);
}
