//! Long-lived uploads whose handlers stall again and again, so that their connections go through
//! many throttles.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::channel::mpsc::{UnboundedSender, unbounded};
use futures::future::{join_all, try_join_all};
use futures::{StreamExt, stream};
use gorums_runtime::testing::Link;
use gorums_runtime::{Context, NodeChannel, Server};
use tests::courier::{Host, MIB, parcel};
use tests::generated::courier::courier_client::CourierClient;
use tests::generated::courier::courier_gorums::{CourierReplica, CourierReplicaServer};
use tests::generated::courier::{Parcel, Task};
use tests::{SECOND, soon};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tonic::{Status, Streaming};

use crate::backpressure::tonic_channel;

const PARCEL_BYTES: usize = MIB / 16;

/// A replica whose handlers stop at a parcel with [`Task::Wait`] while it is stalled.
#[derive(Clone, Default)]
struct Replica {
    is_stalled: watch::Sender<bool>,
    /// The parcels that have left the clients, and have not reached a handler.
    unread: Arc<AtomicUsize>,
    calls: Arc<AtomicUsize>,
}

impl CourierReplica for Replica {
    async fn call(&self, _: &Context, request: Parcel) -> Result<Parcel, Status> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        self.pass(&request).await;
        Ok(Parcel::default())
    }

    async fn post(&self, _: &Context, _: Parcel) {}

    async fn upload(&self, _: &Context, mut requests: Streaming<Parcel>) -> Result<Parcel, Status> {
        while let Some(request) = requests.message().await? {
            self.unread.fetch_sub(1, Ordering::Relaxed);
            self.pass(&request).await;
        }
        Ok(Parcel::default())
    }
}

impl Replica {
    async fn pass(&self, request: &Parcel) {
        let may_pass = |is_stalled: &bool| !is_stalled || request.try_task() != Ok(Task::Wait);
        self.is_stalled
            .subscribe()
            .wait_for(may_pass)
            .await
            .expect("it is open");
    }

    fn serve(&self, link: Link, budget: usize, window: usize) -> Host {
        let server = Server::new(CourierReplicaServer::new(self.clone()));
        Host::behind(link, server.memory_budget(budget).window_size(window))
    }

    /// Checks that a new client's calls can hold 40 % of the `budget`.
    async fn assert_has_room(&self, host: &Host, budget: usize) {
        self.is_stalled.send_replace(true);
        let (_manager, channel) = host.channel().await;
        let calls = vec![CourierClient::new(channel); budget / MIB].into_iter();
        let _calls =
            JoinSet::from_iter(calls.map(async |mut it| it.call(parcel(Task::Wait, MIB)).await));
        sleep(30 * SECOND).await;
        let admitted = self.calls.load(Ordering::Relaxed);
        assert!(admitted * MIB >= budget * 2 / 5, "{admitted} calls");
    }

    /// Starts an upload in `tasks`. Each message to the returned sender makes it send a number of
    /// parcels.
    fn upload(
        &self,
        channel: &NodeChannel,
        tasks: &mut JoinSet<()>,
    ) -> UnboundedSender<(Task, usize)> {
        self.upload_of(PARCEL_BYTES, channel, tasks)
    }

