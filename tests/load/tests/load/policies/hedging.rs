//! Node selection and hedging while replicas are slow or hung.

use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{CallOptions, Retry, Thrifty, Transport};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, ids, read};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

/// Starts each read when the previous one has succeeded.
pub(crate) async fn read_in_turn(disk: &DiskConfiguration, thrifty: &Thrifty, calls: u32) {
    for _ in 0..calls {
        read(disk, thrifty, 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn hung_replica_is_demoted_and_restored_without_failed_calls() {
    on_both(async |transport| {
        let majority = Quorums::majority(IDS);
        for thrifty in [
            Thrifty::fastest(&majority),
            Thrifty::uniform(&majority),
            Thrifty::in_order(&majority, IDS),
            Thrifty::distribution(&majority, [(IDS[..2].to_vec(), 1.0)]).expect("a quorum"),
        ] {
            let case = format!("{thrifty:?}");
            let thrifty = thrifty.hedge_at_percentile(0.95, 20 * MS);
            let cluster = Cluster::start(transport, [2, 4, 10]);
            let disk = cluster.client().await;
            read(&disk, &thrifty, 120).await;
            cluster.take_request_counts();

            cluster.replica(0).delay = FOREVER;
            let latencies = read(&disk, &thrifty, 300).await;
            assert!(latencies[270] <= 12 * MS, "{case}: {latencies:?}");
            assert!(latencies[299] <= 50 * MS, "{case}: {latencies:?}");
            let probes = cluster.take_request_counts()[0];
            assert!((3..20).contains(&probes), "{case}: {probes}");

            cluster.replica(0).delay = Duration::ZERO;
            sleep(2 * SECOND).await;
            read(&disk, &thrifty, 50).await;
            assert!(cluster.take_request_counts()[0] > 20, "{case}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn empty_budget_does_not_fail_calls() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 10]);
    let disk = cluster.client().await;
    cluster.replica(0).delay = FOREVER;
    let thrifty = Thrifty::fastest(&Quorums::majority(IDS)).hedge_after(20 * MS);
    read(&disk, &thrifty.hedge_budget(0.0, 0), 100).await;
}

#[tokio::test(start_paused = true)]
async fn burst_without_deadlines_survives_a_hung_replica() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 10]);
    let disk = cluster.client().await.with_options(CallOptions::replace());
    cluster.replica(0).delay = FOREVER;
    let thrifty = Thrifty::fastest(&Quorums::majority(IDS)).hedge_after(20 * MS);
    let burst = join_all((0..100).map(|_| read(&disk, &thrifty, 1)));
    timeout(100 * MS, burst).await.expect("all are hedged");
}

#[tokio::test(start_paused = true)]
async fn call_without_a_deadline_ends_while_a_quorum_is_healthy() {
    on_both(async |transport| {
        for (needed, max_hung) in [(3, 1), (3, 2), (1, 4)] {
            let cluster = Cluster::start(transport, [2, 4, 6, 8, 10]);
            let (_manager, disk) = cluster.connect().await;
            let system = Quorums::at_least(needed, ids::<5>()).expect("a system");
            let thrifty = Thrifty::uniform(&system).hedge_at_percentile(0.95, 20 * MS);
            let mut rng = fastrand::Rng::with_seed(1);
            for number in 0..100 {
                (0..5).for_each(|index| cluster.replica(index).delay = Duration::ZERO);
                (0..max_hung).for_each(|_| cluster.replica(rng.usize(..5)).delay = FOREVER);
                let call = disk.read(EMPTY).with_thrifty(&thrifty).quorum_of(&system);
                let result = timeout(60 * SECOND, call).await;
                assert!(
                    matches!(result, Ok(Ok(_))),
                    "{needed}, {number}: {result:?}"
                );
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_calls_without_a_deadline_keep_to_the_budget_and_survive_a_hung_replica() {
    for delay in [1500 * MS, 10 * SECOND] {
        let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6, 8, 10]);
        let (_manager, disk) = cluster.connect().await;
        let majority = Quorums::majority(ids::<5>());
        let thrifty = Thrifty::in_order(&majority, ids::<5>()).hedge_after(20 * MS);
        (0..5).for_each(|index| cluster.replica(index).delay = delay);
        read_in_turn(&disk, &thrifty, 100).await;
        let requests = cluster
            .take_request_counts()
            .into_iter()
            .reduce(|a, b| a + b);
        assert!(requests < Some(340), "{delay:?}: {requests:?}");

        cluster.replica(0).delay = FOREVER;
        let read = timeout(4 * delay, read(&disk, &thrifty, 1)).await;
        read.expect("the last hedge replaces it");
    }
}

#[tokio::test(start_paused = true)]
async fn fastest_quorum_ignores_one_slow_call_but_follows_a_lasting_change() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 10]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::fastest(&Quorums::majority(IDS));
        read(&disk, &thrifty, 10).await;
        cluster.replica(0).delay = 400 * MS;
        disk.write(EMPTY).all().await.expect("slow, but in time");
        read(&disk, &thrifty, 1).await;
        for (delay, slowest) in [(Duration::ZERO, 2), (20 * MS, 0)] {
            cluster.replica(0).delay = delay;
            cluster.take_request_counts();
            read(&disk, &thrifty, 100).await;
            let counts = cluster.take_request_counts();
            assert!(counts[slowest] < 15, "{counts:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn user_order_selects_nodes_and_replacements() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 10]);
    let disk = cluster.client().await;
    let any = Quorums::one_correct(0, IDS).expect("enough nodes");
    let thrifty = Thrifty::in_order(&any, [IDS[2], IDS[1]]);
    for (failing, expected) in [(3, [0, 0, 1]), (2, [0, 1, 1]), (1, [1, 1, 1])] {
        for index in failing..3 {
            cluster.replica(index).failures = vec![Code::Internal];
        }
        let call = disk.read(EMPTY).with_thrifty(&thrifty).first();
        call.await.expect("one reply");
        assert_eq!(cluster.take_request_counts(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn disagreeing_replies_do_not_wait_for_a_hung_node() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 5]);
        let disk = cluster.client().await;
        cluster.replica(2).delay = FOREVER;
        let thrifty = Thrifty::in_order(&Quorums::majority(ids::<5>()), ids::<5>());
        let start = Instant::now();
        let call = disk.read(EMPTY).with_thrifty(&thrifty.hedge_after(20 * MS));
        let call = call.with_timeout(10 * SECOND).threshold(4);
        call.await.expect("four are healthy");
        assert!(start.elapsed() < 30 * MS, "{:?}", start.elapsed());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn failed_node_is_replaced_before_it_is_retried() {
    on_both(async |transport| {
        for (codes, expected) in [
            ([Code::Unavailable], [1, 1, 1]),
            ([Code::Aborted], [2, 1, 0]),
        ] {
            let cluster = Cluster::start(transport, [2; 3]);
            let disk = cluster.client().await;
            cluster.replica(0).failures = vec![Code::Unavailable];
            let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_on(codes);
            let call = disk.read(EMPTY).with_thrifty(&thrifty);
            let call = call.with_retry(Retry::attempts(3)).majority();
            call.await.expect("a majority");
            assert_eq!(cluster.take_request_counts(), expected);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn other_calls_do_not_change_a_policys_percentile() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let disk = cluster.client().await;
    let thrifty =
        Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_at_percentile(0.95, 20 * MS);
    read(&disk, &thrifty, 120).await;
    let slow = Job {
        wait_ms: 200,
        ..EMPTY
    };
    join_all((0..50).map(|_| disk.read(slow).all().into_future())).await;
    cluster.replica(0).delay = FOREVER;
    assert!(read(&disk, &thrifty, 1).await[0] < 10 * MS);
}

#[tokio::test(start_paused = true)]
async fn hung_node_fails_no_call_after_all_nodes_were_slow() {
    on_both(async |transport| {
        for slow_calls in 21..30 {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let disk = cluster.client().await;
            let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_after(20 * MS);
            (0..3).for_each(|index| cluster.replica(index).delay = 300 * MS);
            read_in_turn(&disk, &thrifty, slow_calls).await;
            sleep(60 * SECOND).await;
            (1..3).for_each(|index| cluster.replica(index).delay = Duration::ZERO);
            cluster.replica(0).delay = FOREVER;
            read(&disk, &thrifty, 5).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn old_outage_does_not_keep_a_quorum_of_one_from_hedging() {
    on_both(async |transport| {
        for (delay_ms, calls) in [(300, 21), (700, 13)] {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let disk = cluster.client().await;
            let any = Quorums::at_least(1, IDS).expect("a system");
            let thrifty = Thrifty::in_order(&any, IDS).hedge_after(20 * MS);
            let read = async || disk.read(EMPTY).with_thrifty(&thrifty).first().await;
            (0..3).for_each(|index| cluster.replica(index).delay = delay_ms * MS);
            for _ in 0..calls {
                assert_eq!(read().await.is_ok(), delay_ms == 300);
            }
            sleep(60 * SECOND).await;
            (1..3).for_each(|index| cluster.replica(index).delay = Duration::ZERO);
            cluster.replica(0).delay = FOREVER;
            let results = join_all((0..5).map(|_| read())).await;
            assert!(results.iter().all(Result::is_ok), "{results:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn short_timeout_does_not_send_a_quorum_of_one_far_away() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 200, 200]);
        let (_manager, disk) = cluster.connect().await;
        let any = Quorums::at_least(1, IDS).expect("a system");
        let thrifty = Thrifty::in_order(&any, IDS).hedge_after(20 * MS);
        (0..3).for_each(|index| cluster.replica(index).delay = 100 * MS);
        for timeout_ms in [250, 250, 50].repeat(40) {
            let call = disk.read(EMPTY).with_timeout(timeout_ms * MS);
            let result = call.with_thrifty(&thrifty).first().await;
            assert_eq!(result.is_ok(), timeout_ms == 250, "{result:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn node_that_the_last_hedge_overtakes_is_avoided() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 300]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::uniform(&Quorums::majority(IDS)).hedge_after(400 * MS);
        read_in_turn(&disk, &thrifty, 20).await;
        let latencies = read(&disk, &thrifty, 100).await;
        assert!(latencies[90] < 10 * MS, "{latencies:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn hedge_that_starts_too_late_does_not_hide_its_node() {
    on_both(async |transport| {
        for (needed, share) in [(2, 0.1), (2, 2.0), (1, 0.1), (1, 2.0)] {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let disk = cluster.client().await;
            let system = Quorums::at_least(needed, IDS).expect("a system");
            let thrifty = Thrifty::in_order(&system, IDS).hedge_after(150 * MS);
            let thrifty = thrifty.hedge_budget(share, 10);
            let read = async || {
                let call = disk.read(EMPTY).with_thrifty(&thrifty);
                call.quorum_of(&system).await.is_ok()
            };
            (0..3).for_each(|index| cluster.replica(index).delay = FOREVER);
            for _ in 0..5 {
                assert!(!read().await);
            }
            (1..3).for_each(|index| cluster.replica(index).delay = 400 * MS);
            let mut successes = Vec::new();
            for _ in 0..40 {
                successes.push(read().await);
            }
            assert!(!successes[10..].contains(&false), "{successes:?}");
        }
    })
    .await;
}
