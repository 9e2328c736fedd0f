mod orders {
    //! The watch's quorum function under every order of up to five events on three streams.

    use std::sync::{Arc, Mutex};

    use gorums_runtime::Transport;
    use gorums_runtime::testing::{Link, Servers};
    use tokio::time::{Instant, sleep, sleep_until};

    use super::*;
    use crate::recipes::{MS, sequences};

    const NODES: usize = 3;
    const TIMEOUT: Duration = Duration::from_millis(10);
    /// The version that the caller already has. It does not fit a level.
    const KNOWN: u64 = 1 << 40;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Event {
        Version(u64),
        End,
        Failure,
    }

    /// Events and the indices of their nodes, one in each millisecond.
    type Script = Vec<(usize, Event)>;

    /// Returns the events that can follow `script` before its call ends. The nodes are
    /// interchangeable, so they begin in order.
    fn next_events(script: &[(usize, Event)]) -> Script {
        let (_, duration) = model(script);
        if duration < TIMEOUT {
            return Vec::new();
        }

        let begun = script.iter().map(|(node, _)| node + 1).max().unwrap_or(0);
        let mut events = Vec::new();
        for node in 0..NODES.min(begun + 1) {
            let next_version = match script.iter().rfind(|(other, _)| *other == node) {
                None => KNOWN,
                Some((_, Event::Version(version))) => version + 1,
                Some(_) => continue,
            };
            events.extend((next_version..KNOWN + 3).map(|it| (node, Event::Version(it))));
            events.extend([(node, Event::End), (node, Event::Failure)]);
        }
        events
    }

    /// Returns the version or error kind with which the call must end, and its duration.
    fn model(script: &[(usize, Event)]) -> (Result<u64, QuorumCallErrorKind>, Duration) {
        let mut versions = [0; NODES];
        let mut median = 0;
        let mut open = NODES;
        for (step, &(node, event)) in (1..).zip(script) {
            match event {
                Event::Version(version) => versions[node] = version,
                Event::End | Event::Failure => open -= 1,
            }

            let mut sorted = versions;
            sorted.sort_unstable();
            median = sorted[NODES / 2];
            if median > KNOWN {
                return (Ok(median), step * MS);
            }
            if open <= NODES / 2 {
                return (Err(QuorumCallErrorKind::Incomplete), step * MS);
            }
        }

        // The timeout ends the wait for a change, as `RENEWAL` would.
        match median {
            KNOWN => (Ok(KNOWN), TIMEOUT),
            _ => (Err(QuorumCallErrorKind::DeadlineExceeded), TIMEOUT),
        }
    }

    struct Actor {
        index: usize,
        script: Arc<Mutex<Script>>,
        entries: Entries,
    }

    impl StorageReplica for Actor {
        handlers! {
            get read read_agreed collect collect_async read_correctable
            hint spread write write_shards write_future history
        }

        async fn follow(
            &self,
            ctx: &Context,
            _: Subscription,
            replies: ReplySink<Entry>,
        ) -> Result<(), Status> {
            let start = Instant::now();
            let script = self.script.lock().unwrap().clone();
            let own = (1..).zip(script).filter(|(_, (node, _))| *node == self.index);

            for (step, (_, event)) in own {
                sleep_until(start + step * MS).await;
                match event {
                    Event::Version(version) => replies.send(entry("value", version)).await?,
                    Event::End => return Ok(()),
                    Event::Failure => return Err(Status::unavailable("scripted")),
                }
            }
            ctx.cancelled().await;
            Ok(())
        }
    }

    /// Makes all calls through one spec, so that any state in it would leak between them.
    pub(super) async fn check<Q: StorageQuorumSpec>(
        spec: impl Fn(Quorums<NodeId>) -> Q,
        transport: Transport,
        max_events: usize,
    ) {
        let current = Arc::new(Mutex::new(Script::new()));
        let servers = Servers::start((0..NODES).map(|index| {
            let actor = Actor {
                index,
                script: Arc::clone(&current),
                entries: Entries::default(),
            };
            (StorageReplicaServer::new(actor), Link::new())
        }));
        let subscription = Subscription {
            key: key().name,
            after: KNOWN,
        };

        let builder = servers.client().transport(transport);
        let manager = builder.default_timeout(TIMEOUT).connect().await;
        let nodes = manager.expect("all servers are up").configuration();
        let storage = StorageConfiguration::new(nodes.clone()).with_spec(spec(nodes.majority()));

        for script in sequences(max_events, next_events) {
            current.lock().unwrap().clone_from(&script);

            let start = Instant::now();
            let result = storage.follow(subscription.clone()).done().await;
            let result = result.map(|(entry, _)| entry.version);
            let outcome = (result.map_err(|error| error.kind()), start.elapsed());
            assert_eq!(outcome, model(&script), "{transport:?}: {script:?}");

            // Lets the other streams end.
            sleep(TIMEOUT).await;
        }
    }
}

mod restarts {
    //! The whole watch, on replicas that restart or hang.

    use std::sync::{Arc, Mutex};

    use gorums_runtime::Transport;
    use gorums_runtime::testing::Systems;
    use tokio::sync::mpsc;
    use tokio::task::JoinHandle;
    use tokio::time::{Instant, sleep, timeout};

    use super::*;
    use crate::recipes::MS;

    const IDS: [NodeId; 3] = [NodeId::new(1), NodeId::new(2), NodeId::new(3)];
    const CLIENT: NodeId = NodeId::new(9);
    /// Long enough for the current subscription to end, and for the next one to time out.
    const RECOVERY: Duration = RENEWAL.saturating_mul(4);

