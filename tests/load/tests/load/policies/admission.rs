//! Admission control under overload, and under conditions that only resemble overload.
//!
//! The handlers queue for a plain mutex, which the replica's own overload rule cannot see.

use futures::StreamExt;
use gorums_runtime::codegen::Caller;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::{AggregateCall, CallOptions, NodeId, Thrifty, Transport};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::generated::disk::disk_gorums::methods::Read;
use tests::{MS, SECOND};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

use crate::policies::healthy::client;
use crate::policies::load::{
    CAPACITY, JOB, PEAKS, assert_peak_goodput, concurrent, offer, ordered, results, single_node,
    spawn,
};

fn limited(transport: Transport) -> Cluster {
    Cluster::start(transport, [10; 3]).with_admission_control()
}

#[tokio::test(start_paused = true)]
async fn ordered_calls_keep_their_goodput_and_recover_in_a_second() {
    for (clients, load) in PEAKS {
        let min_overall = if clients > 1 { 0.88 } else { 0.9 };
        let cluster = limited(Transport::NodeStream);
        assert_peak_goodput(cluster, clients, load, ordered, [0.9, min_overall]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_keep_their_goodput_and_recover_in_a_second() {
    for (clients, load) in PEAKS {
        // Each of many clients needs its own timeouts to detect the overload.
        let min_overall = if clients > 1 { 0.75 } else { 0.8 };
        let cluster = limited(Transport::NodeStream);
        assert_peak_goodput(cluster, clients, load, concurrent, [0.9, min_overall]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn node_calls_over_grpc_keep_their_goodput_and_recover_in_a_second() {
    assert_peak_goodput(limited(Transport::Grpc), 1, 2.0, single_node, [0.9, 0.8]).await;
}

#[tokio::test(start_paused = true)]
async fn overload_causes_timeouts_without_admission_control() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]);
    let calls = offer(&[cluster.client().await], 2.0, 3, concurrent).await;
    let (successes, errors) = results(calls).await;
    assert!(successes / 3.0 < 0.5 * CAPACITY, "{successes}");
    assert!(!errors.contains(&Code::ResourceExhausted));
}

#[tokio::test(start_paused = true)]
async fn shed_call_fails_before_its_deadline_and_reaches_no_node() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_admission_control();
    let clients = [cluster.client().await];
    let disk = &clients[0];
    let mut calls = offer(&clients, 2.0, 4, concurrent).await;
    calls.extend((0..100).map(|_| spawn(disk.read(JOB).majority().start())));

    let start = Instant::now();
    let responses = disk.read(JOB).responses();
    let codes = responses.map(|(_, response)| response.expect_err("shed").code());
    let exempt = disk.read(JOB).never_shed().all().start();
    let (result, codes) = tokio::join!(
        disk.read(JOB).majority().into_future(),
        codes.collect::<Vec<_>>()
    );
    assert!(start.elapsed() < TIMEOUT / 2);
    let error = result.expect_err("shed");
    assert_eq!(error.kind(), QuorumCallErrorKind::Overloaded);
    assert!(!error.may_be_handled());
    assert_eq!(Status::from(error).code(), Code::ResourceExhausted);
    assert_eq!(codes, [Code::ResourceExhausted; 3]);
    exempt.await.expect("exempt");

    let offered = calls.len() + 1;
    let (_, mut shed) = results(calls).await;
    shed.retain(|code| *code == Code::ResourceExhausted);
    assert_eq!(cluster.take_request_counts(), [offered - shed.len(); 3]);
}

#[tokio::test(start_paused = true)]
async fn slow_hung_or_dead_minority_causes_no_shedding() {
    for delay in [Some(50 * MS), Some(FOREVER), None] {
        // The fault moves the quorum to a replica that is further away than the target delay.
        let cluster = Cluster::start(Transport::NodeStream, [10, 10, 250]).with_admission_control();
        let clients = [cluster.client().await];
        let mut calls = offer(&clients, 0.8, 1, ordered).await;
        match delay {
            Some(delay) => cluster.replica(0).delay = delay,
            None => cluster.kill(0),
        }
        calls.extend(offer(&clients, 0.8, 4, ordered).await);
        assert_eq!(results(calls).await.1, [], "{delay:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_for_a_hung_minority_cause_no_shedding() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_admission_control();
    let clients = [cluster.client().await];
    let thrifty = Thrifty::in_order(&clients[0].configuration().majority(), IDS);
    cluster.replica(0).delay = FOREVER;
    let mut calls = offer(&clients, 0.5, 2, |disk| spawn(disk.read(JOB).all().start())).await;
    let read =
        |disk: &DiskConfiguration| spawn(disk.read(JOB).with_thrifty(&thrifty).majority().start());
    calls.extend(offer(&clients, 0.5, 2, read).await);
    let (_, errors) = results(calls).await;
    assert!(!errors.is_empty() && !errors.contains(&Code::ResourceExhausted));
}

#[tokio::test(start_paused = true)]
async fn long_polls_do_not_cause_shedding_of_other_methods() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_admission_control();
    let clients = [cluster.client().await];
    let disk = clients[0].clone();
    tokio::spawn(async move {
        loop {
            let wait_ms = fastrand::u32(..3000);
            let poll = disk.poll(Job { wait_ms, ..EMPTY }).with_timeout(2 * SECOND);
            poll.majority().start().detach();
            sleep(20 * MS).await;
        }
    });
    let calls = offer(&clients, 0.8, 10, concurrent).await;
    assert_eq!(results(calls).await.1, []);
}

#[tokio::test(start_paused = true)]
async fn goodput_holds_when_the_quorum_needs_more_than_the_fast_majority() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 7]).with_admission_control();
    let clients = [cluster.client().await];
    let call = |disk: &DiskConfiguration| {
        let caller = Caller::new(disk.configuration(), ());
        let per_node = |job: &Job, node: NodeId| Some(if node.get() > 4 { *job } else { EMPTY });
        let read = AggregateCall::<Read>::per_node(&caller, JOB, per_node);
        spawn(read.with_timeout(TIMEOUT).threshold(5).into_future())
    };
    offer(&clients, 2.0, 4, call).await;
    let goodput = results(offer(&clients, 2.0, 5, call).await).await.0 / 5.0 / CAPACITY;
    assert!(goodput >= 0.9, "{goodput}");
}

