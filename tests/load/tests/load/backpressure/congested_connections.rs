//! Plain gRPC calls that wait at the client, because their connection has many unsent requests.

use std::future::ready;
use std::io;
use std::net::SocketAddr;

use futures::future::join_all;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{NodeId, Server, Transport};
use tests::courier::{Courier, Host, MIB, parcel};
use tests::generated::courier::Task;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::{MS, SECOND};
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// The calls of a backlog. They are more than a congested connection takes.
const CALLS: usize = 4200;

/// Congests the connection of `node`. Each task returns whether its call has succeeded.
fn start_backlog(node: &CourierNode, calls: usize) -> Vec<JoinHandle<bool>> {
    let start = |number| {
        let bytes = if number < 9 { MIB } else { 10 };
        let call = node.call(parcel(Task::Answer, bytes)).into_future();
        tokio::spawn(async { call.await.is_ok() })
    };
    (0..calls).map(start).collect()
}

async fn successes(calls: Vec<JoinHandle<bool>>) -> usize {
    let outcomes = join_all(calls).await.into_iter();
    outcomes
        .filter(|outcome| matches!(outcome, Ok(true)))
        .count()
}

fn small_link() -> Link {
    Link::new().with_delay(MS).with_buffer(64 * 1024)
}

#[tokio::test(start_paused = true)]
async fn waiting_calls_fail_when_their_node_moves() {
    let courier = Courier::default();
    let link = small_link();
    let old = Host::behind(link.clone(), Server::new(courier.router()));
    let new = Host::start(Server::new(Courier::default().router()));

    let hosts = [old.clone(), new];
    let connect = move |address: SocketAddr| {
        let host = &hosts[usize::from(address.port() != 4000)];
        ready(io::Result::Ok(host.connect()))
    };
    let client = old.client(|builder| builder.transport(Transport::Grpc).connector(connect));
    let (manager, node) = client.await;

    link.set_paused(true);
    let calls = start_backlog(&node, CALLS);
    sleep(SECOND).await;
    manager.set_address(node.id(), "10.0.0.1:5000").unwrap();
    sleep(SECOND).await;
    link.set_paused(false);

    assert_eq!(successes(calls).await, 0);
    assert_eq!(courier.started(), 0);
    node.call(parcel(Task::Answer, 0)).await.expect("a reply");
}

#[tokio::test(start_paused = true)]
async fn waiting_calls_move_to_a_new_connection_after_goaway() {
    let courier = Courier::default();
    let server = Server::new(courier.router()).max_connection_age(3 * SECOND);
    let link = small_link();
    let host = Host::behind(link.clone(), server);
    let (_manager, node) = host
        .client(|builder| builder.transport(Transport::Grpc))
        .await;

    link.set_paused(true);
    let calls = start_backlog(&node, CALLS);
    sleep(4 * SECOND).await;
    link.set_paused(false);

    assert_eq!(successes(calls).await, CALLS);
    assert_eq!(courier.started(), CALLS);
}

#[tokio::test(start_paused = true)]
async fn draining_server_gets_the_calls_within_its_stream_limit() {
    let servers = Servers::start([(
        Courier::default().router(),
        small_link().with_rate(100_000_000),
    )]);
    let manager = servers.client().transport(Transport::Grpc).connect().await;
    let node = CourierNode::new(manager.unwrap().node(NodeId::new(1)).unwrap());

    let calls = start_backlog(&node, 2000);
    sleep(100 * MS).await;
    servers.shutdown(NodeId::new(1)).await.unwrap();
    assert_eq!(successes(calls).await, 2000);
}
