//! Incidents, most of which a quorum hides from the callers.

use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::{CallOptions, Transport};
use tests::SECOND;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::wish;
use tokio::time::sleep;
use tonic::Code;
use tonic::metadata::MetadataMap;

use crate::site::{Behavior, ONE, Setup, Site, THREE, TIMEOUT, TWO, every};
use crate::{MINUTE, ONSET, assert_alerts};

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
    let expected = ["NodeUnreachable", "NodeFails"];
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
    check(setup, async |site| site.kill(THREE), &["NodeFails"]).await;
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
async fn lost_majority() {
    let incident = async |site: &Site| {
        site.kill(TWO);
        site.kill(THREE);
    };
    let expected = ["NodeUnreachable", "NoMajority", "NodeFails", "CallsFail"];
    check(Setup::default(), incident, &expected).await;
}

#[tokio::test(start_paused = true)]
async fn replica_that_fails_every_call() {
    let expected = ["NodeFails", "HandlersFail"];
    check_replica(Behavior::Fail(Code::Internal), &expected).await;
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
    let options = CallOptions::new().with_metadata(metadata);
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

    let options = CallOptions::new().with_lane("bulk").with_timeout(TIMEOUT);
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
