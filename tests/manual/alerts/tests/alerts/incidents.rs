//! Incidents, most of which a quorum hides from the callers.

use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::{CallOptions, Transport};
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::wish;
use tests::{MS, SECOND};
use tokio::time::sleep;
use tonic::Code;
use tonic::metadata::MetadataMap;

use crate::site::{Behavior, CLIENT, ONE, Setup, Site, THREE, TIMEOUT, TWO, every};
use crate::tls_server::{DAY, TlsServer, Validity};
use crate::{MINUTE, ONSET, assert_alerts, assert_alerts_among};

/// Checks the alerts of a cluster that serves quorum calls, after `incident` has begun.
async fn check(setup: Setup, incident: impl AsyncFnOnce(&Site), expected: &[&str]) {
    let site = Site::with(setup).await;
    site.call_majority();

    let script = async {
        sleep(ONSET).await;
        incident(&site).await;
    };
    assert_alerts(&site, script, expected).await;
}

async fn check_replica(behavior: Behavior, expected: &[&str]) {
    let incident = async |site: &Site| site.set(THREE, behavior);
    check(Setup::default(), incident, expected).await;
}

#[tokio::test(start_paused = true)]
async fn dead_node() {
    let expected = ["NodeUnreachable", "NodeFails", "ServerDown"];
    check(Setup::default(), async |site| site.kill(THREE), &expected).await;
}

#[tokio::test(start_paused = true)]
async fn silent_node() {
    let incident = async |site: &Site| site.silence(THREE);
    // The node itself reaches no majority.
    let expected = ["NodeUnreachable", "NoMajority", "NodeFails"];
    check(Setup::default(), incident, &expected).await;
}

#[tokio::test(start_paused = true)]
async fn dead_node_over_plain_grpc() {
    let setup = Setup {
        client: |client| client.transport(Transport::Grpc),
        exports_peers: false,
        ..Setup::default()
    };
    let expected = ["NodeFails", "ServerDown"];
    check(setup, async |site| site.kill(THREE), &expected).await;
}

#[tokio::test(start_paused = true)]
async fn silent_node_over_plain_grpc() {
    let setup = Setup {
        client: |client| client.transport(Transport::Grpc),
        exports_peers: false,
        ..Setup::default()
    };
    let incident = async |site: &Site| site.silence(THREE);
    check(setup, incident, &["NodeFails"]).await;
}

#[tokio::test(start_paused = true)]
async fn lost_majority_beside_a_namespace_with_the_same_names() {
    let site = Site::new().await;
    let staging = Setup {
        namespace: "staging",
        ..Setup::default()
    };
    let healthy = Site::with(staging).await;
    site.call_majority();
    healthy.call_majority();

    let script = async {
        sleep(ONSET).await;
        site.kill(TWO);
        site.kill(THREE);
    };
    let expected = [
        "NodeUnreachable",
        "NoMajority",
        "NodeFails",
        "CallsFail",
        "ServerDown",
        "MostServersDown",
    ];
    assert_alerts_among(&[&site, &healthy], script, &expected).await;
}

#[tokio::test(start_paused = true)]
async fn dead_cluster_without_callers() {
    let site = Site::new().await;
    let script = async {
        sleep(ONSET).await;
        site.systems.ids().for_each(|id| site.kill(id));
    };
    assert_alerts(&site, script, &["ServerDown", "MostServersDown"]).await;
}

#[tokio::test(start_paused = true)]
async fn recreated_pods_that_all_crash_beside_a_namespace_with_the_same_names() {
    let site = Site::with(Setup::pods()).await;
    let staging = Setup {
        namespace: "staging",
        ..Setup::pods()
    };
    let healthy = Site::with(staging).await;

    let script = async {
        sleep(ONSET).await;
        for id in site.systems.ids() {
            site.kill(id);
            site.move_target(id);
        }
    };
    let expected = ["ServerDown", "MostServersDown"];
    assert_alerts_among(&[&site, &healthy], script, &expected).await;
}

