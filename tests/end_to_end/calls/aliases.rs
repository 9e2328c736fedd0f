//! One server counts once in a quorum.

use std::collections::BTreeSet;
use std::future::ready;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_runtime::{CallOptions, Manager, ManagerBuilder};
use tests::authority::Authority;
use tests::network::Network;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, connect, request, wish};
use tests::spec::Count;
use tests::{on_both, settle, soon};
use tonic::Code;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Server, ServerTlsConfig};

use tests::reported;

use crate::warnings::Warnings;

/// Sets up three nodes. The name of node 2 resolves to the replica in the returned cell, at first
/// replica 1.
fn with_stale_name(cluster: &Cluster) -> (ManagerBuilder, Arc<AtomicU8>) {
    let record = Arc::new(AtomicU8::new(1));
    let host = Arc::clone(&record);
    let builder = cluster
        .network
        .manager(1)
        .nodes([(2, "b:4000"), (3, "10.0.0.3:4000")])
        .resolver(move |_| {
            let ip = [10, 0, 0, host.load(Ordering::Relaxed)];
            ready(Ok(vec![SocketAddr::from((ip, 4000))]))
        });
    (builder, record)
}

#[tokio::test(start_paused = true)]
async fn one_server_is_not_a_majority_of_three() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let service = connect(with_stale_name(&cluster).0, Count(2)).await;
        let error = service.quorum(request(1)).await.expect_err("one server");
        assert_eq!(error.replies(), 1);
        assert!(error.to_string().contains("are the same server"), "{error}");
        let streamed = Request {
            size: 3,
            ..request(2)
        };
        service
            .watch(streamed)
            .until_first_reply()
            .majority()
            .await
            .expect_err("one server");

        let allowed = with_stale_name(&cluster).0.allow_shared_servers();
        let service = connect(allowed, Count(2)).await;
        service.quorum(request(3)).await.expect("it is allowed");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn error_of_one_server_counts_once() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let service = connect(with_stale_name(&cluster).0, Count(2)).await;
        let panic = || wish(1, Wish::Panic);
        let unary = service.aggregate(panic()).first().await;
        let streamed = service.watch(panic()).until_first_reply().first().await;
        for error in [unary, streamed].map(|result| result.expect_err("no reply")) {
            let count = |code| error.errors().iter().filter(|it| it.code() == code).count();
            assert_eq!(
                [Code::Internal, Code::FailedPrecondition].map(count),
                [1, 1],
                "{error}"
            );
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn both_nodes_are_reported_and_recover_with_dns() {
    on_both(async |transport| {
        for order in [[1, 2], [2, 1]] {
            let warnings = Warnings::record();
            let mut cluster = Cluster::start_on(transport, 3);
            let (builder, record) = with_stale_name(&cluster);
            let service = connect(builder, Count(2)).await;
            let mut errors = service.configuration().node_errors();
            for id in order.map(Network::id) {
                let node = service.node(id).expect("a node");
                node.call(request(1)).await.expect("a reply");
            }
            let nodes: BTreeSet<_> = reported(&mut errors)
                .iter()
                .map(|error| error.node_id())
                .collect();
            assert_eq!(nodes, order.map(Network::id).into());
            tokio::time::sleep(Duration::from_secs(10)).await;
            service.quorum(request(2)).await.expect("two servers");
            assert_eq!(warnings.count("nodes_share_server"), 2);

            record.store(2, Ordering::Relaxed);
            tokio::time::sleep(Duration::from_secs(3)).await;
            service
                .aggregate(request(3))
                .all()
                .await
                .expect("three servers");
            assert_eq!(cluster.began_at(2), [3]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reply_counts_once_after_its_node_has_moved() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let slow_dns = |_| async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(vec![SocketAddr::from(([10, 0, 0, 1], 4000))])
        };
        let builder = cluster.network.manager(1).nodes([(2, "b:4000")]);
        let manager = builder
            .resolver(slow_dns)
            .connect_lazy()
            .await
            .expect("a manager");
        let service = NumberedConfiguration::new(manager.configuration());
        let (outcome, ()) = tokio::join!(service.aggregate(request(1)).all(), async {
            settle().await;
            manager
                .set_address(Network::id(1), "10.0.0.9:4000")
                .expect("it moves");
        });
        let error = outcome.expect_err("one server");
        assert!(error.to_string().contains("are the same server"), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn clones_of_a_router_are_different_servers() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 0);
        let router = cluster.router(1);
        cluster.network.serve(1, router.clone());
        cluster.network.serve(2, router);
        let service = cluster.numbered(2).await;
        service.quorum(request(1)).await.expect("two servers");
    })
    .await;
}

#[tokio::test]
async fn certificates_outweigh_a_copied_instance_id() {
    on_both(async |transport| {
        for (hosts, are_distinct) in [(["a.test", "b.test"], true), (["a.test"; 2], false)] {
            let authority = Authority::new();
            // Clones of the routes announce the same instance id.
            let routes = Cluster::start(0).router(1).into_routes();
            let mut builder = Manager::builder()
                .transport(transport)
                .tls(authority.credentials(&["client.test"]))
                .resolver(|name| {
                    let (_, port) = name.split_once(':').expect("a port");
                    ready(Ok(vec![
                        format!("127.0.0.1:{port}").parse().expect("an address"),
                    ]))
                });
            for (id, host) in (1..).zip(hosts) {
                let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into()).expect("a free port");
                let port = incoming.local_addr().expect("an address").port();
                let tls = ServerTlsConfig::new().identity(authority.identity(host));
                let mut server = Server::builder().tls_config(tls).expect("a certificate");
                tokio::spawn(
                    server
                        .add_routes(routes.clone())
                        .serve_with_incoming(incoming),
                );
                builder = builder.node(Network::id(id), format!("{host}:{port}"));
            }
            let service = connect(builder, Count(2)).await;
            let outcome = service.quorum(request(1)).await;
            assert_eq!(outcome.is_ok(), are_distinct, "{outcome:?}");
        }
    })
    .await;
}

#[tokio::test]
async fn connection_to_a_stale_address_ends_when_another_identity_is_proved() {
    on_both(async |transport| {
        let (authority, mut cluster) = (Authority::new(), Cluster::start(0));
        let mut servers = Vec::new();
        for (number, name) in [(1, "one.test"), (2, "two.test")] {
            let server = gorums_runtime::Server::new(cluster.router(number))
                .tls(authority.credentials(&["node.test", name]))
                .expect("a certificate");
            servers.push(
                server
                    .bind("127.0.0.1:0")
                    .await
                    .expect("a free port")
                    .start(),
            );
        }
        let record = Arc::new(Mutex::new(servers[0].address()));
        let current = Arc::clone(&record);
        let builder = Manager::builder()
            .transport(transport)
            .tls(authority.credentials(&["client.test"]))
            .node(Network::id(2), "node.test:4000")
            .resolver(move |_| ready(Ok(vec![*current.lock().expect("not poisoned")])));
        let service = connect(builder, Count(1)).await;
        let node = service.nodes().next().expect("a node");
        let stale = tokio::spawn(node.call(wish(1, Wish::Cancelled)).into_future());
        cluster.event().await;

        *record.lock().expect("not poisoned") = servers[1].address();
        let lane = node.with_options(CallOptions::replace().with_lane("other"));
        lane.call(request(2)).await.expect("a reply");
        assert_eq!(cluster.began_at(2), [2]);
        let stale = soon("the end of the stale connection", stale).await;
        stale
            .expect("no panic")
            .expect_err("its reply would count as the new server's");
    })
    .await;
}
