// The tests of the watch, whose listing includes this file.

use gorums_runtime::Transport;
use gorums_runtime::testing::Systems;
use gorums_store::{Backend, Completion, DiskError, Pair};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::recipes::{MS, TRANSPORTS};

const REPLICAS: u32 = 5;
/// The replicas that the client lists at first.
const MEMBERS: [NodeId; 3] = [NodeId::new(1), NodeId::new(2), NodeId::new(3)];
const CLIENT: NodeId = NodeId::new(9);

/// The time until a subscription ends without a change, with a margin for round trips.
const RENEWAL: Duration = Duration::from_millis(TIMEOUT.as_millis() as u64 / 2 + 50);
/// Long enough for the current subscription to time out, and for the next one to end.
const RECOVERY: Duration = TIMEOUT.saturating_mul(2);

/// Replicas whose stores survive their restarts, and a client.
struct Cluster {
    systems: Systems,
    stores: Vec<Store>,
    manager: Manager,
}

/// A running watch of one key.
struct Watcher {
    task: JoinHandle<QuorumCallError>,
    reports: mpsc::UnboundedReceiver<Result<u64, QuorumCallErrorKind>>,
}

fn index(id: NodeId) -> usize {
    id.get() as usize - 1
}

impl Cluster {
    async fn start(transport: Transport) -> crate::Result<Self> {
        let stores = Vec::from_iter((0..REPLICAS).map(|_| Store::open(Disk::in_memory()).expect("an empty disk")));
        let disks = stores.clone();
        let systems = testing::systems(REPLICAS, move |system: &System| {
            let store = disks[index(system.id())].clone();
            Router::new()
                .add_replica(WatchReplicaServer::new(store))
                .add_replica(StorageReplicaServer::new(Replica::default()))
        });
        let systems = systems.await?;

        let client = systems.client(CLIENT).transport(transport);
        let manager = client.connect().await?;
        let cluster = Self {
            systems,
            stores,
            manager,
        };
        cluster.set_members(MEMBERS)?;
        Ok(cluster)
    }

    fn set_members(&self, members: [NodeId; 3]) -> crate::Result {
        let all = self.systems.system(members[0]).configuration();
        let listed = all.nodes().filter(|node| members.contains(&node.id()));
        let nodes = listed.map(|node| (node.id(), node.address().to_string()));
        Ok(self.manager.set_nodes(nodes)?)
    }

    fn watch(&self) -> Watcher {
        let (sender, reports) = mpsc::unbounded_channel();
        let watch = follow(self.manager.membership(), key().name, move |report| {
            let report = report.map(|entry| entry.version);
            let _ = sender.send(report.map_err(QuorumCallError::kind));
        });
        let task = tokio::spawn(watch);
        Watcher { task, reports }
    }

    /// Writes to the stores directly, so that a write also reaches a replica that is down.
    async fn write(&self, nodes: &[NodeId], version: u64) {
        for node in nodes {
            let written = self.stores[index(*node)].put(entry("value", version)).await;
            written.expect("a working disk");
        }
    }

    fn set_frozen(&self, node: NodeId, is_frozen: bool) {
        self.systems.link(CLIENT, node).set_paused(is_frozen);
        self.systems.link(node, CLIENT).set_paused(is_frozen);
    }
}

impl Watcher {
    async fn next_report(&mut self) -> Result<u64, QuorumCallErrorKind> {
        let report = timeout(RECOVERY, self.reports.recv()).await;
        report.expect("the watch has stalled").expect("it runs")
    }

    /// Waits for the next version, past any errors.
    async fn next_version(&mut self) -> u64 {
        let start = Instant::now();
        loop {
            if let Ok(version) = self.next_report().await {
                return version;
            }
            assert!(start.elapsed() < RECOVERY, "the watch does not recover");
        }
    }
}

async fn healthy_watch_reports_each_write_and_no_error(cluster: Cluster) -> crate::Result {
    let mut watcher = cluster.watch();
    for version in (1..=300).map(|number| number << 30) {
        let start = Instant::now();
        cluster.write(&MEMBERS, version).await;
        assert_eq!(watcher.next_report().await, Ok(version));
        assert!(start.elapsed() < 10 * MS);
    }

    sleep(10 * RENEWAL).await;
    assert!(watcher.reports.is_empty());
    for node in cluster.manager.configuration().nodes() {
        assert!(node.last_error().is_none(), "{:?}", node.last_error());
        assert!(node.latency().is_none_or(|latency| latency < 10 * MS));
        assert_eq!(cluster.stores[index(node.id())].entries.receiver_count(), 1);
    }

    cluster.manager.close();
    assert_eq!(watcher.task.await?.kind(), QuorumCallErrorKind::Closed);
    Ok(())
}