#[tokio::test(start_paused = true)]
async fn overloaded_group_does_not_limit_another() {
    let cluster = limited(Transport::NodeStream);
    let client = cluster.client().await;
    let group = |group| [client.with_options(CallOptions::inherit().group(group))];
    let (busy, idle) = (group(1), group(2));
    let hit = |disk: &DiskConfiguration| spawn(disk.read(EMPTY).majority().start());
    offer(&busy, 2.0, 4, concurrent).await;
    let (misses, hits) = tokio::join!(offer(&busy, 2.0, 6, concurrent), offer(&idle, 2.0, 6, hit));
    assert_eq!(results(hits).await.1, []);
    let goodput = results(misses).await.0 / 6.0 / CAPACITY;
    assert!(goodput >= 0.9, "{goodput}");
}

/// A thrifty client moves its load on before a replica detects the overload, so the guide
/// recommends this combination.
#[tokio::test(start_paused = true)]
async fn thrifty_calls_of_one_client_keep_their_goodput() {
    for is_in_order in [true, false] {
        let cluster = limited(Transport::NodeStream).with_semaphores();
        let [disk] = client(&cluster, SECOND).await;
        let majority = disk.configuration().majority();
        let thrifty = if is_in_order {
            Thrifty::in_order(&majority, IDS)
        } else {
            Thrifty::fastest(&majority)
        };
        let job = Job {
            disk_ms: 20,
            ..EMPTY
        };
        let read = |disk: &DiskConfiguration| {
            spawn(disk.read(job).with_thrifty(&thrifty).majority().start())
        };
        // One replica completes 50 of these jobs per second, and is offered 100.
        let clients = [disk];
        offer(&clients, 0.5, 10, read).await;
        let goodput = results(offer(&clients, 0.5, 20, read).await).await.0 / 20.0 / 50.0;
        assert!(goodput >= 0.9, "in order: {is_in_order}, {goodput}");
    }
}
