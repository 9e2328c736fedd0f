//! Workloads that a cluster without overload control serves in full. Neither the replicas nor the
//! client may shed a call.

use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, stream};
use gorums_runtime::{CallOptions, Transport};
use tests::disk_replica::{Cluster, EMPTY, IDS};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND};
use tokio::time::sleep;
use tonic::Code;

use crate::policies::load::{Call, concurrent, offer, ordered, results, single_node, spawn};

fn protected(round_trips_ms: [u32; 3]) -> Cluster {
    Cluster::start(Transport::NodeStream, round_trips_ms)
        .with_admission_control()
        .with_semaphores()
}

pub(crate) async fn client(cluster: &Cluster, timeout: Duration) -> [DiskConfiguration; 1] {
    let options = CallOptions::replace().with_timeout(timeout);
    [cluster.client().await.with_options(options)]
}

pub(crate) async fn failures(calls: Vec<Call>) -> usize {
    results(calls).await.1.len()
}

/// Makes `count` calls, `width` at a time, and returns the codes of those that fail.
pub(crate) async fn closed_loop(
    count: usize,
    width: usize,
    call: impl Fn(usize) -> Call,
) -> Vec<Code> {
    let calls = stream::iter(0..count).map(call).buffer_unordered(width);
    let errors = calls.filter_map(async |result| result.expect("no panic").err());
    errors.collect().await
}

pub(crate) async fn pause(cluster: &Cluster, length: Duration) {
    (0..3).for_each(|index| cluster.set_powered_off(index, true));
    sleep(length).await;
    (0..3).for_each(|index| cluster.set_powered_off(index, false));
}

pub(crate) fn waiting(disk: &DiskConfiguration, wait_ms: u32) -> Call {
    spawn(disk.read(Job { wait_ms, ..EMPTY }).majority().start())
}

#[tokio::test(start_paused = true)]
async fn bulk_load_loses_no_call() {
    // The wider loop needs 95 % of the timeout.
    for (width, call) in [
        (64, ordered as fn(&_) -> _),
        (190, ordered),
        (190, concurrent),
    ] {
        let cluster = protected([2; 3]);
        let [disk] = client(&cluster, SECOND).await;
        let errors = closed_loop(3000, width, |_| call(&disk)).await;
        assert_eq!(errors.len(), 0, "{width} at a time");
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_bursts_lose_no_call() {
    let cluster = protected([10; 3]);
    let [disk] = client(&cluster, 30 * SECOND).await;
    let job = Job {
        disk_ms: 1,
        ..EMPTY
    };
    for _ in 0..3 {
        let results = join_all((0..1000).map(|_| disk.write(job).majority().into_future())).await;
        assert_eq!(results.iter().filter(|it| it.is_err()).count(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn cache_with_slow_misses_loses_no_call() {
    for hit_percent in [20, 50] {
        let cluster = protected([10; 3]);
        let clients = client(&cluster, SECOND).await;
        let wait_ms = || {
            if fastrand::u32(..100) < hit_percent {
                1
            } else {
                400
            }
        };
        let calls = offer(&clients, 1.0, 10, |disk| waiting(disk, wait_ms())).await;
        assert_eq!(failures(calls).await, 0, "{hit_percent} % hits");
    }
}

#[tokio::test(start_paused = true)]
async fn handlers_near_the_timeout_lose_no_call() {
    let cluster = protected([2; 3]);
    let clients = client(&cluster, 50 * MS).await;
    let calls = offer(&clients, 1.0, 10, |disk| {
        waiting(disk, fastrand::u32(5..=40))
    })
    .await;
    assert_eq!(failures(calls).await, 0);
}

#[tokio::test(start_paused = true)]
async fn error_answers_after_a_pause_are_not_shed() {
    let cluster = protected([10; 3]);
    let clients = client(&cluster, SECOND).await;
    cluster.replica(0).failures = vec![Code::NotFound; 10_000];
    offer(&clients, 1.0, 1, single_node).await;
    tokio::join!(
        offer(&clients, 1.0, 2, single_node),
        pause(&cluster, 2 * SECOND)
    );
    let (_, errors) = results(offer(&clients, 1.0, 3, single_node).await).await;
    assert_eq!(errors.iter().filter(|it| **it != Code::NotFound).count(), 0);
}

#[tokio::test(start_paused = true)]
async fn pipelined_log_has_no_gap_after_a_stall() {
    let cluster = protected([10; 3]);
    let clients = client(&cluster, SECOND).await;
    let mut calls = offer(&clients, 0.8, 1, single_node).await;
    let follower = clients[0].node(IDS[0]).expect("a node");
    calls.push(spawn(
        follower
            .get(Job {
                disk_ms: 600,
                ..EMPTY
            })
            .send(),
    ));
    calls.extend(offer(&clients, 0.8, 5, single_node).await);
    assert_eq!(failures(calls).await, 0);
}

#[tokio::test(start_paused = true)]
async fn slow_consumer_loses_no_call() {
    let cluster = protected([10; 3]);
    let [disk] = client(&cluster, 30 * SECOND).await;
    let node = disk.node(IDS[0]).expect("a node");
    node.get(EMPTY).await.expect("an idle node");
    let mut calls = std::collections::VecDeque::from_iter((0..64).map(|_| node.get(EMPTY).send()));
    for _ in 0..500 {
        calls.pop_front().expect("a call").await.expect("a reply");
        sleep(50 * MS).await;
        calls.push_back(node.get(EMPTY).send());
    }
}

#[tokio::test(start_paused = true)]
async fn failover_to_a_slow_leader_loses_no_call() {
    let cluster = protected([2; 3]);
    let clients = client(&cluster, SECOND).await;
    let mut calls = offer(&clients, 1.0, 2, |disk| waiting(disk, 5)).await;
    calls.extend(offer(&clients, 1.0, 8, |disk| waiting(disk, 300)).await);
    assert_eq!(failures(calls).await, 0);
}

#[tokio::test(start_paused = true)]
async fn pause_in_a_slow_bulk_load_fails_only_the_calls_that_it_delays() {
    let cluster = protected([10; 3]);
    let [disk] = client(&cluster, SECOND).await;
    let pause = async {
        sleep(5 * SECOND).await;
        pause(&cluster, 2 * SECOND).await;
    };
    let (errors, ()) = tokio::join!(closed_loop(3000, 128, |_| waiting(&disk, 700)), pause);
    assert!(!errors.is_empty());
    assert_eq!(
        errors
            .iter()
            .filter(|it| **it != Code::DeadlineExceeded)
            .count(),
        0
    );
}

#[tokio::test(start_paused = true)]
async fn permit_that_outlives_a_timely_reply_causes_no_skips() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        for (width, disk_ms) in [(2, 400), (4, 220), (9, 105)] {
            let cluster = Cluster::start(transport, [10; 3]).with_semaphores();
            (0..3).for_each(|index| cluster.replica(index).writes_behind = true);
            let [disk] = client(&cluster, SECOND).await;
            let read = |_| spawn(disk.read(Job { disk_ms, ..EMPTY }).majority().start());
            assert_eq!(closed_loop(100, width, read).await, [], "{width} at a time");
        }
    }
}
