//! Quorums other than a majority, and calls that cannot reach one.

use futures::StreamExt;
use gorums_runtime::codegen::Caller;
use gorums_runtime::quorum::{Quorums, Share};
use gorums_runtime::{AggregateCall, Replies, Thrifty};
use tests::generated::disk::disk_gorums::methods::Read;
use tests::{MS, on_both};
use tokio::time::{Instant, sleep};
use tonic::Code;

use crate::policies::cluster::{Cluster, EMPTY, FOREVER, TIMEOUT, ids};

#[tokio::test(start_paused = true)]
async fn dead_nodes_are_redialled_early_only_if_one_more_failure_loses_the_quorum() {
    on_both(async |transport| {
        let all = ids::<7>();
        let at_least = |min| Quorums::at_least(min, all).expect("enough nodes");
        let weighted = Quorums::weights(
            all.into_iter().zip([1, 1, 4, 1, 1, 1, 1]),
            Share::more_than(1, 2),
        );
        let grid = Quorums::row([[all[0], all[1]], [all[2], all[3]]]);
        // The system, its size if it is a threshold, the dead nodes, and whether they are needed.
        for (system, size, dead, is_critical) in [
            (at_least(5), Some(5), 1, false),
            (at_least(5), Some(5), 2, true),
            (at_least(2), Some(2), 4, false),
            (weighted.expect("enough weight"), None, 1, true),
            (grid.expect("a grid"), None, 1, true),
        ] {
            for kind in ["system", "thrifty", "threshold"] {
                let cluster = Cluster::start(transport, [2; 7]);
                let disk = cluster.client().await;
                let thrifty = Thrifty::in_order(&system, all);
                (0..dead).for_each(|index| cluster.kill(index));
                for _ in 0..250 {
                    let read = disk.read(EMPTY);
                    let result = match (kind, size) {
                        ("threshold", Some(size)) => read.threshold(size).await,
                        ("thrifty", _) => read.with_thrifty(&thrifty).quorum_of(&system).await,
                        _ => read.quorum_of(&system).await,
                    };
                    result.expect("a quorum is up");
                    sleep(20 * MS).await;
                }
                // A thrifty call dials only when it needs the node, so make one that does.
                let before = cluster.dials(0);
                let is_early = if kind == "thrifty" {
                    for _ in 0..3 {
                        let _ = disk.node(all[0]).expect("a node").get(EMPTY).await;
                        sleep(110 * MS).await;
                    }
                    cluster.dials(0) >= before + 2
                } else {
                    before > 30
                };
                assert_eq!(
                    is_early, is_critical,
                    "{system}, {dead} dead, {kind}: {before}"
                );
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn collected_replies_know_their_configuration() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 4, 4, 4, 4, 4]);
        let caller = Caller::new(cluster.client().await.configuration(), ());
        for (wanted, is_majority) in [(1, false), (3, false), (4, true)] {
            cluster.replica(0).failures = vec![Code::Internal];
            let call = AggregateCall::<Read>::per_node(&caller, EMPTY, |job, node| {
                (node.get() < 7).then_some(*job)
            });
            let mut replies = call.responses().ignore_errors().collect_n(wanted).await;
            assert_eq!(
                (replies.len(), replies.is_majority()),
                (wanted, is_majority)
            );
            assert_eq!((replies.asked(), replies.failed().len()), (6, 1));
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn quorum_function_sees_failures_before_any_reply_only_on_request() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 4]);
        let disk = cluster.client().await;
        cluster.replica(3).delay = FOREVER;
        let refused = || {
            (0..3).for_each(|index| cluster.replica(index).failures = vec![Code::Aborted]);
            disk.read(EMPTY)
        };
        let gives_up = |replies: &mut Replies<_>| (replies.failed().len() >= 2).then_some(());
        let start = Instant::now();
        refused().quorum(gives_up).await.expect_err("no reply");
        assert!(start.elapsed() >= TIMEOUT);

        let start = Instant::now();
        let call = refused().observe_failures().quorum(gives_up);
        call.await.expect("two failures");
        assert!(start.elapsed() < 10 * MS);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dropped_response_stream_expedites_redialling() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        cluster.kill(0);
        for _ in 0..250 {
            let replies = disk.read(EMPTY).responses().ignore_errors();
            assert_eq!(replies.take(2).count().await, 2);
            sleep(20 * MS).await;
        }
        assert!(cluster.dials(0) > 30, "{}", cluster.dials(0));
    })
    .await;
}
