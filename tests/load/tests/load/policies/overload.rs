//! The replica's overload rule, in the stream backlog and in a semaphore. The clients have no
//! options.

use futures::{FutureExt, StreamExt};
use gorums_runtime::{CallOptions, Server, Transport};
use tests::authority::Authority;
use tests::disk_replica::{Cluster, EMPTY, IDS, TIMEOUT};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND};
use tokio::time::sleep;
use tonic::{Code, Status};

use crate::policies::load::{
    CAPACITY, JOB, PEAKS, assert_peak_goodput, assert_survives_peak, concurrent, offer, ordered,
    results, single_node, spawn,
};

#[tokio::test(start_paused = true)]
async fn backlog_keeps_the_goodput_of_ordered_calls() {
    for load in [1.2, 2.0] {
        let cluster = Cluster::start(Transport::NodeStream, [10; 3]);
        assert_survives_peak(cluster, 1, load, ordered).await;
    }
}

#[tokio::test(start_paused = true)]
async fn short_backlogs_of_many_clients_keep_some_goodput() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]);
    assert_peak_goodput(cluster, 20, 2.0, ordered, [0.6, 0.6]).await;
}

#[tokio::test(start_paused = true)]
async fn backlog_keeps_most_goodput_on_a_long_round_trip() {
    let cluster = Cluster::start(Transport::NodeStream, [150; 3]);
    assert_peak_goodput(cluster, 1, 2.0, ordered, [0.7, 0.65]).await;
}

#[tokio::test(start_paused = true)]
async fn skipped_request_fails_before_its_deadline_and_is_not_handled() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]);
    let calls = offer(&[cluster.client().await], 2.0, 10, single_node).await;
    let offered = calls.len();
    let (_, errors) = results(calls).await;
    let skipped = errors
        .iter()
        .filter(|it| **it == Code::ResourceExhausted)
        .count();
    assert!(
        skipped > errors.len() * 2 / 3,
        "{skipped} of {}",
        errors.len()
    );
    assert!(cluster.take_request_counts()[0] <= offered - skipped);
}

#[tokio::test(start_paused = true)]
async fn each_skipped_straggler_is_reported() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]);
    let (manager, disk) = cluster.connect().await;
    let clients = [disk.with_options(CallOptions::replace().with_timeout(500 * MS))];
    let mut errors = manager.node_errors();
    cluster.replica(2).delay = 15 * MS;
    let calls = offer(&clients, 0.5, 15, ordered).await;
    let offered = calls.len();
    assert_eq!(results(calls).await.1, []);
    sleep(SECOND).await;

    let mut codes = Vec::new();
    while let Some(Some(error)) = tokio::task::unconstrained(errors.next()).now_or_never() {
        assert_eq!(error.node_id(), IDS[2]);
        codes.push(error.code());
    }
    let missed = offered - cluster.take_request_counts()[2];
    let skipped = codes
        .iter()
        .filter(|it| **it == Code::ResourceExhausted)
        .count();
    assert!(
        missed * 2 / 3 < skipped && skipped <= missed,
        "{skipped} of {missed}"
    );
    assert!(missed <= codes.len());
}

#[tokio::test(start_paused = true)]
async fn request_without_a_deadline_is_never_skipped() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_semaphores();
    let (_, disk) = cluster.connect().await;
    let hasty = [disk.with_options(CallOptions::replace().with_timeout(500 * MS))];
    let patient = [disk];
    for call in [ordered, concurrent] {
        let (hasty, patient) =
            tokio::join!(offer(&hasty, 1.5, 3, call), offer(&patient, 0.5, 3, call));
        assert_eq!(results(patient).await.1, []);
        assert!(results(hasty).await.1.contains(&Code::Unavailable));
    }
}

#[tokio::test(start_paused = true)]
async fn one_way_message_is_never_skipped() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let cluster = Cluster::start(transport, [10; 3]).with_semaphores();
        let clients = [cluster.client().await];
        // The queue soon outlasts the messages' timeout.
        let note =
            |disk: &DiskConfiguration| spawn(disk.note(JOB).into_future().map(Ok::<_, Status>));
        let (calls, notes) = tokio::join!(
            offer(&clients, 0.5, 2, concurrent),
            offer(&clients, 1.5, 2, note)
        );
        sleep(5 * SECOND).await;
        assert_eq!(cluster.replica(0).notes, notes.len(), "{transport:?}");
        assert_ne!(results(calls).await.1, []);
    }
}

