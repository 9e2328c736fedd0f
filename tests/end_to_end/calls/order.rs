//! Calls arrive at each node in the order in which they were started.

use std::future::poll_fn;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gorums_runtime::server::StreamLimits;
use gorums_runtime::{Backoff, Context, testing};
use tests::golden::no_package::pinger_gorums::{
    PingerConfiguration, PingerReplica, PingerReplicaServer,
};
use tests::golden::no_package::{Ping, Pong};
use tests::mixed_caller::{Caller, REPLICAS, start_by_polling};
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, Event, began_at, connect, request, wish};
use tests::settle;
use tests::spec::Count;
use tokio::sync::{Barrier, watch};
use tokio::task::coop::{has_budget_remaining, poll_proceed};
use tonic::{Code, Status};

/// Whether each number is above the one before.
fn is_increasing(numbers: &[u64]) -> bool {
    numbers.is_sorted_by(|before, after| before < after)
}

#[tokio::test]
async fn sent_calls_arrive_in_order_without_being_polled() {
    let mut cluster = Cluster::start(1);
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    let sent: Vec<_> = (1..=100).map(|it| node.call(request(it)).send()).collect();
    node.call(request(101)).await.expect("a reply");
    assert!(cluster.began_at(1).into_iter().eq(1..=101));
    for (reply, number) in sent.into_iter().rev().zip((1..=100).rev()) {
        assert_eq!(reply.await.expect("a reply").number, number);
    }
}

