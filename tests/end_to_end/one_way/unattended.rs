//! One-way calls that their caller drops, or that outlive their parent.

use std::array::from_fn;

use futures::FutureExt;
use futures::future::join_all;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Transport, Unicast};
use tests::closure_replica::{first_node, service};
use tests::courier::parcel;
use tests::depot::Depots;
use tests::disk_replica::{Cluster, EMPTY, TIMEOUT};
use tests::generated::courier::Task;
use tests::generated::courier::depot_gorums::DepotConfiguration;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::numbered::Request;
use tests::numbered_replica::{self, request};
use tests::waiting::Events;
use tests::{MS, on_both};
use tokio::time::{sleep, timeout};
use tonic::Status;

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

#[tokio::test(start_paused = true)]
async fn one_way_call_that_is_dropped_after_a_poll_is_delivered() {
    on_both(async |transport| {
        let mut cluster = numbered_replica::Cluster::start_on(transport, 1);
        let numbered = cluster.numbered(1).await;
        let node = numbered.nodes().next().expect("a node");

        for number in 0..100 {
            assert!(numbered.multicast(request(number)).now_or_never().is_none());
            let streamed = numbered.multicast_stream(request(number));
            assert!(streamed.now_or_never().is_none());
            assert!(node.unicast(request(number)).now_or_never().is_none());
        }

        sleep(TIMEOUT).await;
        assert_eq!(cluster.began_at(1).len(), 300);
        assert_eq!(node.as_node().lost_messages(), 0);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn failure_that_a_dropped_multicast_has_not_returned_counts_as_a_loss() {
    on_both(async |transport| {
        let mut cluster = numbered_replica::Cluster::start_on(transport, 1);
        // Node 2 refuses connections, and node 3 leaves the attempt unanswered.
        cluster.network.silence(3);
        let numbered = cluster.numbered(3).await;

        let sent = timeout(TIMEOUT, numbered.multicast(request(7))).await;
        sent.expect_err("node 3 delays it");

        sleep(20 * TIMEOUT).await;
        assert_eq!(cluster.began_at(1), [7]);
        let lost = numbered.nodes().map(|node| node.as_node().lost_messages());
        assert_eq!(Vec::from_iter(lost), [0, 1, 1]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn dropped_messages_are_kept_if_they_fit_by_then_and_counted_otherwise() {
    const MESSAGES: usize = 200;
    const MESSAGE_BYTES: usize = 128 * 1024;

    on_both(async |transport| {
        for is_streamed in [false, true] {
            let cluster = Depots::start();
            let (manager, depots) = cluster.connect(transport).await;
            cluster.replicas[2].set_hung(true);

            let broadcast = |_| match is_streamed {
                true => depots.broadcast_stream(parcel(Task::Wait, MESSAGE_BYTES)),
                false => depots.broadcast(parcel(Task::Wait, MESSAGE_BYTES)),
            };
            let all = join_all((0..MESSAGES).map(broadcast));
            timeout(TIMEOUT, all).await.expect_err("node 3 hangs");

            cluster.replicas[2].set_hung(false);
            sleep(TIMEOUT).await;
            let lost = Vec::from_iter(manager.nodes().map(|node| node.lost_messages() as usize));
            assert_eq!(lost[..2], [0, 0]);
            assert!(lost[2] > 0);
            assert_eq!(cluster.stored(), [MESSAGES, MESSAGES, MESSAGES - lost[2]]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn message_of_a_step_is_cancelled_only_with_its_each() {
    on_both(async |transport| {
        for cancels_each in [false, true] {
            // The connection takes longer than the wait.
            let cluster = Depots::behind(from_fn(|_| Link::new().with_delay(50 * MS)));
            let manager = cluster.servers.client().transport(transport);
            let manager = manager.connect_lazy().await.expect("a manager");

            let wait = if cancels_each { TIMEOUT } else { MS };
            let each = DepotConfiguration::new(manager.configuration()).each(async move |node| {
                let sent = timeout(wait, node.deliver(parcel(Task::Answer, 0))).await;
                Ok::<_, Status>(sent.is_ok())
            });
            let ended = timeout(10 * MS, each.all()).await;
            assert_eq!(ended.is_err(), cancels_each);

            sleep(TIMEOUT).await;
            assert_eq!(cluster.stored(), [usize::from(!cancels_each); 3]);
        }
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
