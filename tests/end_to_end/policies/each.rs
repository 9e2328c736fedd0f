//! Calls that run a future for each node.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::try_join_all;
use gorums_runtime::errors::{NodeError, QuorumCallErrorKind};
use gorums_runtime::metrics::Metrics;
use gorums_runtime::{Context, Transport, testing};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskNode;
use tests::generated::disk::disk_gorums::{DiskConfiguration, DiskReplica, DiskReplicaServer};
use tests::{MS, SECOND, on_both, reported, soon};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use crate::policies::endings::senders;

/// Makes two calls with a pause between them.
async fn twice(node: DiskNode) -> Result<Job, NodeError> {
    node.write(EMPTY).await?;
    sleep(node.id().get() * 50 * MS).await;
    node.write(EMPTY).await
}

#[tokio::test(start_paused = true)]
async fn steps_can_retry_and_count_an_error_as_an_answer() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let disk = cluster.client().await;
        cluster.replica(0).failures = vec![Code::NotFound];
        cluster.replica(1).failures = vec![Code::FailedPrecondition];
        let call = disk.each(async |node| match node.read(EMPTY).await {
            Err(error) if error.code() == Code::NotFound => Ok(None),
            Err(_) => node.read(EMPTY).await.map(Some),
            Ok(job) => Ok(Some(job)),
        });
        let results = call.all().await.unwrap().take_all();
        assert_eq!(
            results,
            [(IDS[0], None), (IDS[2], Some(EMPTY)), (IDS[1], Some(EMPTY))]
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn error_panic_or_rejection_fails_only_its_node() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6, 8]);
    let disk = cluster.client().await;
    cluster.replica(0).failures = vec![Code::Aborted];
    let call = disk.each(async |node| {
        node.write(EMPTY).await?;
        assert_ne!(node.id(), IDS[1]);
        Ok::<_, NodeError>(node.id().get())
    });
    let call = call.verify(async |_, id| match id {
        3 => Err(Status::data_loss("forged")),
        _ => Ok(()),
    });
    let (first, rest) = call.first().with_rest().await.unwrap();
    let errors: Vec<_> = rest.map(|(_, it)| it.unwrap_err()).collect().await;
    let codes = Vec::from_iter(errors.iter().map(NodeError::code));
    assert_eq!(
        (first, codes),
        (4, vec![Code::Aborted, Code::Internal, Code::DataLoss])
    );
    assert_eq!(errors[0].status().message(), "injected");
}

#[tokio::test(start_paused = true)]
async fn unsent_last_step_does_not_hide_the_earlier_ones() {
    let cluster = Cluster::start(Transport::NodeStream, [2]);
    let call = cluster.client().await.each(async |node| {
        node.write(EMPTY).await?;
        node.write(EMPTY).with_timeout(Duration::ZERO).await
    });
    assert!(call.all().await.unwrap_err().may_be_handled());
}

