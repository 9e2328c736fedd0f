//! One-way calls that their caller drops, or that outlive their parent.

use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Transport, Unicast};
use tests::closure_replica::{first_node, service};
use tests::disk_replica::{Cluster, EMPTY, TIMEOUT};
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::numbered::Request;
use tests::numbered_replica::{self, request};
use tests::waiting::Events;
use tests::{MS, on_both};
use tokio::time::{sleep, timeout};

#[tokio::test(start_paused = true)]
async fn multicast_that_is_dropped_unpolled_is_delivered() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        for _ in 0..100 {
            drop(disk.note(EMPTY));
        }

        manager.shutdown(TIMEOUT).await.expect("no loss");
        assert_eq!([0, 1, 2].map(|it| cluster.replica(it).notes), [100; 3]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unicast_that_is_dropped_unpolled_is_delivered_or_counted() {
    on_both(async |transport| {
        // Node 2 does not exist.
        let mut cluster = numbered_replica::Cluster::start_on(transport, 1);
        let numbered = cluster.numbered(2).await;
        let unicasts = numbered.nodes().map(|node| node.unicast(request(7)));
        drop(Vec::<Unicast>::from_iter(unicasts));

        sleep(TIMEOUT).await;
        assert_eq!(cluster.began_at(1), [7]);
        let lost = numbered.nodes().map(|node| node.as_node().lost_messages());
        assert_eq!(Vec::from_iter(lost), [0, 1]);
    })
    .await;
}

/// Returns the notes at each peer of a handler that broadcasts after its caller has left: at a
/// deadline that the handler knows, or else with only a cancellation.
async fn notes_after_parent(
    transport: Transport,
    is_awaited: bool,
    has_deadline: bool,
) -> [usize; 3] {
    let cluster = Cluster::start(transport, [2; 3]);
    let (_manager, peers) = cluster.connect().await;

    let (report, mut results) = Events::channel();
    let coordinator = service(move |_, _| {
        let report = report.clone();
        let peers: DiskConfiguration = peers.clone();
        async move {
            sleep(20 * MS).await;
            let broadcast = peers.note(EMPTY);
            if is_awaited {
                let result = broadcast.await.map_err(|error| error.to_string());
                report.send(result).expect("the test waits");
            } else {
                broadcast.detach();
            }
            Ok(())
        }
    });
    let servers = Servers::start([(coordinator, Link::new())]);
    let manager = servers.client().transport(transport).connect().await;
    let node = first_node(&manager.expect("it is up").configuration());

    let call = node.call(Request::default());
    if has_deadline {
        call.with_timeout(10 * MS).await.expect_err("it is slow");
    } else {
        timeout(10 * MS, call).await.expect_err("it is slow");
    }
    sleep(TIMEOUT).await;

    for text in results.past().into_iter().filter_map(Result::err) {
        assert!(text.contains("is still being sent"), "{text}");
    }
    [0, 1, 2].map(|index| cluster.replica(index).notes)
}

#[tokio::test(start_paused = true)]
async fn broadcast_outlives_its_parent() {
    on_both(async |transport| {
        for is_awaited in [false, true] {
            for has_deadline in [false, true] {
                let notes = notes_after_parent(transport, is_awaited, has_deadline).await;
                assert_eq!(
                    notes, [1; 3],
                    "awaited: {is_awaited}, deadline: {has_deadline}"
                );
            }
        }
    })
    .await;
}
