//! Calls to a node that has a backlog of stragglers.

use std::time::Duration;

use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::{CallOptions, Transport};
use tests::disk_replica::{Cluster, EMPTY, FOREVER};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND, on_both, soon};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

const JOB: Job = Job {
    disk_ms: 8,
    wait_ms: 0,
};

/// Fails `calls` writes to all nodes in turn, and returns their total duration.
async fn fail_writes(disk: &DiskConfiguration, job: Job, calls: usize) -> Duration {
    let start = Instant::now();
    for _ in 0..calls {
        let error = disk.write(job).all().await.expect_err("a node fails");
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
    }
    start.elapsed()
}

#[tokio::test(start_paused = true)]
async fn retry_loop_succeeds_soon_after_an_outage() {
    on_both(async |transport| {
        for has_grace in [false, true] {
            let cluster = Cluster::start(transport, [2; 3]);
            let (_manager, disk) = cluster.connect().await;
            cluster.replica(0).failures = vec![Code::Unavailable; 2000];
            cluster.replica(1).failures = vec![Code::Unavailable; 2000];

            let write = || match has_grace {
                true => disk.write(JOB).all().grace(|_| MS),
                false => disk.write(JOB).all(),
            };
            while !cluster.replica(0).failures.is_empty() {
                write().await.expect_err("two nodes fail");
            }

            let start = Instant::now();
            write().await.expect("all nodes work");
            assert!(start.elapsed() < 100 * MS, "{:?}", start.elapsed());
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unlocks_reach_the_healthy_nodes_while_one_is_down() {
    on_both(async |transport| {
        for is_dropped in [false, true] {
            let cluster = Cluster::start(transport, [2; 3]);
            let (_manager, disk) = cluster.connect().await;
            cluster.kill(0);
            fail_writes(&disk, EMPTY, 1).await;
            sleep(10 * MS).await;
            cluster.take_request_counts();

            let wait = if is_dropped { 3 * MS } else { FOREVER };
            for _ in 0..1000 {
                let _ = timeout(wait, disk.write(JOB).all()).await;
            }

            sleep(10 * SECOND).await;
            assert_eq!(cluster.take_request_counts(), [0, 1000, 1000]);
            assert_eq!([1, 2].map(|it| cluster.replica(it).cancelled), [0, 0]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn refused_calls_do_not_wait_for_a_backlog() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (_manager, disk) = cluster.connect().await;
        cluster.replica(0).failures = vec![Code::Aborted; 200];

        assert_eq!(fail_writes(&disk, JOB, 200).await, 200 * 2 * MS);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn hung_node_delays_one_failed_call_until_it_answers_again() {
    on_both(async |transport| {
        for call_timeout in [Duration::MAX, 500 * MS] {
            let cluster = Cluster::start(transport, [2; 3]);
            let (_manager, disk) = cluster.connect().await;
            let impatient = disk.with_options(CallOptions::inherit().with_timeout(call_timeout));
            cluster.replica(0).failures = vec![Code::Unavailable; 2000];

            let resumes_at = Instant::now() + 10 * SECOND;
            cluster.replica(2).stalled_until = Some(resumes_at);
            let elapsed = fail_writes(&impatient, EMPTY, 1000).await;
            assert!(elapsed <= 1000 * 2 * MS + SECOND, "{elapsed:?}");

            sleep(10 * SECOND).await;
            cluster.replica(1).failures = vec![Code::Unavailable; 1000];
            let elapsed = fail_writes(&disk, JOB, 1000).await;
            assert!(elapsed > 900 * 8 * MS, "{elapsed:?}");
        }
    })
    .await;
}

/// Returns a cluster whose third replica lags 1,000 writes behind, by about 100 s.
async fn lagging(transport: Transport) -> (Cluster, DiskConfiguration) {
    let cluster = Cluster::start(transport, [2; 3]);
    let (_manager, disk) = cluster.connect().await;
    cluster.replica(2).disk_delay = 99 * MS;

    let job = Job { disk_ms: 1, ..JOB };
    for _ in 0..1000 {
        disk.write(job).majority().await.expect("two are fast");
    }
    (cluster, disk)
}

#[tokio::test(start_paused = true)]
async fn barrier_waits_for_the_backlog_of_decided_calls() {
    on_both(async |transport| {
        let (cluster, disk) = lagging(transport).await;

        // Occasional failures are no retry loop.
        for _ in 0..20 {
            cluster.replica(0).failures = vec![Code::Unavailable];
            assert!(fail_writes(&disk, EMPTY, 1).await < 10 * MS);
            disk.write(EMPTY).majority().await.expect("two are fast");
        }

        let barrier = disk.write(JOB).with_timeout(FOREVER).all();
        barrier.await.expect("the third catches up");
        assert_eq!(cluster.take_request_counts(), [1041; 3]);
        assert_eq!(cluster.replica(2).cancelled, 0);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn timeout_names_the_backlog_of_the_node() {
    on_both(async |transport| {
        let (cluster, disk) = lagging(transport).await;
        cluster.kill(0);

        let write = soon("the limit", disk.write(JOB).majority().into_future());
        let text = write.await.expect_err("the third lags").to_string();
        let (_, rest) = text.split_once("a backlog of ").expect(&text);
        let (stragglers, remedy) = rest.split_once(' ').expect(&text);
        let stragglers: usize = stragglers.parse().expect(&text);
        assert!((650..700).contains(&stragglers), "{text}");
        assert!(remedy.contains("max_lag"), "{text}");
    })
    .await;
}
