//! The budgets for hedged requests and retries.

use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::quorum::{Quorums, Share};
use gorums_runtime::{Backoff, Retry, Thrifty};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT, ids};
use tests::{MS, on_both};
use tokio::time::sleep;
use tonic::Code;

#[tokio::test(start_paused = true)]
async fn budget_bounds_hedges_of_calls_with_timeouts() {
    on_both(async |transport| {
        for (delay, interval) in [FOREVER, 400 * MS]
            .into_iter()
            .flat_map(|it| [(it, MS), (it, TIMEOUT)])
        {
            let cluster = Cluster::start(transport, [2; 5]);
            let disk = cluster.client().await;
            (0..5).for_each(|index| cluster.replica(index).delay = delay);
            let thrifty = Thrifty::in_order(&Quorums::majority(ids::<5>()), ids::<5>());
            let thrifty = thrifty.hedge_after(MS).hedge_budget(0.25, 2);
            let calls = (0..20).map(async |number| {
                sleep(number * interval).await;
                disk.read(EMPTY).with_thrifty(&thrifty).majority().await
            });
            join_all(calls).await;
            let hedges = cluster.take_request_counts().iter().sum::<usize>() - 20 * 3;
            // The bucket gives seven tokens, and lends two more.
            assert!(
                (5..=9).contains(&hedges),
                "{delay:?}, {interval:?}: {hedges}"
            );
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn hung_node_fails_no_call_of_a_burst_without_tokens() {
    on_both(async |transport| {
        let all = ids::<6>();
        let weights = all.into_iter().zip([3, 1, 1, 1, 1, 1]);
        for system in [
            Quorums::any(all),
            Quorums::at_least(5, all).expect("enough nodes"),
            Quorums::row(all.chunks(3).map(<[_]>::to_vec)).expect("a grid"),
            Quorums::weights(weights, Share::more_than(1, 2)).expect("enough weight"),
        ] {
            let cluster = Cluster::start(transport, [2; 6]);
            let disk = cluster.client().await;
            cluster.replica(0).delay = FOREVER;
            let thrifty = Thrifty::in_order(&system, all).hedge_after(20 * MS);
            let thrifty = thrifty.hedge_budget(0.0, 0);
            let call = || disk.read(EMPTY).with_thrifty(&thrifty).quorum_of(&system);
            for result in join_all((0..50).map(|_| call().into_future())).await {
                result.unwrap_or_else(|error| panic!("{system}: {error}"));
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn retry_budget_bounds_the_load_on_each_node() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]).configured(|it| it.retry_budget(0.1, 10));
        let disk = cluster.client().await;
        let retry = Retry::attempts(4).with_backoff(Backoff::new(MS, MS));
        cluster.replica(0).failures = vec![Code::Unavailable; 1000];
        for _ in 0..100 {
            let call = disk.read(EMPTY).with_retry(retry).all();
            call.await.expect_err("an outage");
        }
        assert_eq!(cluster.take_request_counts(), [119, 100, 100]);

        cluster.replica(1).failures = vec![Code::Unavailable; 3];
        let node = disk.node(IDS[1]).expect("a node");
        node.get(EMPTY)
            .with_retry(retry)
            .await
            .expect("a full bucket");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn hung_node_fails_no_call_on_long_links_or_after_a_slow_period() {
    on_both(async |transport| {
        for (system, round_trip_ms, max_tokens) in [
            (Quorums::majority(IDS), 200, 0),
            (Quorums::any(IDS), 2, 0),
            (Quorums::any(IDS), 2, 5),
        ] {
            let cluster = Cluster::start(transport, [round_trip_ms; 3]);
            let disk = cluster.client().await;
            let thrifty = Thrifty::in_order(&system, IDS).hedge_after((round_trip_ms + 20) * MS);
            let thrifty = thrifty.hedge_budget(0.0, max_tokens);
            let call = || {
                disk.read(EMPTY)
                    .with_thrifty(&thrifty)
                    .quorum_of(&system)
                    .into_future()
            };
            for delay in [FOREVER, Duration::ZERO] {
                (0..3).for_each(|index| cluster.replica(index).delay = delay);
                for _ in 0..10 {
                    assert_eq!(call().await.is_ok(), delay.is_zero());
                    sleep(TIMEOUT).await;
                }
            }
            cluster.replica(0).delay = FOREVER;
            for result in join_all((0..100).map(|_| call())).await {
                result.unwrap_or_else(|error| panic!("{system}: {error}"));
            }
        }
    })
    .await;
}
