//! A handler can lower the buffer of its sink.

use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, Stream, StreamExt};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Context, DetachedSink, Manager, NodeId, ReplySink, Server, Transport};
use tests::courier::{Host, MIB};
use tests::feed::{Feed, query};
use tests::generated::feed::feed_gorums::{FeedConfiguration, FeedReplica, FeedReplicaServer};
use tests::generated::feed::{Item, Query};
use tests::{MS, SECOND, on_both, soon};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

use super::replies::link;

const KIB: usize = 1024;

/// A replica that hands its sinks to the test. A `Watch` with a count is an ordinary download.
#[derive(Clone)]
struct Sinks {
    sender: mpsc::UnboundedSender<DetachedSink<Item>>,
    receiver: Arc<Mutex<mpsc::UnboundedReceiver<DetachedSink<Item>>>>,
}

impl Sinks {
    fn new() -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        let receiver = Arc::new(Mutex::new(receiver));
        Self { sender, receiver }
    }

    fn server(&self) -> Server {
        Server::new(FeedReplicaServer::new(self.clone()))
    }

    /// Starts a call, and returns both of its ends.
    async fn open(
        &self,
        manager: &Manager,
    ) -> (DetachedSink<Item>, impl Stream<Item = Item> + use<>) {
        let replies = watch(manager, Query::default());
        let mut receiver = self.receiver.lock().await;
        let mut replies = Box::pin(replies);
        let sink = tokio::select! {
            sink = receiver.recv() => sink.expect("the replica runs"),
            _ = replies.next() => panic!("nothing was sent"),
        };
        (sink, replies)
    }
}

impl FeedReplica for Sinks {
    async fn read(&self, ctx: &Context, query: Query) -> Result<Item, Status> {
        Feed.read(ctx, query).await
    }

    async fn read_in_order(&self, ctx: &Context, query: Query) -> Result<Item, Status> {
        Feed.read(ctx, query).await
    }

    async fn watch(
        &self,
        ctx: &Context,
        query: Query,
        sink: &ReplySink<Item>,
    ) -> Result<(), Status> {
        if query.count > 0 {
            return Feed.watch(ctx, query, sink).await;
        }
        self.sender.send(sink.detach()).expect("the test runs");
        Ok(())
    }
}

fn watch(manager: &Manager, query: Query) -> impl Stream<Item = Item> + use<> {
    let replies = FeedConfiguration::new(manager.configuration())
        .watch(query)
        .responses();
    replies.map(|(_, reply)| reply.expect("a reply"))
}

async fn connect(host: &Host, transport: Transport) -> Manager {
    host.client(|builder| builder.transport(transport)).await.0
}

/// Returns a reply of `bytes` that starts with `number`.
fn item(number: u32, bytes: usize) -> Item {
    let mut data = vec![0; bytes];
    data[..4].copy_from_slice(&number.to_be_bytes());
    Item { data }
}

fn number(item: &Item) -> u32 {
    u32::from_be_bytes(*item.data.first_chunk().expect("a number"))
}

/// Sends the current time as fast as `sink` accepts it, and returns the age of the last reply.
async fn run_feed(
    sink: DetachedSink<Item>,
    replies: impl Stream<Item = Item>,
    bytes: usize,
    duration: Duration,
) -> Duration {
    let start = Instant::now();
    tokio::spawn(async move {
        while start.elapsed() < duration {
            let state = item(start.elapsed().as_millis() as u32, bytes);
            sink.send(state).await.expect("the call is open");
        }
        sink.finish();
    });

    let ages = replies.map(|reply| start.elapsed() - number(&reply) * MS);
    let ages: Vec<Duration> = ages.collect().await;
    *ages.last().expect("a reply")
}

/// Sends replies of `bytes` until `sink` waits, and returns their total size.
async fn fill(sink: &ReplySink<Item>, bytes: usize) -> usize {
    let mut total = 0;
    while let Ok(sent) = timeout(10 * MS, sink.send(item(0, bytes))).await {
        sent.expect("the call is open");
        total += bytes;
    }
    total
}

