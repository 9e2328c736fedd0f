//! `max_lag` and the lag metric.

use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use gorums_runtime::metrics::{Metrics, Value};
use gorums_runtime::testing::Servers;
use gorums_runtime::{NodeId, Server};
use tests::golden::lanes::blobs_gorums::BlobsConfiguration;
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, wish};
use tests::{SECOND, on_both};
use tokio::time::{Instant, sleep};
use tonic::Code;

use crate::lanes::fixture::{Blobs, blob, connect, link, serve};

#[tokio::test(start_paused = true)]
async fn slow_replica_is_usable_soon_after_a_fast_one_fails() {
    on_both(async |transport| {
        let links = [100, 100, 10].map(link);
        let first = links[0].clone();
        let builder = Servers::start(links.map(|link| (Blobs::server(), link))).client();
        let (manager, _) = connect(builder.transport(transport).max_lag(SECOND / 2)).await;
        let all = BlobsConfiguration::new(manager.configuration());
        let put = async || all.put(blob(64 << 10)).majority().await.expect("a quorum");
        join_all((0..4).map(async |_| {
            for _ in 0..100 {
                put().await;
            }
        }))
        .await;
        first.set_paused(true);
        let start = Instant::now();
        put().await;
        assert!(start.elapsed() < 2 * SECOND, "{:?}", start.elapsed());
    })
    .await;
}

fn lags(metrics: &Metrics) -> Vec<Value> {
    let families = metrics.snapshot().into_iter();
    let lag = families.filter(|it| it.description.name == "gorums.client.node.lag");
    lag.flat_map(|it| it.samples).map(|it| it.value).collect()
}

#[tokio::test(start_paused = true)]
async fn lag_counts_from_the_decision_and_is_reported() {
    on_both(async |transport| {
        for (timeout, is_lag) in [(Duration::MAX, true), (7 * SECOND, false)] {
            let (replicas, metrics) = ([(); 2].map(|()| Cluster::start(0)), Metrics::new());
            let builder = serve(replicas.iter().map(|it| Server::new(it.router(1))));
            let builder = builder.transport(transport).metrics(&metrics);
            let (manager, _) = connect(builder.max_lag(3 * SECOND)).await;
            let mut errors = manager.node_errors();
            let all = NumberedConfiguration::new(manager.configuration());
            let call = all
                .r#async(wish(1, Wish::Wait))
                .with_timeout(timeout)
                .threshold(1);
            sleep(5 * SECOND).await;
            replicas[0].gate.open();
            call.await.expect("undecided calls are not cancelled");
            let decided = Instant::now();
            sleep(SECOND).await;
            assert_eq!(lags(&metrics), [0, 1000].map(Value::Gauge));
            let error = errors.next().await.expect("an error");
            assert_eq!(
                (error.node_id(), error.code()),
                (NodeId::new(2), Code::DeadlineExceeded)
            );
            assert_eq!(error.to_string().contains("max_lag"), is_lag, "{error}");
            assert_eq!(decided.elapsed() == 3 * SECOND, is_lag);
            assert_eq!(lags(&metrics), [0, 0].map(Value::Gauge));
        }
    })
    .await;
}
