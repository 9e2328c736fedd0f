//! Replicas with one disk each, behind links with a delay.

use std::array::from_fn;
use std::future::ready;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::{Either, join_all};
use gorums_runtime::server::Semaphore;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{
    CallOptions, Context, Manager, ManagerBuilder, NodeId, Server, Thrifty, Transport,
};
use tokio::time::{Instant, sleep, sleep_until};
use tonic::{Code, Status};

use crate::MS;
use crate::generated::disk::Job;
use crate::generated::disk::disk_gorums::{DiskConfiguration, DiskReplica, DiskReplicaServer};

/// The timeout of a client's calls.
pub const TIMEOUT: Duration = Duration::from_millis(500);
/// A delay that outlasts any test.
pub const FOREVER: Duration = Duration::from_secs(86_400);
/// A job that takes no time.
pub const EMPTY: Job = Job {
    disk_ms: 0,
    wait_ms: 0,
};
/// The ids of a cluster of three.
pub const IDS: [NodeId; 3] = [NodeId::new(1), NodeId::new(2), NodeId::new(3)];

/// Returns the ids of a cluster's nodes.
pub fn ids<const N: usize>() -> [NodeId; N] {
    from_fn(|index| NodeId::new(index as u32 + 1))
}

/// The faults and the history of one replica.
#[derive(Debug, Default)]
pub struct State {
    /// An extra delay for each request.
    pub delay: Duration,
    /// An extra delay for each request, during which the next one may start.
    pub release_for: Duration,
    /// An extra time on the disk, for each job that uses it.
    pub disk_delay: Duration,
    /// The job of each request.
    pub jobs: Vec<Job>,
    /// The codes with which the next requests fail.
    pub failures: Vec<Code>,
    /// The arrival time and remaining timeout of each request.
    pub requests: Vec<(Instant, Option<Duration>)>,
    /// The number of requests that were cancelled before their handler returned.
    pub cancelled: usize,
    /// The number of one-way messages that were handled without an error.
    pub notes: usize,
    /// Replaces the plain mutex in front of the disk.
    pub semaphore: Option<Semaphore>,
    /// Whether a handler replies as soon as it has the semaphore, and leaves the disk work to a
    /// task.
    pub writes_behind: bool,
    /// The time before which no handler starts its work.
    pub stalled_until: Option<Instant>,
}

#[derive(Clone, Debug, Default)]
struct Replica {
    state: Arc<Mutex<State>>,
    disk: Arc<tokio::sync::Mutex<()>>,
}

impl Replica {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("not poisoned")
    }

    async fn run(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        self.state()
            .requests
            .push((Instant::now(), ctx.remaining()));
        self.state().jobs.push(job);
        let stalled_until = self.state().stalled_until;
        if let Some(end) = stalled_until {
            sleep_until(end).await;
        }
        let release_for = self.state().release_for;
        if !release_for.is_zero() {
            ctx.release();
            sleep(release_for).await;
        }
        if let Some(code) = self.state().failures.pop() {
            return Err(Status::new(code, "injected"));
        }
        let delay = self.state().delay + job.wait_ms * MS;
        if !delay.is_zero() {
            sleep(delay).await;
        }
        if job.disk_ms > 0 {
            let semaphore = self.state().semaphore.clone();
            let _disk = match semaphore {
                Some(semaphore) if self.state().writes_behind => {
                    let held = (semaphore.acquire(ctx).await?, ctx.clone());
                    tokio::spawn(async move {
                        sleep(job.disk_ms * MS).await;
                        drop(held);
                    });
                    return Ok(job);
                }
                Some(semaphore) => Either::Left(semaphore.acquire(ctx).await?),
                None => Either::Right(self.disk.lock().await),
            };
            let disk_delay = self.state().disk_delay;
            sleep(job.disk_ms * MS + disk_delay).await;
        }
        self.state().cancelled += usize::from(ctx.is_cancelled());
        Ok(job)
    }
}

impl DiskReplica for Replica {
    async fn write(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        self.run(ctx, job).await
    }

    async fn read(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        self.run(ctx, job).await
    }

    async fn poll(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        self.run(ctx, job).await
    }

    async fn note(&self, ctx: &Context, job: Job) {
        let result = self.run(ctx, job).await;
        self.state().notes += usize::from(result.is_ok());
    }

    async fn get(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        self.run(ctx, job).await
    }
}

