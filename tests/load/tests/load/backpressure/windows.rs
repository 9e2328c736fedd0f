//! Windows start small, and grow only as far as the link needs.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use futures::StreamExt;
use futures::future::{join_all, try_join_all};
use gorums_runtime::Server;
use gorums_runtime::testing::Link;
use tests::courier::{Courier, Host, MIB, parcel};
use tests::generated::courier::courier_client::CourierClient;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::generated::courier::{Parcel, Task};
use tests::streaming::transfer_client::TransferClient;
use tests::streaming::transfer_gorums::TransferReplicaServer;
use tests::{MS, SECOND, on_both, transfer};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep};

use crate::backpressure::tonic_channel;

/// Returns a link of 620 kB/s, with a buffer that takes all that a window allows.
fn slow_link() -> Link {
    Link::new().with_rate(620_000 * 8).with_buffer(64 * MIB)
}

fn download(bytes: usize) -> Parcel {
    Parcel {
        reply_bytes: bytes as u32,
        ..Parcel::default()
    }
}

#[tokio::test(start_paused = true)]
async fn slow_download_keeps_a_server_with_a_fixed_ping_timeout() {
    on_both(async |transport| {
        let host = Host::with(slow_link(), |incoming| async {
            let mut server = tonic::transport::Server::builder()
                .http2_keepalive_interval(Some(10 * SECOND))
                .http2_keepalive_timeout(Some(5 * SECOND));
            let server = server.add_routes(Courier::default().router().into_routes());
            let serving = server.serve_with_incoming(incoming.map(io::Result::Ok));
            serving.await.expect("it serves");
        });
        let (_manager, node) = host.client(|it| it.transport(transport)).await;
        let calls = (0..16).map(|_| node.call(download(1_000_000)).into_future());
        try_join_all(calls).await.expect("the connection lasts");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_upload_keeps_a_client_with_a_fixed_ping_timeout() {
    let courier = Courier::default();
    courier.gate.open();
    let host = Host::behind(slow_link(), Server::new(courier.router()));
    let channel = tonic_channel(&host, |it| {
        it.http2_keep_alive_interval(4 * SECOND)
            .keep_alive_timeout(4 * SECOND)
    })
    .await;
    let parcels = futures::stream::iter((0..250).map(|_| parcel(Task::Answer, 32_000)));
    let mut client = CourierClient::new(channel);
    client.upload(parcels).await.expect("the connection lasts");
}

#[tokio::test(start_paused = true)]
async fn long_link_is_filled_in_both_directions() {
    const BYTES_PER_SECOND: usize = 125_000_000;
    const CALLS: usize = 200;
    on_both(async |transport| {
        for request in [parcel(Task::Answer, MIB), download(MIB)] {
            let link = Link::new().with_rate(8 * BYTES_PER_SECOND as u64);
            let link = link.with_delay(Duration::from_millis(50));
            let host = Host::behind(link, Server::new(Courier::default().router()));
            let (_manager, node) = host.client(|it| it.transport(transport)).await;
            let burst =
                |calls| try_join_all((0..calls).map(|_| node.call(request.clone()).into_future()));
            burst(CALLS / 4).await.expect("the windows grow");
            let start = Instant::now();
            burst(CALLS).await.expect("they succeed");
            let rate = (CALLS * MIB) as f64 / start.elapsed().as_secs_f64();
            assert!(rate >= 0.9 * BYTES_PER_SECOND as f64, "{rate} bytes/s");
        }
    })
    .await;
}

/// Returns the time that `node` takes for `megabytes` calls of 1 MiB.
async fn time_burst(node: &CourierNode, megabytes: usize) -> Duration {
    let start = Instant::now();
    let calls = (0..megabytes).map(|_| node.call(parcel(Task::Answer, MIB)).into_future());
    try_join_all(calls).await.expect("they succeed");
    start.elapsed()
}

#[tokio::test(start_paused = true)]
async fn window_outlasts_a_pause_but_idle_clients_do_not_keep_it_from_others() {
    on_both(async |transport| {
        let link = Link::new().with_rate(1_000_000_000).with_delay(SECOND / 20);
        let host = Host::behind(link, Server::new(Courier::default().router()));
        let (mut idle, mut times) = (Vec::new(), Vec::new());
        for _ in 0..16 {
            let (manager, node) = host.client(|it| it.transport(transport)).await;
            times.push(time_burst(&node, 40).await);
            sleep(30 * SECOND).await;
            if idle.is_empty() {
                assert!(time_burst(&node, 8).await < SECOND / 5, "one round trip");
            }
            idle.push(manager);
        }
        assert!(
            times.iter().all(|it| *it < times[0].mul_f64(1.1)),
            "{times:?}"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn round_trip_of_a_second_is_filled() {
    let link = Link::new()
        .with_rate(8 * 10 * MIB as u64)
        .with_delay(SECOND / 2);
    let host = Host::behind(link, Server::new(Courier::default().router()));
    let (_manager, node) = host.client(|it| it).await;
    time_burst(&node, 50).await;
    let time = time_burst(&node, 200).await;
    assert!(time < 22 * SECOND, "{time:?}");
}

#[tokio::test(start_paused = true)]
async fn uploads_that_wait_their_turn_do_not_slow_the_one_that_is_read() {
    const UPLOADS: usize = 20;
    const MEGABYTES: usize = 20;
    let courier = Courier::default();
    courier.gate.open();
    let link = Link::new()
        .with_rate(8 * 100 * MIB as u64)
        .with_delay(SECOND / 40);
    let host = Host::behind(link, Server::new(courier.router()).memory_budget(256 * MIB));
    let (_manager, channel) = host.channel().await;
    let client = CourierClient::new(channel);
    let start = Instant::now();
    let uploads = vec![client; UPLOADS].into_iter().map(async |mut client| {
        let parcels = futures::stream::repeat(parcel(Task::Answer, MIB / 16));
        client.upload(parcels.take(16 * MEGABYTES)).await
    });
    try_join_all(uploads).await.expect("they succeed");
    assert!(start.elapsed() < 10 * SECOND, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn idle_upload_does_not_prolong_a_throttle() {
    let (courier, (replica, _events)) = (Courier::default(), transfer::Replica::new());
    let router = courier
        .router()
        .add_replica(TransferReplicaServer::new(replica));
    let server = Server::new(router).memory_budget(64 * MIB).window_size(MIB);
    let host = Host::behind(Link::new().with_delay(SECOND / 40), server);
    let (_manager, channel) = host.channel().await;
    let chunks = futures::stream::repeat(transfer::chunk(&"x".repeat(MIB / 16))).take(64);
    let mut idle = TransferClient::new(channel.clone());
    let _idle =
        tokio::spawn(async move { idle.upload(chunks.chain(futures::stream::pending())).await });
    sleep(2 * SECOND).await;
    let mut client = CourierClient::new(channel);
    let burst = vec![client.clone(); 60].into_iter();
    let burst = burst.map(async |mut client| client.call(parcel(Task::Wait, MIB)).await);
    let (replies, ()) = tokio::join!(try_join_all(burst), async {
        sleep(10 * SECOND).await;
        courier.gate.open();
    });
    replies.expect("they succeed");
    sleep(30 * SECOND).await;
    let start = Instant::now();
    client
        .call(parcel(Task::Answer, 100_000))
        .await
        .expect("it succeeds");
    assert!(start.elapsed() < SECOND / 15, "one round trip");
}

/// Returns the share of a link of `bytes_per_second` that calls with `request` use, once the
/// windows have had time to grow.
async fn share(node: &CourierNode, request: Parcel, bytes_per_second: usize) -> f64 {
    let ended = &Cell::new(0);
    // Calls of equal size would end together, and leave the link idle.
    let callers = join_all((64..192).map(async |size| {
        let mut request = request.clone();
        request.data.truncate(request.data.len() * size / 192);
        request.reply_bytes = request.reply_bytes * size as u32 / 192;
        loop {
            node.call(request.clone()).await.expect("it succeeds");
            ended.set(ended.get() + request.data.len() + request.reply_bytes as usize);
        }
    }));
    let measure = async {
        sleep(4 * SECOND).await;
        ended.set(0);
        sleep(4 * SECOND).await;
        ended.get() as f64 / 4.0 / bytes_per_second as f64
    };
    tokio::select! {
        _ = callers => unreachable!("the callers never end"),
        share = measure => share,
    }
}

#[tokio::test(start_paused = true)]
async fn link_stays_full_when_its_round_trip_grows() {
    const BYTES_PER_SECOND: usize = 25_000_000;
    on_both(async |transport| {
        for round_trip_ms in [100, 200] {
            for request in [parcel(Task::Answer, MIB / 4), download(MIB / 4)] {
                let link = Link::new().with_rate(8 * BYTES_PER_SECOND as u64);
                let link = link.with_delay(10 * MS);
                let host = Host::behind(link.clone(), Server::new(Courier::default().router()));
                let (_manager, node) = host.client(|it| it.transport(transport)).await;
                time_burst(&node, 10).await;
                let _link = link.with_delay(round_trip_ms / 2 * MS);
                let share = share(&node, request, BYTES_PER_SECOND).await;
                assert!(share >= 0.9, "{round_trip_ms} ms: {share}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nearby_writers_leave_a_long_link_its_window() {
    const BYTES_PER_SECOND: usize = 125_000_000;
    let link = Link::new().with_rate(8 * BYTES_PER_SECOND as u64);
    let server = Server::new(Courier::default().router());
    let host = Host::behind(link.with_delay(50 * MS), server);
    let mut writers = JoinSet::new();
    for number in 0..50 {
        let nearby = host.seen_from(number, Link::new().with_delay(5 * MS));
        writers.spawn(async move {
            let (_manager, node) = nearby.client(|it| it).await;
            let mut ticks = interval(SECOND / 10);
            loop {
                ticks.tick().await;
                let write = node.call(parcel(Task::Answer, MIB / 4));
                write.await.expect("it succeeds");
            }
        });
    }
    sleep(2 * SECOND).await;
    let (_manager, node) = host.client(|it| it).await;
    let share = share(&node, parcel(Task::Answer, MIB / 4), BYTES_PER_SECOND).await;
    assert!(share >= 0.9, "{share}");
}

#[tokio::test(start_paused = true)]
async fn link_that_is_full_in_both_directions_keeps_moving() {
    on_both(async |transport| {
        let link = Link::new().with_rate(100_000_000).with_buffer(4096);
        let host = Host::behind(
            link.with_delay(MS),
            Server::new(Courier::default().router()),
        );
        let (_manager, node) = host.client(|it| it.transport(transport)).await;
        let echo = Parcel {
            reply_bytes: MIB as u32 / 4,
            ..parcel(Task::Answer, MIB / 4)
        };
        let share = share(&node, echo, 2 * 12_500_000).await;
        assert!(share >= 0.5, "{share}");
    })
    .await;
}