    fn upload_of(
        &self,
        bytes: usize,
        channel: &NodeChannel,
        tasks: &mut JoinSet<()>,
    ) -> UnboundedSender<(Task, usize)> {
        let (sender, batches) = unbounded();
        let (mut client, unread) = (
            CourierClient::new(channel.clone()),
            Arc::clone(&self.unread),
        );
        let parcels =
            batches.flat_map(move |(task, count)| stream::repeat(parcel(task, bytes)).take(count));
        let parcels = parcels.inspect(move |_| _ = unread.fetch_add(1, Ordering::Relaxed));
        tasks.spawn(async move { drop(client.upload(parcels).await.expect("it succeeds")) });
        sender
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_stalls_keep_the_bound_and_leave_no_delay_behind() {
    const BUDGET: usize = 16 * MIB;
    const CLIENTS: usize = 10;
    for seed in 0..3 {
        let (mut rng, replica) = (fastrand::Rng::with_seed(seed), Replica::default());
        let link = Link::new().with_delay(SECOND / 20);
        let host = replica.serve(link, BUDGET, 4 * MIB);
        let (clients, mut tasks) = (
            join_all((0..CLIENTS).map(|_| host.channel())).await,
            JoinSet::new(),
        );
        let uploads = clients
            .iter()
            .map(|(_, it)| [(); 3].map(|()| replica.upload(it, &mut tasks)));
        let uploads = Vec::from_iter(uploads);
        // Each client's upload with this index sends about one window.
        let mut send = async |index: usize, task| {
            for upload in uploads.iter().map(|it| &it[index]) {
                upload
                    .unbounded_send((task, rng.usize(50..80)))
                    .expect("it is open");
                sleep(3 * SECOND).await;
            }
        };
        for stalled in [0, 2] {
            replica.is_stalled.send_replace(true);
            send(stalled, Task::Wait).await;
            // These are read during the throttle, and then stay idle with the rest of their
            // windows.
            send(1, Task::Answer).await;
            // The client itself holds up to three parcels of each upload.
            let unread = replica
                .unread
                .load(Ordering::Relaxed)
                .saturating_sub(3 * CLIENTS);
            assert!(
                unread * PARCEL_BYTES <= BUDGET,
                "seed {seed}: {unread} parcels"
            );

            replica.is_stalled.send_replace(false);
            sleep(60 * SECOND).await;
            assert_eq!(replica.unread.load(Ordering::Relaxed), 0, "seed {seed}");
            for (_, channel) in &clients {
                let (start, mut client) = (Instant::now(), CourierClient::new(channel.clone()));
                client
                    .call(parcel(Task::Answer, 30_000))
                    .await
                    .expect("it succeeds");
                assert!(start.elapsed() < SECOND / 8, "seed {seed}: one round trip");
            }
            send(2, Task::Answer).await;
        }
        drop(uploads);
        soon("the uploads", tasks.join_all()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn upload_fills_a_long_link_during_a_throttle_and_after_it() {
    // As with the default window at 1 Gbit/s, the link holds 60 % of a window.
    const BYTES_PER_SECOND: usize = 12_500_000;
    const PARCELS: usize = 3000;
    let replica = Replica::default();
    let link = Link::new().with_rate(8 * BYTES_PER_SECOND as u64);
    let host = replica.serve(link.with_delay(SECOND / 20), 64 * MIB, 2 * MIB);
    let (_manager, channel) = host.channel().await;
    let mut others = JoinSet::new();
    let uploads = [(); 40].map(|()| replica.upload(&channel, &mut others));
    replica.is_stalled.send_replace(true);
    // Half of the uploads stall. One is read during the throttle, and the rest stay idle.
    for (uploads, task) in [
        (&uploads[..20], Task::Wait),
        (&uploads[20..21], Task::Answer),
    ] {
        for upload in uploads {
            upload.unbounded_send((task, 80)).expect("it is open");
        }
        sleep(5 * SECOND).await;
    }
    for phase in ["during", "after"] {
        let (start, mut task) = (Instant::now(), JoinSet::new());
        let sent = replica
            .upload(&channel, &mut task)
            .unbounded_send((Task::Answer, PARCELS));
        sent.expect("it is open");
        task.join_all().await;
        let rate = (PARCELS * PARCEL_BYTES) as f64 / start.elapsed().as_secs_f64();
        assert!(
            rate >= 0.9 * BYTES_PER_SECOND as f64,
            "{phase}: {rate} bytes/s"
        );
        replica.is_stalled.send_replace(false);
        sleep(30 * SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn uploads_that_are_idle_after_a_throttle_leave_most_of_the_budget_to_others() {
    const BUDGET: usize = 32 * MIB;
    let replica = Replica::default();
    let host = replica.serve(Link::new().with_delay(SECOND / 20), BUDGET, 4 * MIB);
    let (mut idle, mut tasks) = (Vec::new(), JoinSet::new());
    for _ in 0..8 {
        let (manager, channel) = host.channel().await;
        replica.is_stalled.send_replace(true);
        for task in [
            Task::Wait,
            Task::Wait,
            Task::Wait,
            Task::Answer,
            Task::Answer,
        ] {
            let upload = replica.upload(&channel, &mut tasks);
            upload.unbounded_send((task, 80)).expect("it is open");
            idle.push((upload, manager.clone()));
            sleep(2 * SECOND).await;
        }
        replica.is_stalled.send_replace(false);
        sleep(30 * SECOND).await;
    }
    replica.assert_has_room(&host, BUDGET).await;
}

#[tokio::test(start_paused = true)]
async fn thousands_of_uploads_survive_stalls_and_leave_most_of_the_budget_to_others() {
    const BUDGET: usize = 32 * MIB;
    let replica = Replica::default();
    let host = replica.serve(Link::new().with_delay(SECOND / 100), BUDGET, 20 * MIB);
    let ((_manager, channel), mut tasks) = (host.channel().await, JoinSet::new());
    let uploads = Vec::from_iter((0..4000).map(|_| replica.upload_of(8000, &channel, &mut tasks)));
    for _ in 0..2 {
        sleep(20 * SECOND).await;
        replica.is_stalled.send_replace(true);
        for upload in &uploads {
            upload.unbounded_send((Task::Wait, 6)).expect("it is open");
        }
        sleep(4 * SECOND).await;
        replica.is_stalled.send_replace(false);
    }
    sleep(60 * SECOND).await;
    assert_eq!(replica.unread.load(Ordering::Relaxed), 0);
    replica.assert_has_room(&host, BUDGET).await;
}

#[tokio::test(start_paused = true)]
async fn idle_upload_that_was_read_ahead_is_no_stalled_message() {
    let replica = Replica::default();
    let host = replica.serve(Link::new().with_delay(SECOND / 100), 16 * MIB, 20 * MIB);
    let client = CourierClient::new(tonic_channel(&host, |it| it).await);
    replica.is_stalled.send_replace(true);
    let parcels = stream::iter([10, 131_000].map(|bytes| parcel(Task::Wait, bytes)));
    let mut idle = client.clone();
    let _idle = tokio::spawn(async move { idle.upload(parcels.chain(stream::pending())).await });
    for is_stalled in [false, true] {
        sleep(SECOND).await;
        replica.is_stalled.send_replace(is_stalled);
    }
    let calls = vec![client; 20].into_iter();
    let calls = calls.map(async |mut it| it.call(parcel(Task::Wait, MIB)).await);
    let (replies, ()) = tokio::join!(try_join_all(calls), async {
        sleep(20 * SECOND).await;
        replica.is_stalled.send_replace(false);
    });
    replies.expect("they wait for memory");
}
