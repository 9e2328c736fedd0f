//! Replicas that take large requests, and whose buffers a test can fill quickly.

use std::array::from_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gorums_runtime::server::StreamLimits;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Context, Manager, ManagerBuilder, Server, Transport};
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;
use tonic::Status;

use crate::MS;
use crate::courier::MIB;
use crate::generated::courier::depot_gorums::{
    DepotConfiguration, DepotReplica, DepotReplicaServer,
};
use crate::generated::courier::{Parcel, Task};

/// The bytes that a client queues for each node.
pub const QUEUE_BYTES: usize = 2 * MIB;

/// A replica that stores one parcel at a time. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Depot {
    is_hung: watch::Sender<bool>,
    /// The time for storing a parcel. Its lock stands for the disk.
    pace: Arc<Mutex<Duration>>,
    stored: Arc<AtomicUsize>,
}

impl Depot {
    /// Blocks the handlers of all parcels with [`Task::Wait`], or lets them continue.
    pub fn set_hung(&self, is_hung: bool) {
        self.is_hung.send_replace(is_hung);
    }

    /// Sets the time for storing a parcel.
    pub async fn set_pace(&self, pace: Duration) {
        *self.pace.lock().await = pace;
    }

    /// Returns the number of parcels that were stored.
    pub fn stored(&self) -> usize {
        self.stored.load(Ordering::Relaxed)
    }
}

impl DepotReplica for Depot {
    async fn store(&self, _: &Context, parcel: Parcel) -> Result<Parcel, Status> {
        if parcel.try_task() == Ok(Task::Wait) {
            let mut is_hung = self.is_hung.subscribe();
            let resumed = is_hung.wait_for(|is_hung| !is_hung).await.is_ok();
            assert!(resumed, "the depot holds the sender");
        }

        let pace = self.pace.lock().await;
        if !pace.is_zero() {
            sleep(*pace).await;
        }
        self.stored.fetch_add(1, Ordering::Relaxed);
        Ok(Parcel::default())
    }

    async fn broadcast(&self, ctx: &Context, parcel: Parcel) {
        self.store(ctx, parcel).await.expect("it does not fail");
    }

    async fn broadcast_stream(&self, ctx: &Context, parcel: Parcel) {
        self.broadcast(ctx, parcel).await;
    }

    async fn deliver(&self, ctx: &Context, parcel: Parcel) {
        self.broadcast(ctx, parcel).await;
    }
}

/// Three replicas, with the ids 1 to 3.
#[derive(Debug)]
pub struct Depots {
    /// The replicas.
    pub replicas: [Depot; 3],
    /// The link to each replica.
    pub links: [Link; 3],
    /// Their servers.
    pub servers: Servers,
}

impl Depots {
    /// Starts the replicas behind links with a round trip of 2 ms.
    pub fn start() -> Self {
        Self::behind(from_fn(|_| Link::new().with_delay(MS)))
    }

    /// Starts the replicas behind `links`.
    pub fn behind(links: [Link; 3]) -> Self {
        let replicas: [Depot; 3] = from_fn(|_| Depot::default());
        let servers = replicas.clone().map(|replica| {
            Server::new(DepotReplicaServer::new(replica))
                .stream_limits(StreamLimits::default().backlog(16_384, MIB))
                .window_size(MIB)
                .memory_budget(16 * MIB)
        });
        let servers = Servers::start(servers.into_iter().zip(links.clone()));
        Self {
            replicas,
            links,
            servers,
        }
    }

    /// Connects a client over `transport`.
    pub async fn connect(&self, transport: Transport) -> (Manager, DepotConfiguration) {
        self.connect_with(|builder| builder.transport(transport))
            .await
    }

    /// Connects a client with the options that `configure` sets.
    pub async fn connect_with(
        &self,
        configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder,
    ) -> (Manager, DepotConfiguration) {
        let builder = self.servers.client().queue_limit(16_384, QUEUE_BYTES);
        let manager = configure(builder).connect().await.expect("all are up");
        let depots = DepotConfiguration::new(manager.configuration());
        (manager, depots)
    }

    /// Returns the number of parcels that each replica has stored.
    pub fn stored(&self) -> [usize; 3] {
        self.replicas.each_ref().map(Depot::stored)
    }
}