#[tokio::test(start_paused = true)]
async fn recreated_pod_that_crashes() {
    let incident = async |site: &Site| {
        site.kill(THREE);
        site.move_target(THREE);
    };
    let expected = ["NodeUnreachable", "NodeFails", "ServerDown"];
    check(Setup::pods(), incident, &expected).await;
}

#[tokio::test(start_paused = true)]
async fn crash_loop_between_scrapes() {
    let incident = async |site: &Site| {
        loop {
            site.set(THREE, Behavior::AnswerAfter(MS));
            sleep(100 * SECOND).await;
            site.kill(THREE);
            site.systems.start(THREE).await.expect("a start");
        }
    };
    check(Setup::default(), incident, &["ServerRestarts"]).await;
}

#[tokio::test(start_paused = true)]
async fn crash_loop_of_a_server_without_calls() {
    let setup = Setup {
        exports_peers: false,
        ..Setup::default()
    };
    let site = Site::with(setup).await;

    let script = async {
        loop {
            sleep(70 * SECOND).await;
            site.kill(THREE);
            sleep(80 * SECOND).await;
            site.systems.start(THREE).await.expect("a start");
        }
    };
    assert_alerts(&site, script, &["ServerRestarts"]).await;
}

#[tokio::test(start_paused = true)]
async fn crash_loop_of_a_member_that_only_makes_calls() {
    let site = Site::new().await;
    site.set(ONE, Behavior::AnswerAfter(MS));

    let script = async {
        loop {
            let leader = site.systems.system(THREE).manager().node(ONE);
            let leader = NumberedNode::new(leader.expect("a member"));
            for _ in 0..10 {
                leader.call(Request::default()).await.expect("a reply");
                sleep(10 * SECOND).await;
            }

            site.kill(THREE);
            site.systems.start(THREE).await.expect("a start");
        }
    };
    assert_alerts(&site, script, &["ServerRestarts"]).await;
}

#[tokio::test(start_paused = true)]
async fn one_client_beyond_the_connection_limit() {
    let setup = Setup {
        server: |server| server.max_connections(1),
        ..Setup::default()
    };
    let site = Site::with(setup).await;
    site.systems.connected().await;

    // The members have taken the only connection, and Prometheus does not scrape this client.
    site.drop_target(CLIENT);
    site.call_leader(ONE);
    assert_alerts(&site, async {}, &["ConnectionsRefused"]).await;
}

#[tokio::test(start_paused = true)]
async fn client_with_an_untrusted_certificate() {
    let site = Site::new().await;
    let server = TlsServer::start(&site, Validity::days(90, 60));
    assert_alerts(&site, server.call_as_stranger(), &["ConnectionsRefused"]).await;
}