#[tokio::test(start_paused = true)]
async fn deadline_covers_all_steps_and_reaches_the_replicas() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let disk = cluster.client().await;
        disk.each(twice).all().await.unwrap();
        let remaining = cluster.replica(2).requests[1].1.unwrap();
        assert!(remaining <= TIMEOUT - 150 * MS, "{remaining:?}");

        let error = disk
            .each(twice)
            .with_timeout(120 * MS)
            .all()
            .await
            .unwrap_err();
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(
            (error.replied(), error.unanswered()),
            (&IDS[..2], &IDS[2..])
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stragglers_finish_their_steps_unless_they_are_cancelled() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let disk = cluster.client().await;
        assert_eq!(senders(&disk.each(twice).majority().await.unwrap()), [1, 2]);
        sleep(SECOND).await;
        assert_eq!(cluster.take_request_counts(), [2, 2, 2]);

        disk.each(twice).majority().cancel_rest().await.unwrap();
        sleep(SECOND).await;
        assert_eq!(cluster.take_request_counts(), [2, 2, 1]);

        timeout(70 * MS, disk.each(twice).all()).await.unwrap_err();
        sleep(SECOND).await;
        assert_eq!(cluster.take_request_counts(), [2, 1, 1]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stragglers_are_bounded_in_number_and_age_and_end_with_the_manager() {
    for limit in 0..3 {
        let cluster = Cluster::start(Transport::NodeStream, [2, 4]).configured(|it| match limit {
            0 => it.straggler_limit(2),
            1 => it.max_lag(SECOND),
            _ => it,
        });
        let (manager, disk) = cluster.connect().await;
        let alive = Arc::new(());
        for _ in 0..5 {
            let held = Arc::clone(&alive);
            let call = disk.each(async move |node| {
                let _held = held;
                if node.id() == IDS[1] {
                    pending().await
                }
                node.write(EMPTY).await
            });
            call.first().await.unwrap();
        }
        sleep(2 * SECOND).await;
        assert_eq!(Arc::strong_count(&alive) - 1, [2, 0, 5][limit]);
        drop((manager, disk));
        sleep(10 * SECOND).await;
        assert_eq!(Arc::strong_count(&alive), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_all_steps_or_reports_them() {
    on_both(async |transport| {
        for (time, counts) in [(FOREVER, [2, 2, 2]), (120 * MS, [2, 2, 1])] {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let (manager, disk) = cluster.connect().await;
            let call = disk.each(twice).first().start();
            let shutdown = manager.shutdown(time).await;
            assert_eq!(shutdown.is_ok(), time == FOREVER);
            assert_eq!(cluster.take_request_counts(), counts);
            call.await.unwrap();
            let error = disk.each(twice).first().await.unwrap_err();
            assert_eq!(error.kind(), QuorumCallErrorKind::Closed);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn retry_loop_ends_with_the_call() {
    on_both(async |transport| {
        for is_one_way in [false, true] {
            let cluster = Cluster::start(transport, [2, 4]);
            let disk = cluster.client().await;
            cluster.replica(1).delay = FOREVER;
            let call = disk.each(async move |node| {
                for _ in 0..1000 {
                    match node.write(EMPTY).with_timeout(100 * MS).await {
                        Ok(job) => return Ok::<_, NodeError>(job),
                        Err(_) if is_one_way => while node.note(EMPTY).await.is_err() {},
                        Err(_) => {}
                    }
                }
                panic!("the steps have outlived their deadline")
            });
            let error = call.with_timeout(450 * MS).all().await.unwrap_err();
            assert_eq!(
                error.kind(),
                QuorumCallErrorKind::DeadlineExceeded,
                "{error}"
            );
            assert_eq!(error.unanswered(), &IDS[1..2]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_delivers_the_one_way_steps_of_stragglers() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 60]);
        let (manager, disk) = cluster.connect().await;
        let call = disk.each(async |node| {
            node.write(EMPTY).await?;
            node.note(EMPTY).await
        });
        call.majority().await.unwrap();
        manager.shutdown(FOREVER).await.unwrap();
        assert_eq!(cluster.take_request_counts(), [2, 2, 2]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn full_queue_fails_a_step_instead_of_holding_its_request() {
    let cluster =
        Cluster::start(Transport::NodeStream, [2]).configured(|it| it.queue_limit(4, 1 << 20));
    let (_manager, disk) = cluster.connect().await;
    let call = disk.each(async |node| {
        let calls = Vec::from_iter((0..10).map(|_| node.write(EMPTY).send()));
        try_join_all(calls).await
    });
    let error = call.all().await.unwrap_err();
    assert_eq!(error.errors()[0].code(), Code::ResourceExhausted, "{error}");
}

#[tokio::test(start_paused = true)]
async fn metrics_count_the_call_and_its_steps() {
    let metrics = Metrics::new();
    let cluster = Cluster::start(Transport::NodeStream, [2]).configured(|it| it.metrics(&metrics));
    let (_manager, disk) = cluster.connect().await;
    disk.each(twice).all().await.unwrap();
    let snapshot = format!("{:?}", metrics.snapshot());
    for method in ["disk.Disk/each", "disk.Disk/Write"] {
        assert!(snapshot.contains(method), "{snapshot}");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_and_steps_beyond_the_straggler_limit_are_reported() {
    on_both(async |transport| {
        for (limit, expected) in [(4, 3), (7, 0), (0, 0)] {
            for is_each in [false, true] {
                let cluster = Cluster::start(transport, [2; 3]);
                let cluster = cluster.configured(|builder| builder.straggler_limit(limit));
                let (manager, disk) = cluster.connect().await;
                let mut errors = manager.node_errors();
                cluster.replica(2).delay = FOREVER;

                for _ in 0..7 {
                    let written = if is_each {
                        disk.each(twice).majority().await
                    } else {
                        disk.write(EMPTY).majority().await
                    };
                    written.expect("two nodes reply");
                }
                sleep(SECOND).await;

                let errors = reported(&mut errors);
                assert_eq!(errors.len(), expected, "{limit}, {is_each}");
                for error in errors {
                    assert_eq!(
                        (error.node_id(), error.code()),
                        (IDS[2], Code::ResourceExhausted)
                    );
                    assert!(
                        error.may_be_handled() && error.to_string().contains("straggler_limit")
                    );
                }
            }
        }
    })
    .await;
}

/// A member whose ordered handler of `Get` runs a write on each member.
struct Coordinator {
    members: DiskConfiguration,
    threshold: usize,
    is_started: bool,
}

impl DiskReplica for Coordinator {
    async fn get(&self, _: &Context, job: Job) -> Result<Job, Status> {
        let call = self.members.each(async move |node| node.write(job).await);
        let call = call.threshold(self.threshold);
        if self.is_started {
            call.start().await?;
        } else {
            call.await?;
        }
        Ok(job)
    }

    async fn write(&self, _: &Context, job: Job) -> Result<Job, Status> {
        sleep(job.wait_ms * MS).await;
        Ok(job)
    }

    async fn read(&self, _: &Context, job: Job) -> Result<Job, Status> {
        Ok(job)
    }

    async fn poll(&self, _: &Context, job: Job) -> Result<Job, Status> {
        Ok(job)
    }

    async fn note(&self, _: &Context, _: Job) {}
}

/// Lets the first of three members call its own coordinator. Returns the result, and the number of
/// requests that have failed.
async fn coordinate(
    threshold: usize,
    is_started: bool,
    wait_ms: u32,
) -> (Result<Job, NodeError>, usize) {
    let systems = testing::systems(3, move |system| {
        let members = DiskConfiguration::new(system.configuration());
        DiskReplicaServer::new(Coordinator {
            members,
            threshold,
            is_started,
        })
    });
    let systems = systems.await.expect("they start");
    systems.connected().await;

    let members = systems.system(IDS[0]).configuration();
    let mut errors = members.node_errors();
    let own = DiskConfiguration::new(members).node(IDS[0]).unwrap();
    let result = soon("the coordinator", own.get(Job { wait_ms, ..EMPTY }).send()).await;
    (result, reported(&mut errors).len())
}

#[tokio::test(start_paused = true)]
async fn self_deadlock_is_named_only_if_the_call_needs_its_own_process() {
    for is_started in [false, true] {
        for wait_ms in [0, 2500] {
            let (result, _) = coordinate(3, is_started, wait_ms).await;
            let error = result.unwrap_err();
            assert!(error.to_string().contains("call ctx.release()"), "{error}");

            let (result, failures) = coordinate(2, is_started, wait_ms).await;
            result.expect("the other members suffice");
            assert_eq!(failures, 0);
        }
    }
}
