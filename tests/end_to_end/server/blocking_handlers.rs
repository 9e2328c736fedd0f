//! Handlers that keep their thread busy do not hold back earlier replies or cancellations.
//!
//! No assertion depends on the real clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::FutureExt;
use gorums_runtime::testing::{self, Link, Replicas, Servers};
use gorums_runtime::{Context, Replies};
use tests::golden::no_package::pinger_gorums::{
    PingerConfiguration, PingerNode, PingerQuorumSpec, PingerReplica, PingerReplicaServer,
};
use tests::golden::no_package::{Ping, Pong, Total};
use tests::{MS, SECOND, on_both};
use tokio::task::JoinSet;
use tokio::task::coop::{consume_budget, has_budget_remaining};
use tokio::time::{Instant, advance, sleep_until};
use tonic::Status;

/// Long enough that even a session's longest run has only a few handlers.
const WORK: Duration = Duration::from_millis(10);

/// The steps after which `Ping` stops waiting for its cancellation.
const MAX_STEPS: u64 = 200;

struct Worker {
    steps: Arc<AtomicU64>,
    /// The number of steps that take no time.
    quick_steps: u64,
}

impl Worker {
    fn step(&self) -> u64 {
        let count = self.steps.fetch_add(1, Ordering::Relaxed) + 1;
        if count > self.quick_steps {
            std::thread::sleep(WORK);
        }
        count
    }
}

impl PingerReplica for Worker {
    async fn ping(&self, ctx: &Context, _: Ping) -> Result<Pong, Status> {
        while self.step() < MAX_STEPS && !ctx.is_cancelled() {
            tokio::task::yield_now().await;
        }
        Ok(Pong::default())
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        Ok(Pong { count: self.step() })
    }
}

struct Never;

impl PingerQuorumSpec for Never {
    fn ping_qf(&self, _: &mut Replies<Pong>) -> Option<Total> {
        None
    }
}

async fn worker(quick_steps: u64) -> (Replicas, PingerNode, Arc<AtomicU64>) {
    let steps = Arc::new(AtomicU64::new(0));
    let replicas = testing::replicas(1, |_| {
        let steps = Arc::clone(&steps);
        PingerReplicaServer::new(Worker { steps, quick_steps })
    });
    let replicas = replicas.await.expect("a replica");
    let pinger = PingerConfiguration::new(replicas.configuration());
    let node = pinger.nodes().next().expect("a node");
    (replicas, node, steps)
}

#[tokio::test]
async fn reply_does_not_wait_for_many_slow_handlers() {
    for quick_steps in [0, 1, 10] {
        let (_replicas, node, steps) = worker(quick_steps).await;
        let sent: Vec<_> = (0..40).map(|_| node.ping_one(Ping {}).send()).collect();
        for reply in sent {
            let own = reply.await.expect("a reply").count;
            let later = steps
                .load(Ordering::Relaxed)
                .saturating_sub(own.max(quick_steps));
            assert!(later <= 15, "reply {own} waited for {later} slow handlers");
        }
    }
}

#[tokio::test]
async fn handler_with_slow_polls_is_cancelled_behind_other_requests() {
    const QUEUED: usize = 200;
    let (replicas, node, steps) = worker(0).await;
    let pinger = PingerConfiguration::new(replicas.configuration());
    let call = pinger.with_spec(Never).ping(Ping {}).start();
    while steps.load(Ordering::Relaxed) == 0 {
        tokio::task::yield_now().await;
    }
    let before = steps.load(Ordering::Relaxed);
    let mut queued: Vec<_> = (0..QUEUED).map(|_| node.ping_one(Ping {}).send()).collect();
    // A cancellation would overtake requests that are not sent yet.
    while steps.load(Ordering::Relaxed) < before + 10 {
        tokio::task::yield_now().await;
    }
    drop(call);
    let after = queued.remove(0).await.expect("a reply").count;
    assert!(after - before < 40, "the handler took {after} steps");
}

/// A replica that blocks for 5 ms of the paused clock.
struct Disk;

impl PingerReplica for Disk {
    async fn ping(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        Ok(Pong::default())
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        // The first poll moves the clock.
        advance(5 * MS).now_or_never();
        Ok(Pong::default())
    }
}

#[tokio::test(start_paused = true)]
async fn blocking_replica_keeps_its_goodput_at_twice_its_capacity() {
    let replicas = testing::replicas(1, |_| PingerReplicaServer::new(Disk));
    let replicas = replicas.await.expect("a replica");
    let pinger = PingerConfiguration::new(replicas.configuration());
    let node = pinger.nodes().next().expect("a node");
    // 400 calls per second for 10 s, and then 160.
    let peak = (0..4000).map(|call| call * 2500);
    let after = (0..800).map(|call| 10_000_000 + call * 6250);
    let (start, mut calls) = (Instant::now(), JoinSet::new());
    for due in peak.chain(after).map(Duration::from_micros) {
        if start.elapsed() < due {
            sleep_until(start + due).await;
        }
        let call = node.ping_one(Ping {}).with_timeout(SECOND / 2).send();
        calls.spawn(async move { (due, call.await.is_ok()) });
    }
    let results = calls.join_all().await;
    let is_late_in_peak = |due| (5 * SECOND..10 * SECOND).contains(due);
    let good = results
        .iter()
        .filter(|(due, is_ok)| *is_ok && is_late_in_peak(due));
    let goodput = good.count() as f64 / 1000.0;
    let last_failure = results.iter().filter(|(_, is_ok)| !is_ok).max();
    assert!(goodput >= 0.8, "{goodput}");
    assert!(last_failure.is_some_and(|(due, _)| *due < 12 * SECOND));
}

/// A replica that uses up its task's cooperative budget.
struct Spender;

impl PingerReplica for Spender {
    async fn ping(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        Ok(Pong::default())
    }

    async fn ping_one(&self, _: &Context, _: Ping) -> Result<Pong, Status> {
        while has_budget_remaining() {
            consume_budget().await;
        }
        Ok(Pong { count: 7 })
    }
}

#[tokio::test(start_paused = true)]
async fn handler_that_uses_up_its_tasks_budget_gets_its_reply_sent() {
    on_both(async |transport| {
        let servers = Servers::start([(PingerReplicaServer::new(Spender), Link::new())]);
        let manager = servers.client().transport(transport).connect().await;
        let manager = manager.expect("it is up");
        let node = PingerNode::new(manager.nodes().next().expect("a node"));
        assert_eq!(node.ping_one(Ping {}).await.expect("a reply").count, 7);
    })
    .await;
}
