//! The metrics of refused connections and of a server's certificate.

use std::time::{Duration, UNIX_EPOCH};

use gorums_runtime::metrics::Metrics;
use gorums_runtime::testing::{Link, Servers, systems};
use gorums_runtime::{
    Credentials, Manager, ManagerBuilder, NodeId, RotatingCredentials, Server, System, Transport,
};
use tests::authority::Authority;
use tests::faulty::{FaultyNetwork, list};
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::{Cluster, request};
use tests::{SECOND, on_both, settle};
use tokio::io::AsyncWriteExt;
use tokio::time::sleep;

use super::metrics::total;

const REFUSED: &str = "gorums.server.refused_connections";
const NOT_BEFORE: &str = "gorums.server.certificate.not_before.timestamp";
const NOT_AFTER: &str = "gorums.server.certificate.not_after.timestamp";

const ONE: NodeId = NodeId::new(1);

/// The address of node 1 on the in-memory network.
const HOST: &str = "240.0.0.1";

fn server(metrics: &Metrics) -> Server {
    Server::new(Cluster::start(0).router(1)).metrics(metrics)
}

fn has_series(metrics: &Metrics, name: &str) -> bool {
    let families = metrics.snapshot();
    families.iter().any(|it| it.description.name == name)
}

/// Calls node 1 once. Returns the manager, which keeps its connection, if the call succeeds.
async fn call(builder: ManagerBuilder) -> Option<Manager> {
    let manager = builder.connect_lazy().await.expect("a manager");
    let node = NumberedNode::new(manager.node(ONE).expect("a node"));
    let reply = node.call(request(1)).await;

    if reply.is_err() {
        manager.close();
    }
    settle().await;
    reply.is_ok().then_some(manager)
}

/// Returns credentials of node 1 that are valid between the starts of the `years`.
fn valid_between(authority: &Authority, years: [i32; 2]) -> Credentials {
    let (certificate, key) = authority.issue_between(years, &[HOST]);
    Credentials::from_pem(certificate, key, authority.pem()).expect("valid")
}

fn assert_reports(metrics: &Metrics, credentials: &Credentials) {
    let certificate = credentials.certificate().expect("a certificate");
    let reported = |name| UNIX_EPOCH + Duration::from_secs(total(metrics, name, &[]));
    assert_eq!(reported(NOT_BEFORE), certificate.not_before());
    assert_eq!(reported(NOT_AFTER), certificate.not_after());
}

#[tokio::test(start_paused = true)]
async fn connections_beyond_the_limit_are_counted_from_zero() {
    let metrics = Metrics::new();
    let servers = Servers::start([(server(&metrics).max_connections(1), Link::new())]);

    let _served = call(servers.client()).await.expect("room for one");
    assert!(has_series(&metrics, REFUSED));
    assert_eq!(total(&metrics, REFUSED, &[]), 0);

    let _sockets = [(); 3].map(|()| servers.connect(ONE, &Link::new()));
    settle().await;
    assert_eq!(total(&metrics, REFUSED, &[]), 3);
}

