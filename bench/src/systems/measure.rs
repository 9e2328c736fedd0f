//! Runs one measurement against fresh replicas.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use gorums_runtime::Manager;
use serde::Serialize;
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use super::candidate::{Candidate, Client};
use super::groups::Sharding;
use super::idle::Idle;
use super::replica::CLUSTER;
use super::replicas::Replicas;
use crate::args::{self, Serves};
use crate::error::Error;
use crate::load::using;
use crate::stats::{Measured, Tally, Used};

/// The key of commands that conflict.
const SHARED: &str = "shared";

/// The number of clients that write all keys before a measurement.
const FILLING_CLIENTS: u64 = 256;

/// The time allowed for requests to arrive after their command has completed.
const ARRIVAL: Duration = Duration::from_millis(20);

/// The replica count, client count, value size, key count and group count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Setting {
    pub(super) n: u16,
    pub(super) payload: usize,
    pub(super) clients: u32,
    pub(super) keys: Option<u64>,
    #[serde(flatten)]
    pub(super) sharding: Option<Sharding>,
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            n,
            payload,
            clients,
            keys,
            sharding,
        } = self;
        let s = if *clients == 1 { "" } else { "s" };
        write!(f, "n = {n}, {payload} B, {clients} client{s}")?;
        if let Some(sharding) = sharding {
            write!(f, ", {sharding}")?;
        }
        keys.map_or(Ok(()), |keys| write!(f, ", {keys} keys"))
    }
}

/// The results of one measurement.
#[derive(Clone)]
pub(super) struct Measurement {
    pub(super) measured: Measured,
    /// Requests received by the replicas per command, if counted.
    pub(super) messages: Option<f64>,
    pub(super) idle: Option<Idle>,
}

/// Flags that tell clients when to record commands and when to stop.
#[derive(Default)]
struct Phase {
    counts: AtomicBool,
    ended: AtomicBool,
}

/// Measures a system. `dir` is where the replicas' files are, if they have any.
pub(super) fn measure(
    args: &args::Systems,
    candidate: &dyn Candidate,
    setting: Setting,
    dir: Option<&Path>,
) -> Result<Measurement, Error> {
    let serves = candidate.serves();
    let sharding = setting.sharding.filter(|_| serves != Serves::Floor);
    let mut replicas = Replicas::start(serves, setting.n, sharding, dir)?;

    let mut idle = None;
    let mut idle_requests = 0;
    if let Some(sharding) = sharding {
        idle = Some(Idle::measure(
            &replicas,
            sharding,
            args.duration.div_ceil(2),
        )?);
        idle_requests = replicas.requests()?.unwrap_or(0);
    }

    let runtime = Builder::new_multi_thread()
        .worker_threads(args.threads.into())
        .enable_all()
        .build()
        .map_err(Error::Runtime)?;
    let tallies: Vec<_> = (0..setting.clients).map(|_| Tally::new()).collect();
    let clients = clients(args, candidate, setting, &replicas, &tallies);
    let (used, commands) = runtime.block_on(clients)?;
    let requests = replicas.requests()?;
    let calls = Tally::sum(&tallies);
    if calls.latencies.is_empty() {
        return Err(Error::NoCommand {
            system: candidate.name(),
            error: calls
                .error
                .unwrap_or_else(|| "none completed in time".to_string()),
        });
    }
    Ok(Measurement {
        measured: Measured::new(calls, used),
        messages: requests.map(|requests| (requests - idle_requests) as f64 / commands as f64),
        idle,
    })
}

/// Runs the clients. Returns the resources used by the recorded commands, and the number of all
/// commands, recorded or not.
async fn clients(
    args: &args::Systems,
    candidate: &dyn Candidate,
    setting: Setting,
    replicas: &Replicas,
    tallies: &[Tally],
) -> Result<(Used, u64), Error> {
    let nodes = replicas
        .peers()
        .iter()
        .map(|peer| (peer.id, &*peer.address));
    let mut builder = Manager::builder().nodes(nodes);
    if replicas.is_durable() {
        builder = builder.cluster(CLUSTER);
    }
    let manager = match candidate.serves() {
        Serves::Etcd => builder.connect_lazy().await?,
        _ => builder.connect().await?,
    };

    let sessions = (1..).zip(tallies).map(|(id, tally)| Session {
        client: candidate.client(id, &manager),
        conflicts: candidate.conflicts(),
        keys: setting.keys,
        own_key: format!("client {id}"),
        value: "v".repeat(setting.payload),
        tally: tally.clone(),
    });
    let sessions: Vec<_> = sessions.collect();
    // The first commands may be slow, for example while a leader is elected.
    let first = try_join_all(sessions.iter().map(Session::execute)).await;
    let no_command = |error| Error::NoCommand {
        system: candidate.name(),
        error,
    };
    let first = first.map_err(no_command)?.len() as u64;
    let filled = fill(candidate, setting, &manager)
        .await
        .map_err(no_command)?;
    let phase = Arc::<Phase>::default();
    let mut running = JoinSet::new();
    for session in sessions {
        running.spawn(session.run(Arc::clone(&phase)));
    }
    tokio::time::sleep(Duration::from_millis(args.warmup)).await;
    let duration = Duration::from_millis(args.duration);
    let used = using(duration, || replicas.cpu(), &phase.counts, tallies).await;
    phase.ended.store(true, Ordering::Relaxed);
    let commands = running.join_all().await.into_iter().sum::<u64>() + first + filled;
    tokio::time::sleep(ARRIVAL).await;
    manager.close();
    Ok((used, commands))
}

/// Executes a command on each key, and returns their number.
async fn fill(
    candidate: &dyn Candidate,
    setting: Setting,
    manager: &Manager,
) -> Result<u64, String> {
    let has_state = candidate.serves() != Serves::Floor;
    let keys = setting.keys.filter(|_| has_state).unwrap_or(0);
    let value = "v".repeat(setting.payload);
    let fill_from = async |first: u64| {
        let id = u64::from(setting.clients) + 1 + first;
        let client = candidate.client(id, manager);
        for number in (first..keys).step_by(FILLING_CLIENTS as usize) {
            client.execute(&key(number), &value).await?;
        }
        Ok::<_, String>(())
    };
    try_join_all((0..keys.min(FILLING_CLIENTS)).map(fill_from)).await?;
    Ok(keys)
}

fn key(number: u64) -> String {
    format!("key {number}")
}

/// One client and its workload.
struct Session {
    client: Box<dyn Client>,
    conflicts: f64,
    keys: Option<u64>,
    own_key: String,
    value: String,
    tally: Tally,
}

impl Session {
    /// Executes one command.
    async fn execute(&self) -> Result<(), String> {
        let random = self.keys.map(|keys| key(fastrand::u64(..keys)));
        let key = if fastrand::f64() < self.conflicts {
            SHARED
        } else {
            random.as_ref().unwrap_or(&self.own_key)
        };
        self.client.execute(key, &self.value).await
    }

    /// Executes commands sequentially, and returns their number.
    async fn run(self, phase: Arc<Phase>) -> u64 {
        let mut commands = 0;
        let mut start = Instant::now();
        while !phase.ended.load(Ordering::Relaxed) {
            let outcome = self.execute().await;
            let end = Instant::now();
            if phase.counts.load(Ordering::Relaxed) {
                self.tally.take(end - start, outcome);
            }
            start = end;
            commands += 1;
            tokio::task::coop::consume_budget().await;
        }
        commands
    }
}