#[tokio::test(start_paused = true)]
async fn feed_stays_fresh_and_ends_within_the_grace_period() {
    on_both(async |transport| {
        for (bytes, megabits, limit, max_age) in [
            (64 * KIB, 10, 4 * KIB, 400 * MS),
            (KIB, 2, 4 * KIB, 730 * MS),
            (100, 2, 0, SECOND),
            (3 * MIB, 100, 4 * KIB, SECOND),
        ] {
            let sinks = Sinks::new();
            let servers = Servers::start([(sinks.server(), link(megabits))]);
            let client = servers.client().transport(transport);
            let manager = client.connect().await.expect("it is up");
            let (sink, replies) = sinks.open(&manager).await;

            sink.set_buffer_limit(limit);
            let feed = run_feed(sink, replies, bytes, 10 * SECOND);
            let shutdown = sleep(9 * SECOND).then(|()| servers.shutdown(NodeId::new(1)));
            let (age, stopped) = tokio::join!(feed, shutdown);

            stopped.expect("it stops");
            assert!(age < max_age, "{bytes} bytes: {age:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn feed_becomes_fresh_after_a_snapshot_and_beside_downloads() {
    on_both(async |transport| {
        let sinks = Sinks::new();
        let manager = connect(&Host::behind(link(50), sinks.server()), transport).await;
        let (sink, replies) = sinks.open(&manager).await;
        for _ in 0..16 {
            sink.send(item(0, 256 * KIB))
                .await
                .expect("the call is open");
        }

        let downloads = (0..3).map(|_| watch(&manager, query(u32::MAX, 64 * KIB, 0)).count());
        let _downloading = JoinSet::from_iter(downloads);
        sink.set_buffer_limit(0);
        let age = run_feed(sink, replies, 256 * KIB, 10 * SECOND).await;
        assert!(age < SECOND, "{age:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn feed_keeps_its_share_beside_a_download_on_another_lane() {
    let sinks = Sinks::new();
    let host = Host::behind(link(10), sinks.server());
    let manager = connect(&host, Transport::NodeStream).await;
    let (sink, replies) = sinks.open(&manager).await;

    let download =
        FeedConfiguration::new(manager.configuration()).watch(query(u32::MAX, 64 * KIB, 0));
    let _downloading = JoinSet::from_iter([download.with_lane("bulk").responses().count()]);

    let mut states = 0;
    let replies = replies.inspect(|_| states += 1);
    sink.set_buffer_limit(4 * KIB);
    let age = run_feed(sink, replies, KIB, 5 * SECOND).await;
    assert!(states > 2500 && age < 400 * MS, "{states} states, {age:?}");
}

#[tokio::test(start_paused = true)]
async fn frozen_downloads_leave_the_memory_to_a_watch() {
    on_both(async |transport| {
        let sinks = Sinks::new();
        let host = Host::start(sinks.server().memory_budget(128 * MIB));
        let mut frozen = Vec::new();
        let mut freeze = async |number, limit| {
            let link = Link::new();
            let manager = connect(&host.seen_from(number, link.clone()), transport).await;
            let (sink, replies) = sinks.open(&manager).await;
            link.reversed().set_paused(true);

            // The later limit replaces this one.
            sink.set_buffer_limit(0);
            sink.set_buffer_limit(limit);
            let buffered = fill(&sink, 64 * KIB).await;
            frozen.push((manager, sink, replies));
            buffered
        };

        let of_first_watch = freeze(0, usize::MAX).await;
        for number in 1..=30 {
            let buffered = freeze(number, 256 * KIB).await;
            assert!(buffered <= 512 * KIB, "{buffered}");
        }
        let of_last_watch = freeze(31, usize::MAX).await;
        assert!(
            of_last_watch > of_first_watch * 3 / 4,
            "{of_last_watch} of {of_first_watch}"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn waiting_send_fails_when_the_call_is_cancelled() {
    on_both(async |transport| {
        let sinks = Sinks::new();
        let link = link(100);
        let manager = connect(&Host::behind(link.clone(), sinks.server()), transport).await;
        let (sink, replies) = sinks.open(&manager).await;
        sink.set_buffer_limit(16 * KIB);
        // A client sends cancellations only after the response headers of its stream.
        sleep(SECOND).await;
        link.reversed().set_paused(true);
        fill(&sink, 8 * KIB).await;

        drop(replies);
        let sent = timeout(SECOND, sink.send(item(0, 8 * KIB))).await;
        assert_eq!(sent.expect("it ends").unwrap_err().code(), Code::Cancelled);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn exactly_the_accepted_replies_arrive_whatever_the_limits() {
    on_both(async |transport| {
        let sinks = Sinks::new();
        let manager = connect(&Host::behind(link(1000), sinks.server()), transport).await;
        let mut calls = JoinSet::new();
        for seed in 0..30 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let (sink, replies) = sinks.open(&manager).await;
            sink.set_buffer_limit(1 << rng.u8(..24));

            let sending = async move {
                let mut accepted = Vec::new();
                for number in 0..50 {
                    let patience = if rng.bool() { MS } else { Duration::MAX };
                    let send = sink.send(item(number, 4 << rng.u8(..19)));
                    if let Ok(sent) = timeout(patience, send).await {
                        sent.expect("the call is open");
                        accepted.push(number);
                    }
                }
                sink.finish();
                accepted
            };
            calls.spawn(async move {
                let receiving = replies.map(|reply| number(&reply)).collect::<Vec<u32>>();
                let (accepted, received) = tokio::join!(sending, receiving);
                assert_eq!(received, accepted, "seed {seed}");
            });
        }
        soon("the replies", calls.join_all()).await;
    })
    .await;
}