#[tokio::test]
async fn order_holds_when_the_coop_budget_is_exhausted() {
    let mut cluster = Cluster::start(REPLICAS);
    let mut caller = Caller::new(&cluster).await;
    caller.call(1).await;
    // Exhaust the budget, so that tokio's own futures are pending until the task yields.
    poll_fn(|cx| {
        while let Poll::Ready(budget) = poll_proceed(cx) {
            budget.made_progress();
        }
        Poll::Ready(())
    })
    .await;
    assert!(!has_budget_remaining());
    for _ in 0..8 * u64::from(REPLICAS) {
        caller.start();
    }
    caller.finish(0).await;
    assert_eq!(caller.failed, 0);
    let last = caller.numbered.quorum(request(caller.number + 1)).await;
    last.expect("all reply");
    let events = cluster.past_events();
    for replica in 1..=REPLICAS {
        let began = began_at(replica, &events);
        assert!(is_increasing(&began), "replica {replica}: {began:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn order_holds_across_reconnects() {
    let mut cluster = Cluster::start(REPLICAS);
    let mut caller = Caller::new(&cluster).await;
    for round in 0..50 {
        caller.call(40).await;
        // Let some calls arrive and not others.
        for _ in 0..round % 7 {
            tokio::task::yield_now().await;
        }
        match round % 2 {
            0 => cluster.network.cut(1),
            _ => cluster.network.kill(2),
        }
        // These calls are in flight when the client detects the failure.
        caller.call(8).await;
        settle().await;
        if round % 2 == 1 {
            cluster.serve(2, StreamLimits::default());
            tokio::time::advance(Backoff::default().max()).await;
        }
    }
    caller.finish(0).await;
    assert!(caller.failed > 0, "calls are lost with their connections");
    let events = cluster.past_events();
    for replica in 1..=REPLICAS {
        let began = began_at(replica, &events);
        assert!(is_increasing(&began), "replica {replica}: {began:?}");
        assert!(began.len() > 500, "replica {replica}: {}", began.len());
    }
    assert!(
        cluster.network.connections() > 2 * 25,
        "{}",
        cluster.network.connections()
    );
}

#[tokio::test]
async fn call_waiting_for_queue_capacity_is_not_overtaken() {
    const CALLS: u64 = 3000;
    let mut cluster = Cluster::start(1);
    let manager = cluster.network.manager(1).queue_limit(4, 1024 * 1024);
    let numbered = connect(manager, Count(1)).await;
    let node = numbered.nodes().next().expect("a node");
    let mut in_flight = FuturesUnordered::new();
    for number in 1..=CALLS {
        let request = request(number);
        in_flight.extend(match number % 3 {
            0 => start_by_polling(numbered.multicast(request)),
            1 => start_by_polling(node.unicast(request)),
            _ => start_by_polling(node.call(request).into_future()),
        });
        // Let the queue drain a little from time to time.
        if number % 10 == 0 {
            tokio::task::yield_now().await;
        }
        if number % 100 == 0 {
            while let Some(outcome) = in_flight.next().await {
                outcome.expect("there is room in time");
            }
        }
    }
    node.call(request(CALLS + 1)).await.expect("a reply");
    let began = cluster.began_at(1);
    assert!(is_increasing(&began), "{began:?}");
    assert_eq!(began.len() as u64, CALLS + 1);
}

#[tokio::test(start_paused = true)]
async fn request_on_a_half_open_connection_is_not_handled_after_a_later_one() {
    let mut cluster = Cluster::start(1);
    let network = cluster.network.clone();
    let cut = watch::Sender::new(());
    let cuts = cut.clone();
    // A cut breaks only the client's end of the connection.
    let builder = cluster.network.manager(1).connector(move |address| {
        let (network, mut cut) = (network.clone(), cuts.subscribe());
        async move {
            let mut replica = network.connect(address).await?;
            let (client, mut link) = tokio::io::duplex(64 * 1024);
            tokio::spawn(async move {
                tokio::select! {
                    _ = tokio::io::copy_bidirectional(&mut link, &mut replica) => {}
                    _ = cut.changed() => {
                        drop(link);
                        let () = std::future::pending().await;
                    }
                }
            });
            Ok(client)
        }
    });
    let numbered = connect(builder, Count(1)).await;
    let first = numbered.quorum(wish(1, Wish::Wait)).start();
    let second = numbered.quorum(request(2)).start();
    settle().await;
    cut.send_replace(());
    for failed in [first, second] {
        let error = failed.await.expect_err("the connection broke");
        assert_eq!(error.errors()[0].code(), Code::Unavailable);
    }
    // Wait for the back-off to expire.
    tokio::time::sleep(Backoff::default().max()).await;
    let third = numbered.quorum(request(3)).start();
    settle().await;
    assert_eq!(cluster.began_at(1), [1]);
    cluster.gate.open();
    third.await.expect("a reply");
    let began = |number| Event::Began { replica: 1, number };
    let ended = |number| Event::Ended { replica: 1, number };
    let expected = [ended(1), began(3), ended(3)];
    assert_eq!(cluster.past_events(), expected);
}

/// Numbers requests in dispatch order and replies once two are running.
struct InPairs {
    started: AtomicU64,
    pair: Barrier,
}

impl PingerReplica for InPairs {
    async fn ping(&self, ctx: &Context, _: Ping) -> Result<Pong, Status> {
        let paired = ctx.release_while(async {
            let count = self.started.fetch_add(1, Ordering::Relaxed) + 1;
            self.pair.wait().await;
            Pong { count }
        });
        Ok(paired.await)
    }

    async fn ping_one(&self, ctx: &Context, request: Ping) -> Result<Pong, Status> {
        self.ping(ctx, request).await
    }
}

#[tokio::test]
async fn release_while_starts_in_order_without_blocking_the_stream() {
    let replicas = testing::replicas(1, |_| {
        PingerReplicaServer::new(InPairs {
            started: AtomicU64::new(0),
            pair: Barrier::new(2),
        })
    });
    let replicas = replicas.await.expect("a replica");
    let pinger = PingerConfiguration::new(replicas.configuration());
    let node = pinger.nodes().next().expect("a node");
    let sent: Vec<_> = (0..10).map(|_| node.ping_one(Ping {}).send()).collect();
    for (reply, count) in sent.into_iter().zip(1..) {
        assert_eq!(reply.await.expect("a reply").count, count);
    }
}
