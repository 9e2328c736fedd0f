//! The pending requests of a call that fails early, or whose caller stops reading its responses.

use std::future::pending;

use futures::StreamExt;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{AggregateCall, CallOptions, Transport};
use tests::closure_replica::{first_node, service};
use tests::disk_replica::{Cluster, EMPTY, TIMEOUT};
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::generated::disk::disk_gorums::methods::Write;
use tests::numbered::Request;
use tests::{MS, on_both};
use tokio::time::{sleep, timeout};
use tonic::Code;

/// Makes `call` while the first two replicas fail and the third is slow. Returns whether the third
/// has handled the request without a cancellation.
async fn is_delivered(transport: Transport, call: impl AsyncFnOnce(DiskConfiguration)) -> bool {
    let cluster = Cluster::start(transport, [2; 3]);
    let disk = cluster.client().await;
    cluster.replica(0).failures = vec![Code::Aborted];
    cluster.replica(1).failures = vec![Code::Aborted];
    cluster.replica(2).delay = 50 * MS;

    call(disk).await;
    sleep(TIMEOUT).await;
    let slow = cluster.replica(2);
    slow.requests.len() == 1 && slow.cancelled == 0
}

/// Fails `call` with the built-in ending `case`.
async fn fail(call: AggregateCall<Write>, disk: &DiskConfiguration, case: u32) {
    let majority = disk.configuration().majority();
    let result = match case {
        0 => call.all().await,
        1 => call.majority().start().await,
        2 => call.quorum_of(&majority).await,
        3 => call.matching(&majority, |job| *job).await,
        4 => call.majority().with_rest().await.map(|(all, _)| all),
        5 => call.majority().grace(|_| 10 * MS).await,
        // This one fails before any response.
        _ => call.threshold(4).await,
    };
    result.expect_err("two nodes fail");
}

#[tokio::test(start_paused = true)]
async fn ending_that_fails_early_delivers_unless_it_cancels_the_rest() {
    on_both(async |transport| {
        for case in 0..7 {
            let plain = async |disk: DiskConfiguration| fail(disk.write(EMPTY), &disk, case).await;
            assert!(is_delivered(transport, plain).await, "case {case}");

            let cancelling = async |disk: DiskConfiguration| {
                fail(disk.write(EMPTY).cancel_rest(), &disk, case).await;
            };
            assert!(!is_delivered(transport, cancelling).await, "case {case}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_that_is_dropped_in_its_grace_period_delivers_unless_it_cancels_the_rest() {
    on_both(async |transport| {
        for case in 0..4 {
            for cancels_rest in [false, true] {
                let cluster = Cluster::start(transport, [2; 3]);
                let mut disk = cluster.client().await;
                if cancels_rest {
                    disk = disk.with_options(CallOptions::inherit().cancel_rest());
                }
                cluster.replica(2).delay = 50 * MS;

                let write = disk.write(EMPTY).majority().grace(|_| TIMEOUT);
                let each = disk.each(async |node| node.write(EMPTY).await);
                let ended = match case {
                    0 => timeout(10 * MS, write).await,
                    1 => timeout(10 * MS, write.start()).await,
                    2 => timeout(10 * MS, each.majority().grace(|_| TIMEOUT)).await,
                    _ => {
                        cluster.replica(0).failures = vec![Code::Aborted];
                        cluster.replica(1).failures = vec![Code::Aborted];
                        timeout(10 * MS, write).await
                    }
                };
                ended.expect_err("the call waits for the third node");

                sleep(TIMEOUT).await;
                let cancelled = cluster.replica(2).cancelled;
                assert_eq!(cancelled, usize::from(cancels_rest), "case {case}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn each_that_fails_early_cancels_its_steps() {
    on_both(async |transport| {
        let steps = async |disk: DiskConfiguration| {
            let each = disk.each(async |node| node.write(EMPTY).await);
            each.all().await.expect_err("two nodes fail");
        };
        assert!(!is_delivered(transport, steps).await);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn leaving_responses_at_a_majority_delivers_every_write() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        cluster.replica(2).delay = 10 * MS;

        for _ in 0..100 {
            let majority = disk.write(EMPTY).responses().take(2);
            assert_eq!(majority.count().await, 2);
        }

        manager.shutdown(10 * TIMEOUT).await.expect("no loss");
        assert_eq!(cluster.take_request_counts(), [100; 3]);
        assert_eq!(cluster.replica(2).cancelled, 0);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dropped_responses_cancel_before_their_first_item_or_on_request() {
    on_both(async |transport| {
        let unread = async |disk: DiskConfiguration| {
            let mut responses = disk.write(EMPTY).responses();
            assert!(futures::poll!(responses.next()).is_pending());
            sleep(10 * MS).await;
        };
        assert!(!is_delivered(transport, unread).await);

        let cancelling = async |disk: DiskConfiguration| {
            let mut responses = disk.write(EMPTY).cancel_rest().responses();
            assert!(responses.next().await.is_some());
        };
        assert!(!is_delivered(transport, cancelling).await);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn responses_that_a_cancelled_handler_drops_are_cancelled() {
    on_both(async |transport| {
        let nested = async |disk: DiskConfiguration| {
            let proxy = service(move |ctx, _| {
                let mut responses = disk.write(EMPTY).responses();
                async move {
                    responses.next().await;
                    ctx.cancelled().await;
                    drop(responses);
                    pending().await
                }
            });
            let servers = Servers::start([(proxy, Link::new())]);
            let manager = servers.client().transport(transport).connect().await;
            let node = first_node(&manager.expect("it is up").configuration());

            let parent = node.call(Request::default()).start();
            sleep(10 * MS).await;
            drop(parent);
            sleep(10 * MS).await;
        };
        assert!(!is_delivered(transport, nested).await);
    })
    .await;
}
