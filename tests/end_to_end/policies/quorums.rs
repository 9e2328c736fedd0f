//! Calls that cannot reach a quorum, or whose caller collects the replies.

use futures::StreamExt;
use gorums_runtime::codegen::Caller;
use gorums_runtime::{AggregateCall, Replies};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, TIMEOUT};
use tests::generated::disk::disk_gorums::methods::Read;
use tests::{MS, on_both};
use tokio::time::{Instant, sleep};
use tonic::Code;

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
