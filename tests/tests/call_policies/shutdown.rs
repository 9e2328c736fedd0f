//! A graceful shutdown waits for every attempt of a call.

use gorums_runtime::quorum::Quorums;
use gorums_runtime::{Retry, Thrifty};
use tests::on_both;
use tokio::time::sleep;
use tonic::Code;

use crate::cluster::{Cluster, EMPTY, FOREVER, IDS, MS, SECOND};

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_retries_in_back_off() {
    on_both(async |transport| {
        for kind in ["quorum", "single", "rest"] {
            let cluster = Cluster::start(transport, [2; 3]);
            let (manager, disk) = cluster.connect().await;
            cluster.replica(1).failures = vec![Code::Unavailable; 2];
            let (retry, mut rest) = (Retry::attempts(3), None);
            let read = disk.read(EMPTY).with_retry(retry);
            match kind {
                "quorum" => read.all().start().detach(),
                "rest" => rest = Some(read.first().with_rest().await.expect("node 1")),
                _ => {
                    let node = disk.node(IDS[1]).expect("a node");
                    node.get(EMPTY).with_retry(retry).start().detach();
                }
            }
            sleep(20 * MS).await;
            manager.shutdown(SECOND).await.expect("nothing is left");
            assert_eq!(cluster.take_request_counts()[1], 3, "{kind}");
            drop(rest);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_reports_a_call_that_is_still_backing_off() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        cluster.replica(1).failures = vec![Code::Unavailable; 100];
        let call = disk.read(EMPTY).with_retry(Retry::attempts(100));
        call.all().start().detach();
        sleep(20 * MS).await;
        let error = manager.shutdown(SECOND).await.expect_err("unfinished");
        assert!(
            error.calls() == 1 && error.node_ids().eq([IDS[1]]),
            "{error}"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_replacements_and_reports_only_contacted_nodes() {
    on_both(async |transport| {
        for is_hedged in [true, false] {
            let cluster = Cluster::start(transport, [2; 3]);
            let (manager, disk) = cluster.connect().await;
            cluster.replica(1).delay = if is_hedged { 50 * MS } else { FOREVER };
            cluster.replica(2).delay = 200 * MS;
            let mut thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
            if is_hedged {
                thrifty = thrifty.hedge_after(20 * MS);
            }
            let call = disk.read(EMPTY).with_thrifty(&thrifty).all().start();
            let unfinished = manager.shutdown(SECOND).await.err();
            assert_eq!(unfinished.map(|it| it.calls()), (!is_hedged).then_some(1));
            assert_eq!(call.await.is_ok(), is_hedged);
        }
    })
    .await;
}