#[tokio::test(start_paused = true)]
async fn semaphore_keeps_the_goodput_of_concurrent_calls() {
    for (clients, load) in PEAKS {
        let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_semaphores();
        assert_survives_peak(cluster, clients, load, concurrent).await;
    }
}

#[tokio::test(start_paused = true)]
async fn semaphore_keeps_the_goodput_of_many_clients_with_ordered_calls() {
    for (clients, load) in [(20, 2.0), (200, 1.2), (200, 2.0)] {
        let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_semaphores();
        assert_survives_peak(cluster, clients, load, ordered).await;
    }
}

#[tokio::test(start_paused = true)]
async fn semaphore_keeps_most_goodput_over_grpc_on_a_long_round_trip() {
    let cluster = Cluster::start(Transport::Grpc, [150; 3]).with_semaphores();
    assert_peak_goodput(cluster, 1, 2.0, single_node, [0.7, 0.65]).await;
}

#[tokio::test(start_paused = true)]
async fn cache_hits_succeed_while_misses_overload_the_semaphore() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_semaphores();
    let clients = [cluster.client().await];
    let hit = |disk: &DiskConfiguration| spawn(disk.read(EMPTY).majority().start());
    offer(&clients, 2.0, 3, concurrent).await;
    let (misses, hits) = tokio::join!(
        offer(&clients, 2.0, 5, concurrent),
        offer(&clients, 2.0, 5, hit)
    );
    assert_eq!(results(hits).await.1, []);
    let goodput = results(misses).await.0 / 5.0 / CAPACITY;
    assert!(goodput >= 0.9, "{goodput}");
}

#[tokio::test(start_paused = true)]
async fn cancelled_call_leaves_the_queue_of_the_semaphore() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_semaphores();
    let (_, disk) = cluster.connect().await;
    let slow = Job {
        disk_ms: 100,
        ..EMPTY
    };
    let calls: Vec<_> = (0..100).map(|_| disk.read(slow).all().start()).collect();
    sleep(20 * MS).await;
    drop(calls);
    let next = disk.read(JOB).with_timeout(200 * MS).all();
    next.await.expect("only the first call has used the disk");
}

#[tokio::test(start_paused = true)]
async fn semaphore_keeps_the_goodput_within_a_short_handler_timeout() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let cluster =
            Cluster::start_with(transport, [10; 3], |it| Server::new(it.timeout(TIMEOUT)))
                .with_semaphores();
        let call = |disk: &DiskConfiguration| {
            spawn(disk.read(JOB).with_timeout(60 * SECOND).majority().start())
        };
        assert_survives_peak(cluster, 1, 2.0, call).await;
    }
}

#[tokio::test(start_paused = true)]
async fn slight_overload_costs_goodput_only_until_it_is_detected() {
    let cluster = Cluster::start(Transport::NodeStream, [10; 3]).with_semaphores();
    let clients = [cluster.client().await];
    let calls = offer(&clients, 1.1, 60, concurrent).await;
    let goodput = results(calls).await.0 / 60.0 / CAPACITY;
    assert!(goodput >= 0.9, "{goodput}");
}

#[tokio::test(start_paused = true)]
async fn limit_per_identity_keeps_the_goodput() {
    let authority = Authority::new();
    let serve = |service| {
        let server = Server::new(service).max_handlers_per_identity(8);
        server.tls(authority.credentials(&["127.0.0.1"])).unwrap()
    };
    // All clients share one certificate.
    let credentials = authority.credentials(&["client"]);
    for (transport, clients, has_semaphores) in [
        (Transport::NodeStream, 1, true),
        (Transport::NodeStream, 20, false),
        (Transport::Grpc, 1, true),
    ] {
        let cluster = Cluster::start_with(transport, [10; 3], serve);
        let mut cluster = cluster.configured(|it| it.tls(credentials.clone()));
        if has_semaphores {
            cluster = cluster.with_semaphores();
        }
        assert_peak_goodput(cluster, clients, 2.0, concurrent, [0.9, 0.8]).await;
    }
}
