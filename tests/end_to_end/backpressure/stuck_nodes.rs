//! Calls that wait for a node whose buffers are full.

use std::array::from_fn;
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::errors::MulticastError;
use gorums_runtime::testing::Link;
use gorums_runtime::{CallOptions, ManagerBuilder, Multicast, Transport};
use tests::courier::parcel;
use tests::depot::{Depots, QUEUE_BYTES};
use tests::disk_replica::IDS;
use tests::generated::courier::depot_gorums::DepotConfiguration;
use tests::generated::courier::{Parcel, Task};
use tests::{MS, SECOND, on_both, reported};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

const STUCK_AFTER: Duration = Duration::from_secs(30);
const HOUR: Duration = Duration::from_secs(3600);
const PARCEL_BYTES: usize = 128 * 1024;

/// More parcels than the buffers between a client and a replica hold.
const BURST: usize = 160;

type Configure = fn(ManagerBuilder) -> ManagerBuilder;
type Broadcast = fn(&DepotConfiguration) -> Multicast;

const NODE_STREAMS: Configure = |it| it;
const GRPC: Configure = |it| it.transport(Transport::Grpc);
const GRPC_THROUGH_TONIC: Configure = |it| GRPC(it).endpoint(|_, endpoint| endpoint);

/// The ways in which a multicast can travel.
const PATHS: [(&str, Configure, Broadcast); 4] = [
    ("node streams", NODE_STREAMS, |it| it.broadcast(large())),
    ("plain gRPC", GRPC, |it| it.broadcast(large())),
    ("tonic", GRPC_THROUGH_TONIC, |it| it.broadcast(large())),
    ("message streams", GRPC, |it| it.broadcast_stream(large())),
];

fn large() -> Parcel {
    parcel(Task::Wait, PARCEL_BYTES)
}

/// Awaits a burst of multicasts in turn, and returns the result of the last.
async fn broadcast_all(
    depots: &DepotConfiguration,
    broadcast: Broadcast,
) -> Result<(), MulticastError> {
    let mut last = Ok(());
    for _ in 0..BURST {
        let sent = timeout(HOUR, broadcast(depots)).await;
        last = sent.expect("the multicast ends");
    }
    last
}

#[tokio::test(start_paused = true)]
async fn multicast_fails_at_a_stuck_node_and_reaches_the_others() {
    for (path, configure, broadcast) in PATHS {
        let cluster = Depots::start();
        let (_manager, depots) = cluster.connect_with(configure).await;
        cluster.replicas[2].set_hung(true);

        let start = Instant::now();
        let last = broadcast_all(&depots, broadcast).await;
        assert!(start.elapsed() >= STUCK_AFTER, "{path}");
        assert!(start.elapsed() < 2 * STUCK_AFTER, "{path}");

        let error = last.expect_err(path);
        let [error] = error.errors() else {
            panic!("{path}: {error}");
        };
        assert_eq!(error.node_id(), IDS[2]);
        assert_eq!(error.code(), Code::Unavailable);
        assert!(error.to_string().contains("stuck"), "{path}: {error}");
        let is_queued = ["node streams", "message streams"].contains(&path);
        assert_eq!(error.may_be_handled(), !is_queued, "{path}");

        // A timeout does not make the multicast wait.
        let patient = depots.with_options(CallOptions::inherit().with_timeout(SECOND));
        let start = Instant::now();
        broadcast(&patient).await.expect_err(path);
        assert!(start.elapsed() < 10 * MS, "{path}");

        sleep(SECOND).await;
        assert_eq!(cluster.stored(), [BURST + 1, BURST + 1, 0], "{path}");

        cluster.replicas[2].set_hung(false);
        sleep(SECOND).await;
        broadcast(&depots).await.expect(path);
    }
}

