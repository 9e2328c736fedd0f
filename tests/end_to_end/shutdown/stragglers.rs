//! A graceful shutdown delivers stragglers and one-way messages, or reports them.

use std::time::Duration;

use gorums_runtime::{Manager, NodeId, SystemBuilder, Transport, testing};
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request, wish};
use tests::{on_both, reported, sample, settle};
use tokio::time::Instant;

const TIMEOUT: Duration = Duration::from_secs(3);
const FAR: NodeId = NodeId::new(3);

/// Sends a majority write, a multicast or a streaming multicast, with `kind` as its number.
async fn send(service: &NumberedConfiguration, kind: u64) {
    match kind {
        0 => drop(
            service
                .aggregate(request(kind))
                .majority()
                .await
                .expect("a majority"),
        ),
        1 => service.multicast(request(kind)).detach(),
        _ => service.multicast_stream(request(kind)).detach(),
    }
}

async fn connect(cluster: &Cluster) -> (Manager, NumberedConfiguration) {
    let manager = cluster
        .network
        .manager(3)
        .connect()
        .await
        .expect("a manager");
    let service = NumberedConfiguration::new(manager.configuration());
    (manager, service)
}

#[tokio::test(start_paused = true)]
async fn stopping_a_system_delivers_to_a_far_member() {
    on_both(async |transport| {
        for kind in 0..3 {
            let mut cluster = Cluster::start_on(transport, 0);
            let routers = [1, 2, 3].map(|number| cluster.router(number));
            let systems = testing::systems_with(
                3,
                move |_, builder: SystemBuilder| builder.manager(|it| it.transport(transport)),
                move |system| routers[system.id().get() as usize - 1].clone(),
            )
            .await
            .expect("systems");
            systems.connected().await;
            let own = NodeId::new(1);
            systems.slow(own, FAR, Duration::from_millis(200));
            let service = NumberedConfiguration::new(systems.system(own).membership());
            for _ in 0..10 {
                send(&service, kind).await;
            }
            systems.stop(own).await.expect("it stops");
            assert_eq!(cluster.began_at(3), [kind; 10]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_messages_but_not_for_reply_streams() {
    on_both(async |transport| {
        let mut cluster = Cluster::start_on(transport, 3);
        let (manager, service) = connect(&cluster).await;
        let mut errors = manager.node_errors();
        send(&service, 1).await;
        let _endless = tokio::spawn(
            service
                .watch(wish(9, Wish::Release))
                .until_first_reply()
                .all()
                .into_future(),
        );
        settle().await;
        cluster.past_events();
        send(&service, 2).await;

        let start = Instant::now();
        manager.shutdown(TIMEOUT).await.expect("nothing is left");
        assert!(start.elapsed() < TIMEOUT);
        assert_eq!(cluster.began_at(3), [2]);
        settle().await;
        for error in reported(&mut errors) {
            assert_eq!(error.status().message(), "the manager is closed");
        }
        service.multicast(request(1)).await.expect_err("closed");
        manager.shutdown(Duration::MAX).await.expect("closed");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_reports_requests_left_at_the_timeout() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 3);
        let (manager, service) = connect(&cluster).await;
        cluster.network.hang(3);
        settle().await;
        for kind in 0..3 {
            send(&service, kind).await;
        }
        let error = manager.shutdown(TIMEOUT).await.expect_err("a node hangs");
        assert_eq!((error.calls(), error.one_way()), (1, 2), "{error}");
        assert!(error.node_ids().eq([FAR]));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_reports_messages_lost_while_it_waits() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 3);
        let (manager, service) = connect(&cluster).await;
        cluster.network.hang(3);
        settle().await;
        send(&service, 1).await;
        let (outcome, ()) = tokio::join!(manager.shutdown(Duration::MAX), async {
            settle().await;
            cluster.network.kill(3);
        });
        assert_eq!(outcome.expect_err("a node died").one_way(), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_reports_earlier_losses_although_node_errors_overflowed() {
    let cases = [
        (Transport::NodeStream, 1),
        (Transport::NodeStream, 2),
        (Transport::Grpc, 1),
        (Transport::Grpc, 2),
    ];
    for (transport, kind) in sample(cases, 3) {
        println!("{transport:?}, kind {kind}");
        let cluster = Cluster::start_on(transport, 3);
        let (manager, service) = connect(&cluster).await;
        let _unread = manager.node_errors();
        send(&service, kind).await;
        send(&service, 0).await;
        settle().await;
        cluster.network.hang(3);
        settle().await;
        for number in 0..2600 {
            send(&service, if number < 1500 { kind } else { 0 }).await;
            tokio::task::yield_now().await;
        }
        cluster.network.kill(3);
        settle().await;
        // A detached message to a node that is known to be down is lost too.
        send(&service, kind).await;
        settle().await;
        let error = manager.shutdown(TIMEOUT).await.expect_err("a loss");
        assert!(
            error.one_way() > 1500 && error.node_ids().eq([FAR]),
            "{error}"
        );
        let node = service.configuration().node(FAR).expect("a node");
        assert_eq!(node.lost_messages(), error.one_way() as u64);
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_reports_the_losses_of_a_removed_node() {
    on_both(async |transport| {
        for pause in [Duration::ZERO, TIMEOUT] {
            let cluster = Cluster::start_on(transport, 3);
            let (manager, service) = connect(&cluster).await;
            cluster.network.hang(3);
            settle().await;
            send(&service, 1).await;
            settle().await;
            manager.remove_node(FAR).expect("a node");
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            let error = manager.shutdown(TIMEOUT).await.expect_err("a loss");
            assert_eq!(error.one_way(), 1, "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn message_after_a_removal_is_lost_without_failing_the_shutdown() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 3);
        let (manager, service) = connect(&cluster).await;
        let removed = manager.node(FAR).expect("a node");
        manager.remove_node(FAR).expect("a node");
        send(&service, 1).await;
        manager.shutdown(TIMEOUT).await.expect("the others got it");
        assert_eq!(removed.lost_messages(), 1);
    })
    .await;
}