/// Tries each placement of three versions, in each order of the replies.
async fn watch_ends_at_the_version_that_a_majority_has_reached(cluster: Cluster) -> crate::Result {
    const ORDERS: [[u32; 3]; 6] = [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]];

    for (placement, delays) in (0..27).flat_map(|placement| ORDERS.map(|order| (placement, order))) {
        let mut versions = [placement % 3, placement / 3 % 3, placement / 9];
        for (position, node) in MEMBERS.into_iter().enumerate() {
            cluster.stores[position].entries.send_modify(BTreeMap::clear);
            cluster.write(&[node], versions[position]).await;
            cluster.systems.slow(CLIENT, node, delays[position] * MS);
        }

        let mut watcher = cluster.watch();
        sleep(2 * RENEWAL).await;
        watcher.task.abort();

        let mut last = 0;
        while let Ok(report) = watcher.reports.try_recv() {
            let version = report.expect("all replicas are up");
            assert!(version > last, "{versions:?}, {delays:?}");
            last = version;
        }
        versions.sort_unstable();
        assert_eq!(last, versions[1], "{versions:?}, {delays:?}");
    }
    Ok(())
}

async fn write_is_reported_unless_it_is_late(cluster: Cluster) -> crate::Result {
    let mut watcher = cluster.watch();
    let replicas = WatchConfiguration::new(cluster.manager.configuration());

    for (version, is_new) in [(2, true), (1, false), (2, false), (3, true)] {
        let acks = replicas.write(entry("value", version)).all().await?;
        assert!(acks.messages().all(|ack| ack.new == is_new), "{version}");
        if is_new {
            assert_eq!(watcher.next_report().await, Ok(version));
        }
    }
    Ok(())
}

async fn watch_survives_rolling_restarts(cluster: Cluster) -> crate::Result {
    let mut watcher = cluster.watch();
    for (version, node) in (1..).zip(MEMBERS.repeat(2)) {
        sleep(100 * MS).await;
        timeout(RENEWAL, cluster.systems.stop(node)).await??;
        cluster.systems.start(node).await?;

        // The current subscription may have no stream from the restarted replica.
        let next = MEMBERS[(index(node) + 1) % MEMBERS.len()];
        let start = Instant::now();
        cluster.write(&[node, next], version).await;
        assert_eq!(watcher.next_report().await, Ok(version));
        assert!(start.elapsed() <= RENEWAL);
        assert_eq!(cluster.stores[index(node)].entries.borrow()["k"].version, version);
    }
    Ok(())
}

async fn watch_survives_a_frozen_replica(cluster: Cluster) -> crate::Result {
    let mut watcher = cluster.watch();
    sleep(100 * MS).await;
    cluster.set_frozen(MEMBERS[0], true);

    for version in 1..=20 {
        sleep(version as u32 * 700 * MS).await;
        let start = Instant::now();
        cluster.write(&MEMBERS[1..], version).await;
        assert_eq!(watcher.next_report().await, Ok(version));
        assert!(start.elapsed() < 10 * MS);
    }
    Ok(())
}

async fn watch_follows_a_change_of_members(cluster: Cluster) -> crate::Result {
    let mut watcher = cluster.watch();
    cluster.write(&MEMBERS, 1).await;
    assert_eq!(watcher.next_report().await, Ok(1));

    let members = [3, 4, 5].map(NodeId::new);
    cluster.write(&members, 1).await;
    sleep(100 * MS).await;
    cluster.set_members(members)?;

    // The former members no longer count.
    cluster.write(&MEMBERS[..2], 3).await;
    cluster.write(&members[1..], 2).await;
    assert_eq!(watcher.next_version().await, 2);
    Ok(())
}

async fn lost_majority_is_reported(cluster: Cluster) -> crate::Result {
    let mut watcher = cluster.watch();
    sleep(100 * MS).await;
    cluster.systems.kill(MEMBERS[0]);
    cluster.systems.kill(MEMBERS[1]);
    sleep(MS).await;
    let report = watcher.reports.try_recv();
    assert_eq!(report, Ok(Err(QuorumCallErrorKind::Incomplete)));

    cluster.write(&MEMBERS, 1).await;
    cluster.systems.start(MEMBERS[0]).await?;
    assert_eq!(watcher.next_version().await, 1);

    cluster.systems.cut(MEMBERS[0], CLIENT);
    assert!(watcher.next_report().await.is_err());

    cluster.write(&MEMBERS, 2).await;
    cluster.systems.heal();
    assert_eq!(watcher.next_version().await, 2);
    Ok(())
}

