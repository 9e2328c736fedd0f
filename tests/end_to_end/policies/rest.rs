//! The responses that remain after a quorum call is decided.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::{FutureExt, StreamExt};
use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{Context, Retry, System, Thrifty, Transport, testing};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::{DiskConfiguration, DiskReplica, DiskReplicaServer};
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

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

#[tokio::test(start_paused = true)]
async fn max_lag_cancels_the_rest_whether_it_is_read_held_or_dropped() {
    on_both(async |transport| {
        for read_after in [Some(0), Some(1000), None] {
            let cluster = Cluster::start(transport, [2; 3]).configured(|it| it.max_lag(100 * MS));
            let (_manager, disk) = cluster.connect().await;
            cluster.replica(2).delay = 150 * MS;
            let call = disk.write(EMPTY).majority().with_rest();
            let (_, mut rest) = call.await.expect("a majority");
            sleep(read_after.unwrap_or(80) * MS).await;
            if read_after.is_some() {
                let (node, response) = rest.next().await.expect("the straggler");
                let error = response.expect_err("cancelled");
                assert!(node == IDS[2] && error.to_string().contains("max_lag"));
            }
            drop(rest);
            sleep(SECOND).await;
            let node = disk.configuration().node(IDS[2]).expect("a node");
            let error = node.last_error().expect("cancelled");
            assert!(error.status.message().contains("max_lag"), "{read_after:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn max_lag_ends_the_retries_of_the_rest() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]).configured(|it| it.max_lag(TIMEOUT));
        let (_manager, disk) = cluster.connect().await;
        cluster.replica(2).failures = vec![Code::Unavailable; 100];
        let call = disk.read(EMPTY).with_retry(Retry::attempts(100)).majority();
        let (_, mut rest) = call.with_rest().await.expect("a majority");
        let start = Instant::now();
        assert!(matches!(rest.next().await, Some((_, Err(_)))));
        assert_eq!(start.elapsed(), TIMEOUT);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn rest_does_not_wait_for_a_probe() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        cluster.replica(2).delay = FOREVER;
        disk.poll(EMPTY).majority().await.expect("a majority");
        sleep(SECOND).await;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        let call = disk.read(EMPTY).with_thrifty(&thrifty).majority();
        let (_, rest) = call.with_rest().await.expect("a majority");
        assert_eq!(rest.count().now_or_never(), Some(0));
        sleep(SECOND).await;
        assert_eq!(cluster.take_request_counts(), [2; 3]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reply_that_arrived_with_the_decision_is_ready_at_once() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let disk = cluster.client().await;
    let mut call = Box::pin(disk.read(EMPTY).majority().with_rest());
    assert!(futures::poll!(&mut call).is_pending());
    sleep(10 * MS).await;
    let (_, mut rest) = call.await.expect("a majority");
    assert!(matches!(rest.next().now_or_never(), Some(Some((_, Ok(_))))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn calls_that_start_with_their_rest_keep_their_order() {
    let cluster = Cluster::start(Transport::NodeStream, [0; 3]);
    let (_manager, disk) = cluster.connect().await;
    let jobs = [1, 0, 0, 2, 0, 1, 1, 0].map(|wait_ms| Job { wait_ms, ..EMPTY });

    let calls = jobs.map(|job| disk.write(job).majority().start_with_rest());
    for call in calls.into_iter().rev() {
        let (replies, rest) = call.await.expect("a majority");
        assert_eq!((replies.len(), rest.count().await), (2, 1));
    }

    for index in 0..3 {
        assert_eq!(cluster.replica(index).jobs, jobs);
    }
}

#[tokio::test(start_paused = true)]
async fn started_call_yields_its_nodes_and_its_rest() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 10]);
        let disk = cluster.client().await;
        cluster.replica(0).failures = vec![Code::Internal];

        let call = disk.write(EMPTY).first().start_with_rest();
        sleep(5 * MS).await;
        assert!(call.is_done());

        let decided = call.with_node_ids().await.expect("node 2");
        assert_eq!(decided.node_ids, [IDS[1]]);

        let (_, rest) = decided.value;
        let rest = rest.map(|(node, response)| (node, response.is_ok()));
        let rest: Vec<_> = rest.collect().await;
        assert_eq!(rest, [(IDS[0], false), (IDS[2], true)]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dropping_the_handle_cancels_the_requests_only_before_the_decision() {
    on_both(async |transport| {
        for (held_ms, cancelled) in [(3, 1), (20, 0)] {
            let cluster = Cluster::start(transport, [2, 10, 2]);
            let disk = cluster.client().await;
            cluster.replica(2).delay = 100 * MS;

            let call = disk.write(EMPTY).majority().start_with_rest();
            sleep(held_ms * MS).await;
            drop(call);

            sleep(TIMEOUT).await;
            assert_eq!(cluster.replica(2).cancelled, cancelled, "{held_ms} ms");
        }
    })
    .await;
}

/// A replica whose writes with a wait first write to all members, and whose other writes are
/// counted.
struct Coordinator {
    members: DiskConfiguration,
    /// Whether a write fails like its first straggler.
    awaits_rest: bool,
    /// Whether a write uses `start_with_rest` instead of `with_rest`.
    is_started: bool,
    writes: Arc<AtomicUsize>,
}

impl DiskReplica for Coordinator {
    async fn write(&self, _: &Context, job: Job) -> Result<Job, Status> {
        if job == EMPTY {
            self.writes.fetch_add(1, Ordering::Relaxed);
            return Ok(job);
        }
        let call = self.members.write(EMPTY).independent().majority();
        let mut call = if self.is_started {
            call.start_with_rest().boxed()
        } else {
            call.with_rest().boxed()
        };
        assert!(futures::poll!(&mut call).is_pending());
        sleep(job.wait_ms * MS).await;
        let (_, mut rest) = call.await?;
        if self.awaits_rest {
            rest.next().await.expect("a straggler").1?;
        }
        sleep(5 * MS).await;
        Ok(job)
    }

    async fn read(&self, _: &Context, job: Job) -> Result<Job, Status> {
        Ok(job)
    }

    async fn poll(&self, _: &Context, job: Job) -> Result<Job, Status> {
        Ok(job)
    }

    async fn note(&self, _: &Context, _: Job) {}

    async fn get(&self, _: &Context, job: Job) -> Result<Job, Status> {
        Ok(job)
    }
}

/// Lets the first of three members coordinate a write for itself. Returns its result, and the
/// number of applied writes.
async fn coordinate(
    wait_ms: u32,
    awaits_rest: bool,
    is_started: bool,
) -> (Result<(), QuorumCallError>, usize) {
    let writes = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&writes);
    let coordinator = move |system: &System| {
        DiskReplicaServer::new(Coordinator {
            members: DiskConfiguration::new(system.configuration()),
            awaits_rest,
            is_started,
            writes: Arc::clone(&counter),
        })
    };
    let systems = testing::systems(3, coordinator).await.expect("they start");
    systems.connected().await;
    let own = systems.system(IDS[0]).configuration().first(1);
    let call = DiskConfiguration::new(own.expect("itself")).write(Job { wait_ms, ..EMPTY });
    let result = call.with_timeout(60 * SECOND).first().await;
    sleep(SECOND).await;
    (result.map(drop), writes.load(Ordering::Relaxed))
}

#[tokio::test(start_paused = true)]
async fn self_deadlock_through_the_rest_is_detected() {
    for is_started in [false, true] {
        let (result, _) = coordinate(1, true, is_started).await;
        let error = result.expect_err("it waits for itself");
        let code = error.errors()[0].code();
        assert_eq!(code, Code::FailedPrecondition, "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn unread_rest_reaches_the_process_that_its_handler_has_blocked() {
    for is_started in [false, true] {
        let (result, writes) = coordinate(1500, false, is_started).await;
        result.expect("a majority");
        assert_eq!(writes, 3);
    }
}