    struct Follower {
        entry: watch::Receiver<Entry>,
        entries: Entries,
    }

    impl StorageReplica for Follower {
        handlers! {
            get read read_agreed collect collect_async read_correctable
            hint spread write write_shards write_future history
        }

        async fn follow(
            &self,
            ctx: &Context,
            _: Subscription,
            replies: ReplySink<Entry>,
        ) -> Result<(), Status> {
            send_changes(ctx, self.entry.clone(), replies).await
        }
    }

    /// Three replicas, and a client that watches them.
    struct Cluster {
        systems: Systems,
        /// The entry of each replica, which survives its restarts.
        stored: Arc<Mutex<[watch::Sender<Entry>; 3]>>,
        manager: Manager,
        watch: JoinHandle<QuorumCallError>,
        reports: mpsc::UnboundedReceiver<Result<u64, QuorumCallErrorKind>>,
    }

    fn index(id: NodeId) -> usize {
        id.get() as usize - 1
    }

    impl Cluster {
        async fn start(transport: Transport) -> crate::Result<Self> {
            let stored = Arc::new(Mutex::new(IDS.map(|_| watch::Sender::default())));
            let disks = Arc::clone(&stored);
            let systems = testing::systems(3, move |system: &System| {
                StorageReplicaServer::new(Follower {
                    entry: disks.lock().unwrap()[index(system.id())].subscribe(),
                    entries: Entries::default(),
                })
            });
            let systems = systems.await?;

            let client = systems.client(CLIENT).transport(transport);
            let manager = client.connect().await?;
            let (sender, reports) = mpsc::unbounded_channel();
            let watch = follow(manager.configuration(), key(), move |report| {
                let report = report.map(|entry| entry.version);
                let _ = sender.send(report.map_err(QuorumCallError::kind));
            });

            Ok(Self {
                systems,
                stored,
                manager,
                watch: tokio::spawn(watch),
                reports,
            })
        }

        fn write(&self, nodes: &[NodeId], version: u64) {
            for node in nodes {
                self.stored.lock().unwrap()[index(*node)].send_replace(entry("value", version));
            }
        }

        /// Stops a replica gracefully, which its streams must not delay.
        async fn stop(&self, node: NodeId) -> crate::Result {
            {
                let sender = &mut self.stored.lock().unwrap()[index(node)];
                let entry = sender.borrow().clone();
                *sender = watch::Sender::new(entry);
            }
            Ok(timeout(RENEWAL / 5, self.systems.stop(node)).await??)
        }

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

    pub(super) async fn healthy_watch_reports_each_write_and_no_error(
        transport: Transport,
    ) -> crate::Result {
        let mut cluster = Cluster::start(transport).await?;
        for version in (1..=300).map(|number| number << 30) {
            let start = Instant::now();
            cluster.write(&IDS, version);
            assert_eq!(cluster.next_report().await, Ok(version));
            assert!(start.elapsed() < 10 * MS);
        }

        sleep(10 * RENEWAL + MS).await;
        assert!(cluster.reports.is_empty());
        for node in cluster.manager.configuration().nodes() {
            assert!(node.last_error().is_none(), "{:?}", node.last_error());
        }

        // One receiver belongs to the replica, and one to the current subscription.
        for sender in &*cluster.stored.lock().unwrap() {
            assert_eq!(sender.receiver_count(), 2);
        }

        cluster.manager.close();
        assert_eq!(cluster.watch.await?.kind(), QuorumCallErrorKind::Closed);
        Ok(())
    }

    pub(super) async fn watch_survives_a_rolling_restart(transport: Transport) -> crate::Result {
        let mut cluster = Cluster::start(transport).await?;
        for (version, node) in (1..).zip(IDS.repeat(2)) {
            sleep(100 * MS).await;
            cluster.stop(node).await?;
            cluster.systems.start(node).await?;

            // The current subscription has no stream from the restarted replica.
            let next = IDS[(index(node) + 1) % IDS.len()];
            let start = Instant::now();
            cluster.write(&[node, next], version);
            assert_eq!(cluster.next_version().await, version);
            assert!(start.elapsed() <= RENEWAL);
        }
        Ok(())
    }

    pub(super) async fn lost_majority_is_reported(transport: Transport) -> crate::Result {
        let mut cluster = Cluster::start(transport).await?;
        sleep(100 * MS).await;
        cluster.stop(IDS[0]).await?;
        cluster.stop(IDS[1]).await?;
        sleep(MS).await;
        let report = cluster.reports.try_recv();
        assert_eq!(report, Ok(Err(QuorumCallErrorKind::Incomplete)));

        cluster.write(&IDS, 1);
        cluster.systems.start(IDS[0]).await?;
        assert_eq!(cluster.next_version().await, 1);

        cluster.systems.cut(IDS[0], CLIENT);
        assert!(cluster.next_report().await.is_err());

        cluster.write(&IDS, 2);
        cluster.systems.heal();
        assert_eq!(cluster.next_version().await, 2);
        Ok(())
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    use crate::recipes::{MAX_RESPONSES, TRANSPORTS};

    for transport in TRANSPORTS {
        restarts::healthy_watch_reports_each_write_and_no_error(transport).await?;
        restarts::watch_survives_a_rolling_restart(transport).await?;
        restarts::lost_majority_is_reported(transport).await?;

        orders::check(|quorums| Watcher { quorums }, transport, MAX_RESPONSES).await;

        // The guide's shared spec has a copy of the function.
        orders::check(|quorums| Majority { quorums }, transport, 3).await;
    }
    Ok(())
}