async fn idle_subscription_does_not_repeat_the_value(cluster: Cluster) -> crate::Result {
    cluster.write(&MEMBERS, 1).await;
    let subscription = Subscription {
        key: key().name,
        after: 1,
    };

    let call = WatchConfiguration::new(cluster.manager.configuration()).follow(subscription);
    let replies = call.with_timeout(TIMEOUT).until_first_reply().all().await?;
    assert_eq!(Vec::from_iter(replies.messages()), [&Entry::default(); 3]);
    Ok(())
}

async fn watches_at_the_handler_limit_do_not_delay_reads(cluster: Cluster) -> crate::Result {
    let mut watchers = Vec::from_iter((0..1024).map(|_| cluster.watch()));
    sleep(100 * MS).await;

    let read = majority_of(&cluster.manager.configuration()).read(key());
    read.with_timeout(10 * MS).await?;

    cluster.write(&MEMBERS, 1).await;
    for watcher in &mut watchers {
        assert_eq!(watcher.next_report().await, Ok(1));
    }
    Ok(())
}

/// A disk that writes its batches in order, and takes a random time for each.
#[derive(Debug)]
struct SlowDisk {
    table: Disk,
    queue: mpsc::UnboundedSender<(Batch, Completion)>,
}

impl SlowDisk {
    fn start(mut rng: fastrand::Rng) -> Disk {
        let table = Disk::in_memory();
        let (queue, mut commits) = mpsc::unbounded_channel::<(Batch, Completion)>();

        let written = table.clone();
        tokio::spawn(async move {
            while let Some((batch, completion)) = commits.recv().await {
                sleep(rng.u32(1..10) * MS).await;
                written.commit(batch).await.expect("memory does not fail");
                completion.succeed();
            }
        });
        Disk::new(Arc::new(Self { table, queue }))
    }
}

impl Backend for SlowDisk {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        self.table.load()
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        self.queue.send((batch, completion)).expect("the disk runs");
    }
}

/// Races writers, and cancels some of them. A restart at any time must keep the highest version
/// that was acknowledged or published.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn restart_keeps_the_newest_of_racing_writes() -> crate::Result {
    for seed in 0..200 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let disk = SlowDisk::start(rng.fork());
        let store = Store::open(disk.clone())?;
        let acknowledged = std::cell::Cell::new(0);

        let plans = Vec::from_iter((1..=4).map(|version| (version, rng.u32(..10) * MS, rng.u32(1..40) * MS)));
        let writes = plans.into_iter().map(async |(version, delay, limit)| {
            sleep(delay).await;
            if let Ok(written) = timeout(limit, store.put(entry("value", version))).await {
                written.expect("a working disk");
                acknowledged.set(acknowledged.get().max(version));
            }
        });

        let restarts = async {
            for _ in 0..100 {
                let restarted = Store::open(disk.clone()).expect("valid entries");
                let stored = version_of(&restarted.entries.borrow(), "k");
                let published = version_of(&store.entries.borrow(), "k");
                assert!(stored >= published, "seed {seed}");
                assert!(published >= acknowledged.get(), "seed {seed}");
                sleep(MS).await;
            }
        };
        tokio::join!(futures::future::join_all(writes), restarts);
    }
    Ok(())
}

/// Runs each test on a new cluster, whose tasks end with their runtime.
fn run(test: impl AsyncFn(Cluster) -> crate::Result) -> crate::Result {
    for transport in TRANSPORTS {
        println!("{} over {transport:?}", std::any::type_name_of_val(&test));
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().start_paused(true).build()?;
        runtime.block_on(async { test(Cluster::start(transport).await?).await })?;
    }
    Ok(())
}

fn test() -> crate::Result {
    restart_keeps_the_newest_of_racing_writes()?;
    run(healthy_watch_reports_each_write_and_no_error)?;
    run(watch_ends_at_the_version_that_a_majority_has_reached)?;
    run(write_is_reported_unless_it_is_late)?;
    run(watch_survives_rolling_restarts)?;
    run(watch_survives_a_frozen_replica)?;
    run(watch_follows_a_change_of_members)?;
    run(lost_majority_is_reported)?;
    run(idle_subscription_does_not_repeat_the_value)?;
    run(watches_at_the_handler_limit_do_not_delay_reads)
}