#[tokio::test(start_paused = true)]
async fn multicasts_that_time_out_or_are_dropped_reveal_a_stuck_node() {
    for (path, configure, broadcast) in PATHS {
        for has_timeout in [false, true] {
            let cluster = Depots::start();
            let (_manager, mut depots) = cluster.connect_with(configure).await;
            cluster.replicas[2].set_hung(true);

            // The handlers of these outlast the timeouts of the later ones.
            for _ in 0..BURST {
                broadcast(&depots).detach();
                sleep(400 * MS).await;
            }
            if has_timeout {
                depots = depots.with_options(CallOptions::inherit().with_timeout(SECOND));
            }

            let start = Instant::now();
            for _ in 0..BURST {
                let _ = timeout(2 * SECOND, broadcast(&depots)).await;
            }
            assert!(start.elapsed() <= STUCK_AFTER, "{path}, {has_timeout}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn node_stays_stuck_although_its_requests_expire() {
    for (path, configure, broadcast) in PATHS {
        let cluster = Depots::start();
        // The keepalive would otherwise end a node stream.
        let patient = |it| {
            configure(it)
                .stream_keep_alive(None)
                .default_timeout(5 * SECOND)
        };
        let (_manager, depots) = cluster.connect_with(patient).await;
        broadcast(&depots).await.expect(path);
        cluster.links[2].set_paused(true);
        cluster.links[2].reversed().set_paused(true);

        let start = Instant::now();
        while start.elapsed() < STUCK_AFTER + 6 * SECOND {
            let _ = broadcast(&depots).await;
            sleep(10 * MS).await;
        }

        for _ in 0..100 {
            let start = Instant::now();
            let _ = broadcast(&depots).await;
            assert!(start.elapsed() < 10 * MS, "{path}");
            sleep(100 * MS).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn other_calls_do_not_hide_a_stuck_message_stream() {
    let cluster = Depots::start();
    let (_manager, depots) = cluster.connect(Transport::Grpc).await;
    cluster.replicas[2].set_hung(true);

    let other_calls = async {
        loop {
            let write = depots.store(parcel(Task::Answer, 8 * 1024)).all();
            write.await.expect("these do not hang");
            sleep(10 * SECOND).await;
        }
    };
    tokio::select! {
        last = broadcast_all(&depots, |it| it.broadcast_stream(large())) => {
            last.expect_err("the third is stuck");
        }
        () = other_calls => {}
    }
}

#[tokio::test(start_paused = true)]
async fn detached_multicasts_that_fit_outlast_a_stuck_node() {
    on_both(async |transport| {
        let cluster = Depots::start();
        let (manager, depots) = cluster.connect(transport).await;
        cluster.replicas[2].set_hung(true);

        // A server runs 4,096 plain gRPC calls of a connection.
        for _ in 0..5000 {
            depots.broadcast(parcel(Task::Wait, 256)).detach();
        }
        for _ in 0..90 {
            sleep(SECOND).await;
            depots.broadcast(parcel(Task::Wait, 256)).detach();
        }

        cluster.replicas[2].set_hung(false);
        manager.shutdown(HOUR).await.expect("no loss");
        assert_eq!(cluster.stored(), [5090; 3]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn multicasts_wait_for_a_slow_node() {
    for (path, configure, broadcast) in PATHS {
        let cluster = Depots::start();
        let (manager, depots) = cluster.connect_with(configure).await;
        cluster.replicas[2].set_pace(20 * SECOND).await;

        // An idle node is not stuck.
        broadcast(&depots).await.expect(path);
        sleep(10 * STUCK_AFTER).await;

        for sent in join_all((0..BURST).map(|_| broadcast(&depots))).await {
            sent.expect(path);
        }
        manager.shutdown(2 * HOUR).await.expect(path);
        sleep(STUCK_AFTER).await;
        assert_eq!(cluster.stored(), [BURST + 1; 3], "{path}");
    }
}

#[tokio::test(start_paused = true)]
async fn unicast_waits_for_a_stuck_node() {
    on_both(async |transport| {
        let cluster = Depots::start();
        let (manager, depots) = cluster.connect(transport).await;
        let node = depots.node(IDS[2]).expect("a node");
        cluster.replicas[2].set_hung(true);

        let deliver = async {
            for _ in 0..BURST {
                node.deliver(large()).await.expect("it waits");
            }
        };
        let resume = async {
            sleep(10 * STUCK_AFTER).await;
            cluster.replicas[2].set_hung(false);
        };
        tokio::join!(deliver, resume);

        manager.shutdown(HOUR).await.expect("no loss");
        assert_eq!(cluster.stored(), [0, 0, BURST]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn detached_calls_that_wait_for_a_stuck_node_fail_and_are_reported() {
    // Over plain gRPC, the server takes some more data after each cancellation.
    for (configure, later_wait) in [
        (NODE_STREAMS, SECOND),
        (GRPC, STUCK_AFTER + SECOND),
        (GRPC_THROUGH_TONIC, STUCK_AFTER + SECOND),
    ] {
        for limit in [None, Some(Duration::MAX)] {
            let cluster = Depots::start();
            let (manager, depots) = cluster.connect_with(configure).await;
            let mut errors = manager.node_errors();
            let mut node = depots.node(IDS[2]).expect("a node");
            if let Some(limit) = limit {
                node = node.with_options(CallOptions::inherit().with_timeout(limit));
            }
            cluster.replicas[2].set_hung(true);

            let store = || (0..BURST).for_each(|_| node.store(large()).start().detach());
            store();
            let patient = node.store(large()).with_timeout(Duration::MAX).start();
            sleep(STUCK_AFTER + 2 * SECOND).await;
            let mut failures = reported(&mut errors);
            assert!(!failures.is_empty());

            // Further calls fail too, apart from those that fit into the queue.
            store();
            sleep(later_wait).await;
            let later = reported(&mut errors);
            assert!(
                later.len() >= BURST - QUEUE_BYTES / PARCEL_BYTES,
                "{}",
                later.len()
            );

            failures.extend(later);
            for error in &failures {
                assert!(error.to_string().contains("stuck"), "{error}");
            }

            cluster.replicas[2].set_hung(false);
            patient.await.expect("its caller has waited");
            sleep(SECOND).await;
            assert_eq!(cluster.stored()[2] + failures.len(), 2 * BURST + 1);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn detached_calls_wait_for_a_slow_node_or_link() {
    for configure in [NODE_STREAMS, GRPC, GRPC_THROUGH_TONIC] {
        for has_slow_link in [false, true] {
            let link = |_| match has_slow_link {
                true => Link::new().with_rate(1_000_000),
                false => Link::new(),
            };
            let cluster = Depots::behind(from_fn(link));
            if !has_slow_link {
                cluster.replicas[2].set_pace(20 * SECOND).await;
            }

            let (manager, depots) = cluster.connect_with(configure).await;
            let node = depots.node(IDS[2]).expect("a node");
            for _ in 0..BURST {
                node.store(large()).start().detach();
            }

            manager.shutdown(2 * HOUR).await.expect("no loss");
            assert_eq!(cluster.stored(), [0, 0, BURST], "{has_slow_link}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn requests_of_hung_handlers_do_not_lock_out_a_plain_grpc_node() {
    for configure in [GRPC, GRPC_THROUGH_TONIC] {
        let cluster = Depots::start();
        let (_manager, depots) = cluster.connect_with(configure).await;
        cluster.replicas[2].set_hung(true);

        for _ in 0..QUEUE_BYTES / PARCEL_BYTES {
            let store = depots.store(large()).majority();
            store.await.expect("two are healthy");
        }
        let read = || depots.store(parcel(Task::Answer, 0)).all();
        let error = read().await.expect_err("the queue is full");
        assert_eq!(error.errors()[0].code(), Code::ResourceExhausted);

        sleep(6 * SECOND).await;
        read().await.expect("the copies are freed");
    }
}