/// `N` replicas, and the options of their clients.
#[derive(Debug)]
pub struct Cluster<const N: usize = 3> {
    replicas: [Replica; N],
    links: [Link; N],
    dials: Arc<[AtomicUsize; N]>,
    servers: Servers,
    builder: ManagerBuilder,
}

impl<const N: usize> Cluster<N> {
    /// Starts a replica for each round trip.
    pub fn start(transport: Transport, round_trips_ms: [u32; N]) -> Self {
        Self::start_with(transport, round_trips_ms, Server::new)
    }

    /// Like [`start`](Self::start), with the servers that `serve` creates.
    pub fn start_with(
        transport: Transport,
        round_trips_ms: [u32; N],
        serve: impl Fn(DiskReplicaServer) -> Server,
    ) -> Self {
        fastrand::seed(1);
        let replicas = from_fn(|_| Replica::default());
        let dials = Arc::new(from_fn(|_| AtomicUsize::new(0)));
        let links = round_trips_ms.map(|ms| Link::new().with_delay(ms * MS / 2));
        let services = replicas.iter().cloned().map(DiskReplicaServer::new);
        let servers = Servers::start(services.map(serve).zip(links.clone()));
        let (hosts, paths, counters) = (servers.clone(), links.clone(), Arc::clone(&dials));
        let builder = Manager::builder()
            .nodes(ids::<N>().map(|id| (id, format!("127.0.0.1:{id}"))))
            .transport(transport)
            .connector(move |address: SocketAddr| {
                let index = usize::from(address.port()) - 1;
                counters[index].fetch_add(1, Ordering::Relaxed);
                ready(hosts.connect(ids::<N>()[index], &paths[index]))
            });
        Self {
            replicas,
            links,
            dials,
            servers,
            builder,
        }
    }

    /// Enables admission control for later clients.
    pub fn with_admission_control(self) -> Self {
        self.configured(ManagerBuilder::admission_control)
    }

    /// Puts a [`Semaphore`] in front of each disk.
    pub fn with_semaphores(self) -> Self {
        (0..N).for_each(|index| self.replica(index).semaphore = Some(Semaphore::new(1)));
        self
    }

    /// Changes the options of later clients.
    pub fn configured(mut self, change: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> Self {
        self.builder = change(self.builder);
        self
    }

    /// Connects a new client that has made no call yet.
    pub async fn connect(&self) -> (Manager, DiskConfiguration) {
        let manager = self.builder.clone().connect().await.expect("all are up");
        let disk = DiskConfiguration::new(manager.configuration());
        (manager, disk)
    }

    /// Connects a new client whose calls have [`TIMEOUT`], and clears the replicas' histories.
    pub async fn client(&self) -> DiskConfiguration {
        let (_, disk) = self.connect().await;
        disk.poll(EMPTY).all().await.expect("all are up");
        self.take_request_counts();
        disk.with_options(CallOptions::inherit().with_timeout(TIMEOUT))
    }

    /// Locks the state of a replica.
    pub fn replica(&self, index: usize) -> MutexGuard<'_, State> {
        self.replicas[index].state()
    }

    /// Stops a replica abruptly.
    pub fn kill(&self, index: usize) {
        self.servers.kill(ids::<N>()[index]);
    }

    /// Drops all traffic to and from a replica, or stops doing so.
    pub fn set_powered_off(&self, index: usize, is_off: bool) {
        self.links[index].set_paused(is_off);
        self.links[index].reversed().set_paused(is_off);
    }

    /// Resets the connections to a replica.
    pub fn reset(&self, index: usize) {
        self.links[index].reset();
    }

    /// Returns the number of attempts to connect to a replica.
    pub fn dials(&self, index: usize) -> usize {
        self.dials[index].load(Ordering::Relaxed)
    }

    /// Returns each replica's number of requests, and clears them.
    pub fn take_request_counts(&self) -> [usize; N] {
        from_fn(|index| std::mem::take(&mut self.replica(index).requests).len())
    }
}

/// Starts a read every 10 ms, expects all to succeed, and returns their sorted latencies.
pub async fn read(disk: &DiskConfiguration, thrifty: &Thrifty, calls: u32) -> Vec<Duration> {
    let calls = (0..calls).map(async |number| {
        sleep(number * 10 * MS).await;
        let start = Instant::now();
        let call = disk.read(EMPTY).with_thrifty(thrifty).majority();
        call.await.expect("a majority is healthy");
        start.elapsed()
    });
    let mut latencies = join_all(calls).await;
    latencies.sort_unstable();
    latencies
}
