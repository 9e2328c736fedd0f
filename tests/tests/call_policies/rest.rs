//! The responses that remain after a quorum call is decided.

use futures::StreamExt;
use tests::on_both;
use tokio::time::{Instant, sleep};
use tonic::Code;

use crate::cluster::{Cluster, EMPTY, FOREVER, IDS, MS, TIMEOUT};

#[tokio::test(start_paused = true)]
async fn rest_yields_earlier_errors_then_late_replies_or_timeouts() {
    on_both(async |transport| {
        for (delay, expected) in [
            (100 * MS, Ok(EMPTY)),
            (FOREVER, Err(Code::DeadlineExceeded)),
        ] {
            let cluster = Cluster::start(transport, [2, 4, 10]);
            let disk = cluster.client().await;
            cluster.replica(0).failures = vec![Code::Internal];
            cluster.replica(2).delay = delay;
            let start = Instant::now();
            let (_, rest) = disk.write(EMPTY).first().with_rest().await.expect("node 2");
            assert!(start.elapsed() < 10 * MS);
            let rest = rest.map(|(node, response)| (node, response.map_err(|error| error.code())));
            let rest: Vec<_> = tokio::spawn(rest.collect()).await.expect("no panic");
            assert_eq!(rest, [(IDS[0], Err(Code::Internal)), (IDS[2], expected)]);
            assert!(start.elapsed() <= TIMEOUT);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dropping_the_rest_cancels_stragglers_only_with_cancel_rest() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 10]);
        let disk = cluster.client().await;
        cluster.replica(2).delay = 100 * MS;
        for (call, cancelled) in [(disk.write(EMPTY), 0), (disk.write(EMPTY).cancel_rest(), 1)] {
            let call = tokio::spawn(call.majority().with_rest());
            call.await.expect("no panic").expect("a majority");
            sleep(TIMEOUT).await;
            assert_eq!(cluster.take_request_counts(), [1; 3]);
            assert_eq!(cluster.replica(2).cancelled, cancelled);
        }
    })
    .await;
}
