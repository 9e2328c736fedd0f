//! Starts the replicas and clients of a workload, and runs its activities.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use futures::channel::mpsc;
use futures::future::try_join_all;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, Server, Transport};
use tokio::time::{Instant, sleep_until};

use crate::activity::Run;
use crate::replica::{Handled, Replica, Shared};
use crate::store::store_gorums::{StoreConfiguration, StoreReplicaServer};
use crate::{Client, Freeze, Outcome, Process, Workload};

/// The first replica, as a client of all replicas.
const LEADER: Client = Client {
    host: 100,
    megabits: 1000,
    delay_ms: 1,
};

/// The time in which watches register, before the activities start.
const SETUP_MS: u32 = 500;

pub(crate) fn ms(millis: u32) -> Duration {
    Duration::from_millis(millis.into())
}

/// Returns the outcome of each activity.
pub(crate) async fn run(workload: &Workload) -> Vec<Outcome> {
    let shared = Arc::new(Shared {
        activities: Vec::from_iter(workload.activities.iter().map(|_| Handled::default())),
        ..Shared::default()
    });
    let mut network = Network::start(workload, &shared);
    let leader = network.connect(Process::Replica(0), LEADER).await;
    shared
        .peers
        .get_or_init(|| StoreConfiguration::new(leader.configuration()));
    let mut managers = Vec::new();
    for (index, client) in workload.clients.iter().enumerate() {
        managers.push(network.connect(Process::Client(index), *client).await);
    }

    let start = Instant::now() + ms(SETUP_MS);
    let tasks = (0..).zip(&workload.activities).map(|(index, activity)| {
        let start = start + ms(activity.start_ms);
        let run = Run::new(index, &managers[activity.client], &shared, start);
        tokio::spawn(run.measure(activity.kind))
    });
    let outcomes = try_join_all(tasks);
    if let Some(freeze) = workload.freeze {
        network.freeze(freeze, start).await;
    }
    outcomes.await.expect("no activity panics")
}

struct Network {
    transport: Transport,
    listeners: Vec<mpsc::UnboundedSender<io::Result<Socket>>>,
    /// Each link, with the processes at its ends.
    links: Vec<([Process; 2], Link)>,
    last_port: Arc<AtomicU16>,
}

impl Network {
    /// Starts the replicas.
    fn start(workload: &Workload, shared: &Arc<Shared>) -> Self {
        let listeners = (0..workload.replicas).map(|_| {
            let (listener, incoming) = mpsc::unbounded();
            let server = Server::new(StoreReplicaServer::new(Replica::new(shared)));
            let server = server.memory_budget(workload.memory_budget_mib << 20);
            tokio::spawn(server.serve_connections(incoming, pending()));
            listener
        });
        Self {
            transport: workload.transport,
            listeners: listeners.collect(),
            links: Vec::new(),
            last_port: Arc::default(),
        }
    }

    /// Connects `client` to all replicas. A replica's port is its node id.
    async fn connect(&mut self, process: Process, client: Client) -> Manager {
        let mut routes = Vec::new();
        for (index, listener) in self.listeners.iter().enumerate() {
            let link = Link::new()
                .with_rate(u64::from(client.megabits) * 1_000_000)
                .with_delay(ms(client.delay_ms));
            self.links
                .push(([process, Process::Replica(index)], link.clone()));
            routes.push((link, listener.clone()));
        }
        let nodes = (1..=routes.len() as u32).map(|id| (id, format!("10.0.0.1:{id}")));
        let last_port = Arc::clone(&self.last_port);
        let connector = move |address: SocketAddr| {
            let (link, listener) = &routes[usize::from(address.port()) - 1];
            let (near, far) = link.connect();
            let port = last_port.fetch_add(1, Ordering::Relaxed);
            let far = far.with_peer_address(([10, 0, 1, client.host], port).into());
            listener.unbounded_send(Ok(far)).expect("the replica runs");
            ready(io::Result::Ok(near))
        };
        let builder = Manager::builder().nodes(nodes).transport(self.transport);
        builder
            .connector(connector)
            .connect()
            .await
            .expect("the replicas run")
    }

    async fn freeze(&self, freeze: Freeze, start: Instant) {
        let end_ms = freeze.start_ms + freeze.duration_ms;
        for (at_ms, is_paused) in [(freeze.start_ms, true), (end_ms, false)] {
            sleep_until(start + ms(at_ms)).await;
            for (_, link) in self
                .links
                .iter()
                .filter(|(ends, _)| ends.contains(&freeze.process))
            {
                link.set_paused(is_paused);
                link.reversed().set_paused(is_paused);
            }
        }
    }
}