#[tokio::test(start_paused = true)]
async fn certificate_that_is_not_renewed() {
    let expires_meanwhile = Validity {
        lifetime: DAY,
        remaining: 5 * MINUTE,
    };
    for validity in [
        Validity::days(90, 8),
        Validity::days(3650, 29),
        expires_meanwhile,
    ] {
        let site = Site::new().await;
        let _server = TlsServer::start(&site, validity);
        assert_alerts(&site, async {}, &["CertificateExpires"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn replica_that_fails_every_call() {
    let expected = ["NodeFails", "HandlersFail"];
    check_replica(Behavior::Fail(Code::Internal), &expected).await;
}

#[tokio::test(start_paused = true)]
async fn replica_that_fails_a_tenth_of_its_calls() {
    let incident = async |site: &Site| {
        loop {
            site.set(THREE, Behavior::Fail(Code::Internal));
            sleep(2 * SECOND).await;
            site.set(THREE, Behavior::Answer);
            sleep(18 * SECOND).await;
        }
    };
    check(Setup::default(), incident, &["HandlersFail"]).await;
}

#[tokio::test(start_paused = true)]
async fn replica_that_panics() {
    check_replica(Behavior::Panic, &["NodeFails", "HandlersFail"]).await;
}

#[tokio::test(start_paused = true)]
async fn replica_that_refuses_the_token() {
    check_replica(Behavior::RefuseToken, &["NodeFails"]).await;
}

#[tokio::test(start_paused = true)]
async fn replica_that_misses_every_timeout() {
    check_replica(Behavior::MissTimeout, &["NodeFails"]).await;
}

#[tokio::test(start_paused = true)]
async fn node_that_has_never_replied() {
    let site = Site::new().await;
    site.set(THREE, Behavior::RefuseToken);
    site.call_majority();
    assert_alerts(&site, async {}, &["NodeFails"]).await;
}

#[tokio::test(start_paused = true)]
async fn failing_leader() {
    let site = Site::new().await;
    site.call_leader(ONE);

    let script = async {
        sleep(ONSET).await;
        site.set(ONE, Behavior::Fail(Code::Unavailable));
    };
    assert_alerts(&site, script, &["NodeFails", "HandlersFail"]).await;
}

#[tokio::test(start_paused = true)]
async fn quorum_that_rejects_every_call() {
    let incident = async |site: &Site| {
        site.set(TWO, Behavior::Fail(Code::InvalidArgument));
        site.set(THREE, Behavior::Fail(Code::InvalidArgument));
    };
    check(Setup::default(), incident, &["CallsFail"]).await;
}

#[tokio::test(start_paused = true)]
async fn reported_problem() {
    let incident = async |site: &Site| {
        let _problem = site.systems.system(THREE).report_problem("a stalled disk");
        std::future::pending().await
    };
    check(Setup::default(), incident, &["MemberCannotServe"]).await;
}

#[tokio::test(start_paused = true)]
async fn connection_that_keeps_breaking() {
    let incident = async |site: &Site| {
        loop {
            site.link(THREE).reset();
            sleep(23 * SECOND).await;
        }
    };
    check(Setup::default(), incident, &["ConnectionsComeAndGo"]).await;
}

#[tokio::test(start_paused = true)]
async fn node_that_reads_too_slowly() {
    let setup = Setup {
        client: |client| client.queue_limit(16, 1 << 20),
        ..Setup::default()
    };
    let site = Site::with(setup).await;
    _ = site.link(THREE).with_buffer(1024).with_rate(48_000);

    // These requests need twice the link's rate.
    let mut metadata = MetadataMap::new();
    metadata.insert("padding", "x".repeat(12_000).parse().expect("ASCII"));
    let options = CallOptions::inherit()
        .with_metadata(metadata)
        .with_timeout(Duration::MAX);
    let node = site.node(THREE).with_options(options);
    every(SECOND, move || node.call(Request::default()));
    assert_alerts(&site, async {}, &["QueueFillsUp"]).await;
}

#[tokio::test(start_paused = true)]
async fn stuck_handler() {
    let incident = async |site: &Site| {
        site.set(THREE, Behavior::Hang);
        _ = site.node(THREE).call(wish(0, Wish::Wait)).await;
    };
    let expected = ["HandlerKeepsItsTurn", "NodeFails"];
    check(Setup::default(), incident, &expected).await;
}

/// Checks one stuck lane of one replica, to which a quorum call goes in each `period`.
async fn check_stuck_lane(period: Duration, duration: Duration) {
    let setup = Setup {
        duration,
        ..Setup::default()
    };
    let site = Site::with(setup).await;
    site.set(THREE, Behavior::Hang);

    // All but the first request of each burst wait for their turn, and then start. They outnumber
    // the stuck lane's failures.
    let busy = site.node(THREE);
    every(period, move || {
        join_all([(); 5].map(|()| busy.call(Request::default()).into_future()))
    });

    let options = CallOptions::inherit()
        .with_lane("bulk")
        .with_timeout(TIMEOUT);
    let bulk = site.replicas.clone().with_options(options);
    let script = async {
        sleep(ONSET).await;
        every(period, move || {
            bulk.aggregate(wish(0, Wish::Wait)).majority()
        });
    };
    assert_alerts(&site, script, &["HandlerKeepsItsTurn"]).await;
}

#[tokio::test(start_paused = true)]
async fn stuck_lane_beside_busy_ones() {
    check_stuck_lane(SECOND, 8 * MINUTE).await;
}

#[tokio::test(start_paused = true)]
async fn stuck_lane_with_few_calls_beside_busy_ones() {
    check_stuck_lane(10 * SECOND, 20 * MINUTE).await;
}
