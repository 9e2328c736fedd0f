//! A graceful shutdown waits for every attempt of a call.

use std::future::pending;
use std::io;
use std::net::SocketAddr;

use gorums_runtime::quorum::Quorums;
use gorums_runtime::{CallOptions, Manager, Retry, Thrifty, Transport};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, read};
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND, on_both};
use tokio::io::DuplexStream;
use tokio::time::{sleep, timeout};
use tonic::Code;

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

#[tokio::test(start_paused = true)]
async fn shutdown_does_not_wait_until_a_final_answer_is_read() {
    for failure in [None, Some(Code::NotFound)] {
        let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        cluster.replica(0).failures.extend(failure);
        let node = disk.node(IDS[0]).expect("a node");
        let answer = node.get(EMPTY).with_retry(Retry::attempts(3)).send();
        manager.shutdown(SECOND).await.expect("answered");
        assert_eq!(answer.await.err().map(|error| error.code()), failure);
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_does_not_wait_for_probes() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        cluster.replica(0).delay = FOREVER;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_after(20 * MS);
        let disk = disk.with_options(CallOptions::replace().cancel_rest());
        read(&disk, &thrifty, 50).await;
        assert!(cluster.take_request_counts()[0] > 3);
        manager
            .shutdown(SECOND)
            .await
            .expect("only probes are left");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn removal_fails_a_call_that_is_still_connecting() {
    on_both(async |transport| {
        let manager = Manager::builder()
            .nodes([(IDS[0], "127.0.0.1:1")])
            .transport(transport)
            .connector(|_: SocketAddr| pending::<io::Result<DuplexStream>>())
            .connect_lazy()
            .await
            .expect("valid options");
        let disk = DiskConfiguration::new(manager.configuration());
        let call = disk.write(EMPTY).all().start();
        sleep(10 * MS).await;
        manager.remove_node(IDS[0]).expect("a node");
        let error = timeout(MS, call).await.expect("no wait");
        let error = error.expect_err("no node").to_string();
        assert!(error.contains("the node was removed"), "{error}");
    })
    .await;
}