#[tokio::test(start_paused = true)]
async fn full_system_counts_a_refused_client_but_not_its_members() {
    on_both(async |transport| {
        let metrics = Metrics::new();
        let shared = metrics.clone();
        let serve = move |_: &System| server(&shared).max_connections(1);
        let systems = systems(4, serve).await.expect("members");

        systems.connected().await;
        assert_eq!(total(&metrics, REFUSED, &[]), 0);

        let client = systems.client(NodeId::new(9)).transport(transport);
        assert!(call(client).await.is_none());
        assert_eq!(total(&metrics, REFUSED, &[]), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn full_system_counts_the_silent_connections_that_it_closes() {
    let network = FaultyNetwork::default();
    let metrics = Metrics::new();
    let serve = |_: &System, router| Server::new(router).metrics(&metrics).max_connections(1);
    let _member = network.start(1, list(1), serve).await;
    let connect = |_| network.connect(0, ([10, 0, 0, 1], 4000).into());

    // One is within the limit, and 16 are kept pending.
    let _first = Vec::from_iter((0..20).map(connect));
    settle().await;
    assert_eq!(total(&metrics, REFUSED, &[]), 3);

    // Each displaces a pending one.
    sleep(2 * SECOND).await;
    let _second = Vec::from_iter((0..5).map(connect));
    settle().await;
    assert_eq!(total(&metrics, REFUSED, &[]), 8);
}

#[tokio::test(start_paused = true)]
async fn each_failed_handshake_is_counted_once() {
    let authority = Authority::new();
    let stranger = Authority::named("stranger");
    let own = authority.credentials(&[HOST]);
    let untrusted = stranger.credentials_trusting(&["client"], &[&authority]);
    let distrusting = authority.credentials_trusting(&["client"], &[&stranger]);

    // The credentials of the server and of the client.
    let cases = [
        (Some(&own), Some(&untrusted)),
        (Some(&own), Some(&distrusting)),
        (Some(&own), None),
        (None, Some(&own)),
    ];
    for (index, (at_server, at_client)) in cases.into_iter().enumerate() {
        let metrics = Metrics::new();
        let mut server = server(&metrics);
        if let Some(credentials) = at_server {
            server = server.tls(credentials.clone()).expect("a certificate");
        }
        let servers = Servers::start([(server, Link::new())]);

        let mut client = servers.client().transport(Transport::Grpc);
        if let Some(credentials) = at_client {
            client = client.tls(credentials.clone());
        }
        assert!(call(client).await.is_none(), "case {index}");
        assert_eq!(total(&metrics, REFUSED, &[]), 1, "case {index}");
    }
}

#[tokio::test(start_paused = true)]
async fn connection_beyond_the_limit_of_its_identity_is_counted() {
    let authority = Authority::new();
    let metrics = Metrics::new();
    let server = server(&metrics).max_connections_per_identity(1);
    let server = server.tls(authority.credentials(&[HOST]));
    let servers = Servers::start([(server.expect("a certificate"), Link::new())]);
    let client = servers.client().tls(authority.member(2));

    let _served = call(client.clone()).await.expect("room for one");
    assert_eq!(total(&metrics, REFUSED, &[]), 0);

    assert!(call(client).await.is_none());
    assert_ne!(total(&metrics, REFUSED, &[]), 0);
}

#[tokio::test(start_paused = true)]
async fn probes_without_a_byte_are_not_counted() {
    let metrics = Metrics::new();
    let server = server(&metrics).tls(Authority::new().member(1));
    let servers = Servers::start([(server.expect("a certificate"), Link::new())]);
    let link = Link::new();

    let mut closed = servers.connect(ONE, &Link::new()).expect("a listener");
    let _reset = servers.connect(ONE, &link).expect("a listener");
    let _silent = servers.connect(ONE, &Link::new()).expect("a listener");
    settle().await;
    closed.shutdown().await.expect("an open socket");
    link.reset();

    sleep(60 * SECOND).await;
    assert!(has_series(&metrics, REFUSED));
    assert_eq!(total(&metrics, REFUSED, &[]), 0);
}

#[tokio::test(start_paused = true)]
async fn shared_registry_reports_the_certificate_that_expires_first() {
    let authority = Authority::new();
    let years = [[2010, 3000], [2000, 3100], [2020, 3200]];
    let [first, second, renewed] = years.map(|years| valid_between(&authority, years));

    let metrics = Metrics::new();
    let rotating = RotatingCredentials::new(first.clone());
    let all = [second.clone().into(), rotating.clone(), rotating.clone()];
    let servers = Servers::start(all.map(|credentials| {
        let server = server(&metrics).tls(credentials);
        (server.expect("a certificate"), Link::new())
    }));
    settle().await;
    assert_reports(&metrics, &first);

    rotating.replace(renewed.clone()).expect("valid");
    assert_reports(&metrics, &second);

    servers.shutdown(ONE).await.expect("a clean stop");
    assert_reports(&metrics, &renewed);
}

#[tokio::test(start_paused = true)]
async fn server_reports_the_certificate_of_its_chain_that_expires_first() {
    let leaf_years = [2020, 3000];
    for (issuer_years, reported_years) in [
        ([2000, 2001], [2000, 2001]),
        ([2010, 2900], [2010, 2900]),
        ([2010, 3100], leaf_years),
    ] {
        let root = Authority::new();
        let issuer = root.intermediate(issuer_years);
        let (leaf, key) = issuer.issue_between(leaf_years, &[HOST]);
        // A certificate that does not parse has no dates.
        let malformed = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        let chain = leaf + malformed + &issuer.pem();
        let expected = valid_between(&root, reported_years);

        let presenting = Credentials::builder().certificate(chain, key);
        for builder in [presenting.clone(), presenting.authorities(root.pem())] {
            let metrics = Metrics::new();
            let server = server(&metrics).tls(builder.build().expect("valid"));
            let _servers = Servers::start([(server.expect("a certificate"), Link::new())]);
            settle().await;
            assert_reports(&metrics, &expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn server_without_tls_or_with_node_keys_reports_no_dates() {
    let keyed = Authority::new().presenting(&["node"]);
    let keyed = keyed.node_keys([(ONE, [0; 32])]).build().expect("valid");

    let metrics = Metrics::new();
    let with_keys = server(&metrics).tls(keyed).expect("a certificate");
    let _servers = Servers::start([server(&metrics), with_keys].map(|it| (it, Link::new())));
    settle().await;

    assert!(has_series(&metrics, REFUSED));
    assert!(!has_series(&metrics, NOT_BEFORE));
    assert!(!has_series(&metrics, NOT_AFTER));
}
