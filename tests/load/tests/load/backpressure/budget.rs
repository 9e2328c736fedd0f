//! At the memory budget, senders wait and nothing fails.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::try_join_all;
use futures::{StreamExt, stream};
use gorums_runtime::testing::Link;
use gorums_runtime::{Context, ManagerBuilder, Server, Transport};
use tests::courier::{Courier, Host, MIB, parcel};
use tests::generated::courier::courier_client::CourierClient;
use tests::generated::courier::courier_gorums::{CourierReplica, CourierReplicaServer};
use tests::generated::courier::{Parcel, Task};
use tests::streaming::transfer_client::TransferClient;
use tests::streaming::transfer_gorums::TransferReplicaServer;
use tests::transfer::{Replica, chunk};
use tests::{SECOND, on_both, soon};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::codec::CompressionEncoding::Gzip;
use tonic::{Status, Streaming};

const BUDGET: usize = 16 * MIB;

/// Clients with credit, without credit, and over plain gRPC.
const CLIENTS: [fn(ManagerBuilder) -> ManagerBuilder; 3] = [
    |it| it,
    ManagerBuilder::legacy_protocol,
    |it| it.transport(Transport::Grpc),
];

#[tokio::test(start_paused = true)]
async fn bursts_far_beyond_the_budget_succeed() {
    for seed in 0..24 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let courier = Courier::default();
        let mut server = Server::new(courier.router()).memory_budget(BUDGET);
        match rng.u8(..4) {
            0 => server = server.window_size(64 << rng.u8(10..16)),
            1 => server = server.configure(|it| it.http2_adaptive_window(Some(true))),
            _ => {}
        }
        let link = Link::new().with_delay(SECOND / 1000 * rng.u32(..20));
        let host = Host::behind(link.with_random_splits(seed), server);
        let mut clients = Vec::new();
        for _ in 0..rng.u8(1..4) {
            clients.push(host.client(CLIENTS[rng.usize(..3)]).await);
        }
        // The later bursts start while the connections are throttled, and after that has ended.
        for pause in [0, 5, 0] {
            let tasks = [Task::Answer, Task::Wait, Task::Release, Task::Work];
            let calls = (0..60).map(|_| {
                let (_, node) = &clients[rng.usize(..clients.len())];
                let max_bytes = (2 * MIB) >> rng.choice([0, 0, 4, 12]).unwrap_or(0);
                node.call(parcel(tasks[rng.usize(..4)], rng.usize(..max_bytes)))
                    .start()
            });
            let calls = Vec::from_iter(calls);
            sleep(SECOND).await;
            courier.gate.open();
            let replies = soon(format!("seed {seed}"), try_join_all(calls)).await;
            replies.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            sleep(pause * SECOND).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn handlers_that_block_hold_only_a_share_of_the_budget() {
    for client in CLIENTS {
        let courier = Courier::default();
        let host = Host::start(Server::new(courier.router()).memory_budget(BUDGET));
        let (_manager, node) = host.client(client).await;
        let calls = (0..100).map(|_| node.call(parcel(Task::Release, MIB / 2)).start());
        let calls = Vec::from_iter(calls);
        sleep(20 * SECOND).await;
        assert!(
            (2..24).contains(&courier.started()),
            "{}",
            courier.started()
        );
        courier.gate.open();
        soon("the calls", try_join_all(calls))
            .await
            .expect("none fails");
    }
}

#[tokio::test(start_paused = true)]
async fn upload_that_is_read_passes_those_that_fill_its_connection() {
    const PARCELS: u32 = 16;
    let courier = Courier::default();
    let host = Host::start(Server::new(courier.router()).memory_budget(BUDGET));
    let (_manager, channel) = host.channel().await;
    let uploads = (0..30).map(|_| {
        let mut client = CourierClient::new(channel.clone());
        let parcels = (0..PARCELS).map(|_| parcel(Task::Answer, MIB / 4));
        tokio::spawn(async move { client.upload(stream::iter(parcels)).await })
    });
    let uploads = Vec::from_iter(uploads);
    sleep(5 * SECOND).await;
    courier.gate.open();
    for upload in uploads {
        let reply = soon("an upload", upload).await.expect("no panic");
        assert_eq!(reply.expect("it succeeds").get_ref().reply_bytes, PARCELS);
    }
}

#[tokio::test(start_paused = true)]
async fn cancelled_calls_return_their_memory() {
    on_both(async |transport| {
        let courier = Courier::default();
        let host = Host::start(Server::new(courier.router()).memory_budget(BUDGET));
        let (_manager, node) = host.client(|it| it.transport(transport)).await;
        for _ in 0..3 {
            let calls = (0..50).map(|_| node.call(parcel(Task::Poll, MIB / 2)).start());
            let calls = Vec::from_iter(calls);
            sleep(SECOND).await;
            drop(calls);
        }
        sleep(20 * SECOND).await;
        let before = courier.started();
        let calls = (0..6).map(|_| node.call(parcel(Task::Release, MIB / 2)).start());
        let _calls = Vec::from_iter(calls);
        sleep(SECOND).await;
        assert_eq!(courier.started() - before, 6);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn ordered_handlers_wait_for_room_for_their_replies() {
    let link = Link::new().with_rate(100_000_000);
    let host = Host::behind(
        link,
        Server::new(Courier::default().router()).memory_budget(BUDGET),
    );
    let mut calls = Vec::new();
    let mut managers = Vec::new();
    for _ in 0..8 {
        let (manager, node) = host.client(|it| it).await;
        let request = Parcel {
            reply_bytes: 2 * MIB as u32,
            ..Parcel::default()
        };
        calls.extend((0..8).map(|_| node.call(request.clone()).start()));
        managers.push(manager);
    }
    soon("the replies", try_join_all(calls))
        .await
        .expect("none fails");
}

#[tokio::test(start_paused = true)]
async fn idle_uploads_hold_no_memory() {
    let host = Host::start(
        Server::new(TransferReplicaServer::new(Replica::new().0)).memory_budget(BUDGET),
    );
    let (_manager, channel) = host.channel().await;
    let mut client = TransferClient::new(channel);
    let mut open = Vec::new();
    for _ in 0..40 {
        let chunks = stream::iter([chunk(&"x".repeat(MIB))]).chain(stream::pending());
        let mut replies = client
            .exchange(chunks)
            .await
            .expect("it starts")
            .into_inner();
        soon("a reply", replies.message())
            .await
            .expect("it answers");
        open.push(replies);
    }
}

#[tokio::test(start_paused = true)]
async fn compressed_requests_count_with_their_decompressed_size() {
    let courier = Courier::default();
    let service = CourierReplicaServer::new(courier.clone()).accept_compressed(Gzip);
    let server = Server::new(service).max_message_size(usize::MAX);
    let host = Host::start(server.memory_budget(BUDGET));
    let client = host.client(|it| it.transport(Transport::Grpc).send_compressed(Gzip));
    let (_manager, node) = client.await;
    let calls = Vec::from_iter((0..30).map(|_| node.call(parcel(Task::Wait, MIB)).start()));
    sleep(SECOND).await;
    assert!(
        (5..15).contains(&courier.started()),
        "{}",
        courier.started()
    );
    courier.gate.open();
    soon("the calls", try_join_all(calls))
        .await
        .expect("none fails");
}

#[tokio::test(start_paused = true)]
async fn unread_uploads_leave_room_for_the_requests_of_running_handlers() {
    let host = Host::start(Server::new(Courier::default().router()).memory_budget(4 * BUDGET));
    let (_manager, channel) = host.channel().await;
    let client = CourierClient::new(channel);
    let mut uploads = JoinSet::new();
    for mut client in vec![client.clone(); 16] {
        let parcels = stream::repeat(parcel(Task::Answer, MIB / 4));
        uploads.spawn(async move { client.upload(parcels).await });
    }
    sleep(10 * SECOND).await;
    let start = Instant::now();
    let call = async |mut client: CourierClient<_>| client.call(parcel(Task::Work, MIB / 4)).await;
    try_join_all(vec![client; 20].into_iter().map(call))
        .await
        .expect("they succeed");
    assert!(start.elapsed() < SECOND / 10, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn repeated_throttles_let_no_more_unread_data_in() {
    const UPLOADS: usize = 60;
    const PARCELS: usize = 64;
    let courier = Courier::default();
    courier.gate.open();
    let link = Link::new().with_rate(400_000_000).with_delay(SECOND / 40);
    let host = Host::behind(
        link,
        Server::new(courier.router()).memory_budget(4 * BUDGET),
    );
    let (_manager, channel) = host.channel().await;
    let client = CourierClient::new(channel);
    let (unread, mut uploads) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
    for mut client in vec![client; UPLOADS] {
        let (unread, added) = (Arc::clone(&unread), Arc::clone(&unread));
        let parcels = stream::repeat(parcel(Task::Answer, MIB / 4)).take(PARCELS);
        let parcels = parcels.inspect(move |_| _ = added.fetch_add(MIB / 4, Ordering::Relaxed));
        uploads.spawn(async move {
            client.upload(parcels).await.expect("it succeeds");
            unread.fetch_sub(PARCELS * MIB / 4, Ordering::Relaxed) - PARCELS * MIB / 4
        });
        sleep(SECOND / 10).await;
    }
    let most = soon("the uploads", uploads.join_all())
        .await
        .into_iter()
        .max()
        .unwrap_or(0);
    // The client itself holds two parcels of each upload.
    assert!(most < 4 * BUDGET + UPLOADS * MIB / 2, "{} MiB", most / MIB);
}

/// A replica that gives up waiting for an upload's first parcel, and then keeps the stream without
/// reading it.
struct Impatient(Courier);

impl CourierReplica for Impatient {
    async fn call(&self, ctx: &Context, request: Parcel) -> Result<Parcel, Status> {
        self.0.call(ctx, request).await
    }

    async fn post(&self, _: &Context, _: Parcel) {}

    async fn upload(&self, _: &Context, mut requests: Streaming<Parcel>) -> Result<Parcel, Status> {
        assert!(timeout(SECOND, requests.message()).await.is_err());
        pending().await
    }
}

#[tokio::test(start_paused = true)]
async fn upload_that_is_no_longer_polled_does_not_hold_up_the_queue_for_memory() {
    let courier = Courier::default();
    let service = CourierReplicaServer::new(Impatient(courier.clone()));
    let host = Host::start(Server::new(service).memory_budget(BUDGET));
    let (_manager, channel) = host.channel().await;
    let client = CourierClient::new(channel);
    let start_calls = || {
        let calls = vec![client.clone(); 12].into_iter();
        JoinSet::from_iter(calls.map(async |mut it| it.call(parcel(Task::Wait, MIB)).await))
    };
    let first = start_calls();
    sleep(SECOND).await;
    let mut uploader = client.clone();
    let parcels = stream::iter([parcel(Task::Answer, MIB)]).chain(stream::pending());
    let upload = tokio::spawn(async move { uploader.upload(parcels).await });
    sleep(2 * SECOND).await;
    courier.gate.open();
    soon("the first calls", first.join_all()).await;
    let replies = soon("the later calls", start_calls().join_all()).await;
    assert!(replies.iter().all(Result::is_ok) && !upload.is_finished());
}

#[tokio::test(start_paused = true)]
async fn compressed_upload_far_beyond_the_budget_arrives_whole() {
    const PARCELS: u32 = 40;
    let courier = Courier::default();
    courier.gate.open();
    let service = CourierReplicaServer::new(courier).accept_compressed(Gzip);
    let host = Host::start(Server::new(service).memory_budget(MIB));
    let (_manager, channel) = host.channel().await;
    let client = CourierClient::new(channel).send_compressed(Gzip);
    let uploads = vec![client; 3].into_iter().map(async |mut client| {
        let parcels = (0..PARCELS).map(|index| parcel(Task::Answer, MIB >> (index % 20)));
        client.upload(stream::iter(parcels)).await
    });
    for reply in soon("the uploads", try_join_all(uploads))
        .await
        .expect("they succeed")
    {
        assert_eq!(reply.get_ref().reply_bytes, PARCELS);
    }
}
