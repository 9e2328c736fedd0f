//! The command line.

pub(crate) mod links;
pub(crate) mod throughput;

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::ArgPredicate;
use clap::{Args as ClapArgs, Parser, Subcommand, ValueEnum};
use harness::peer::Peer;
use serde::Serialize;

use crate::error::Error;

/// Benchmarks quorum calls over node streams and plain gRPC against four baselines: a hand-written
/// tonic client, bare tonic streams, tarpc and raw TCP.
#[derive(Debug, Parser)]
#[command(name = "gorums-bench", version)]
pub(crate) struct Args {
    /// The benchmark to run
    #[command(subcommand)]
    pub(crate) mode: Mode,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
pub(crate) enum Mode {
    /// Run a server for the systems of `run`, until interrupted
    Server(Server),
    /// Measure one system
    Run(Run),
    /// Measure the client's memory usage with many calls in flight
    Memory(Memory),
    /// Measure all systems except tarpc, and compare them
    Compare(Compare),
    /// Measure the tables of calls per second in docs/benchmarks.md
    Throughput(throughput::Throughput),
    /// Measure calls on slow and distant links, with crashing replicas and under overload
    Links(links::Links),
    /// Measure calls between peers: local, nested, reverse, all-to-all, and during a snapshot
    /// transfer
    Peers(Peers),
    /// Measure the overhead of metrics; requires --features metrics
    Metrics(Metrics),
    /// Compare broadcast, thrifty and hedged quorum calls while some replies are delayed
    Thrifty(Thrifty),
    /// Compare each example protocol with its floor: the same messages, sent to no-op handlers
    Systems(Systems),
    /// Run one replica of a replicated system until standard input is closed
    #[command(hide = true)]
    Replica(Replica),
}

impl Mode {
    /// Returns whether the subcommand measures anything but tarpc.
    pub(crate) fn may_measure_h2(&self) -> bool {
        match self {
            Self::Server(_) | Self::Replica(_) => false,
            Self::Run(Run { system, .. }) | Self::Memory(Memory { system, .. }) => {
                system.tarpc_handlers().is_none()
            }
            _ => true,
        }
    }
}

/// Arguments of `systems`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Systems {
    /// Systems to measure
    #[arg(long, value_enum, value_name = "SYSTEM,...", value_delimiter = ',', default_values_t = Replicated::BUILT_IN)]
    #[arg(default_value_if("groups", ArgPredicate::IsPresent, "openraft"))]
    pub(crate) systems: Vec<Replicated>,

    /// Replica counts
    #[arg(short, long, value_name = "N,...", value_delimiter = ',', default_values_t = [3, 5], value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) n: Vec<u16>,

    /// Value sizes, in bytes
    #[arg(short, long, value_name = "BYTES,...", value_delimiter = ',', default_values_t = [16, 1024])]
    pub(crate) payload: Vec<usize>,

    /// Client counts; each client runs one command at a time, and all share one connection per
    /// replica
    #[arg(short, long, value_name = "N,...", value_delimiter = ',', default_values_t = [1, 64], value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) clients: Vec<u32>,

    /// Number of keys, which are written before each measurement and then chosen at random
    /// [default: one key for each client]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) keys: Option<u64>,

    /// Raft group counts; measures only openraft, with every replica in each group, and adds the
    /// costs of the idle cluster
    #[arg(long, value_name = "N,...", value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "keys")]
    pub(crate) groups: Vec<u32>,

    /// Percentages of EPaxos commands that write a shared key; the rest write a per-client key
    #[arg(long, value_name = "PERCENT,...", value_delimiter = ',', default_values_t = [0, 2, 100], value_parser = clap::value_parser!(u8).range(..=100))]
    pub(crate) conflicts: Vec<u8>,

    /// Where replicas keep their state
    #[arg(long, value_enum, value_name = "STATE,...", value_delimiter = ',', default_values_t = State::ALL)]
    pub(crate) state: Vec<State>,

    /// Directory for the replicas' files, on the disk to measure [default: the temporary directory]
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,

    /// Duration of each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) duration: u64,

    /// Warm-up time before each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 300)]
    pub(crate) warmup: u64,

    /// Number of rounds; each measures every system and its floor, and the medians are reported
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) rounds: u16,

    /// Total client threads; each replica has one thread, plus one for disk I/O
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) threads: u16,

    /// Write the result as JSON to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
}

/// A replicated system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Replicated {
    /// Atomic registers: writes and reads
    Abd,
    /// Egalitarian Paxos: writes to a map, at each conflict rate
    Epaxos,
    /// Raft: writes to a map
    Raft,
    /// The openraft store: writes over node streams and over plain tonic; in memory only
    Openraft,
    /// etcd, which must be in PATH: writes; on disk only
    Etcd,
}

impl Replicated {
    pub(crate) const BUILT_IN: [Self; 4] = [Self::Abd, Self::Epaxos, Self::Raft, Self::Openraft];
}

/// Where a replica keeps its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    /// In memory
    Memory,
    /// In a file, with an fsync before each reply that requires durability
    Disk,
}

impl State {
    pub(crate) const ALL: [Self; 2] = [Self::Memory, Self::Disk];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Disk => "disk",
        }
    }
}

/// Arguments of `replica`.
#[derive(Clone, Debug, PartialEq, Eq, ClapArgs)]
pub(crate) struct Replica {
    /// The protocol to serve
    #[arg(long, value_enum)]
    pub(crate) serves: Serves,

    /// The replica's id
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) id: u32,

    /// The ids and addresses of all replicas
    #[arg(
        long,
        value_name = "ID=HOST:PORT,...",
        value_delimiter = ',',
        required = true
    )]
    pub(crate) peers: Vec<Peer>,

    /// Number of openraft groups, with their leaders spread over the replicas
    #[arg(long, value_name = "N")]
    pub(crate) groups: Option<u32>,

    /// The ids and addresses at which the replicas run tonic's own server
    #[arg(
        long,
        value_name = "ID=HOST:PORT,...",
        value_delimiter = ',',
        requires = "groups"
    )]
    pub(crate) tonic_peers: Vec<Peer>,

    /// The state file [default: keep the state in memory]
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}

/// The protocol that a replica serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Serves {
    /// Atomic registers
    Abd,
    /// Egalitarian Paxos
    Epaxos,
    /// Raft
    Raft,
    /// The openraft store over node streams
    Openraft,
    /// The openraft store over node streams, with MessagePack
    OpenraftMessagePack,
    /// The openraft store over plain tonic
    TonicRaft,
    /// No-op handlers
    Floor,
    /// etcd, which is a program of its own
    #[value(skip)]
    Etcd,
}

/// Arguments of `peers`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Peers {
    /// How long to measure each type of call, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) duration: u64,

    /// Warm-up time before each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 300)]
    pub(crate) warmup: u64,

    /// Payload size, in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 16)]
    pub(crate) payload: usize,

    /// Snapshot size, in MiB
    #[arg(long, value_name = "MIB", default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) snapshot: u32,

    /// Worker threads, shared by all peers
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) threads: u16,
}

/// Arguments of `metrics`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Metrics {
    /// Duration of each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) duration: u64,

    /// Warm-up time before each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 150)]
    pub(crate) warmup: u64,

    /// Number of rounds; each measures calls with and without metrics
    #[arg(long, value_name = "N", default_value_t = 15, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) rounds: u16,

    /// Server counts
    #[arg(short, long, value_name = "N,...", value_delimiter = ',', default_values_t = [3, 9], value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) n: Vec<u16>,

    /// Calls in flight
    #[arg(short, long, value_name = "N,...", value_delimiter = ',', default_values_t = [1, 64], value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) concurrency: Vec<u32>,

    /// Payload size, in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 16)]
    pub(crate) payload: usize,

    /// Client threads
    #[arg(long, value_name = "N", default_value_t = 2)]
    pub(crate) threads: u16,
}

/// Arguments of `thrifty`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Thrifty {
    /// How long to measure each kind of call in each round, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) duration: u64,

    /// Warm-up time before each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 300)]
    pub(crate) warmup: u64,

    /// Number of rounds; each measures every kind of call, and the results are pooled
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) rounds: u16,

    /// Number of replicas
    #[arg(short, long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) n: u16,

    /// Payload size, in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 16)]
    pub(crate) payload: usize,

    /// Calls in flight (closed loop)
    #[arg(short, long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) concurrency: u32,

    /// Fraction of each replica's replies to delay, from 0 to 1
    #[arg(long, value_name = "SHARE", default_value_t = 0.01, value_parser = share)]
    pub(crate) late_share: f64,

    /// Delay of a late reply, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 20)]
    pub(crate) late_by: u64,

    /// Latency quantile of a node after which a call hedges, strictly between 0 and 1
    #[arg(long, value_name = "SHARE", default_value_t = 0.95, value_parser = percentile)]
    pub(crate) hedge_at: f64,

    /// Average number of hedged requests allowed per call
    #[arg(long, value_name = "SHARE", default_value_t = 0.1, value_parser = share)]
    pub(crate) hedge_budget: f64,

    /// Maximum burst of hedged requests
    #[arg(long, value_name = "N", default_value_t = 10)]
    pub(crate) hedge_burst: u32,

    /// Random seed that selects the late replies
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(crate) seed: u64,

    /// Worker threads, shared by the client and all replicas
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) threads: u16,
}

/// Returns an option's value as written on the command line.
pub(crate) fn name(value: impl ValueEnum) -> String {
    let value = value.to_possible_value();
    value.map_or_else(String::new, |value| value.get_name().to_string())
}

/// Parses a fraction from 0 to 1.
fn share(text: &str) -> Result<f64, String> {
    let share: f64 = text.parse().map_err(|_| "not a number".to_string())?;
    if (0.0..=1.0).contains(&share) {
        Ok(share)
    } else {
        Err(format!("{text} is not in 0..=1"))
    }
}

/// Parses a fraction strictly between 0 and 1.
fn percentile(text: &str) -> Result<f64, String> {
    let share = share(text)?;
    if share > 0.0 && share < 1.0 {
        Ok(share)
    } else {
        Err(format!("{text} is not strictly between 0 and 1"))
    }
}

/// Arguments of `server`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Server {
    /// Listen address for gRPC and node streams; port 0 picks a free port
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:0")]
    pub(crate) addr: String,

    /// Listen address for raw TCP; port 0 picks a free port
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:0")]
    pub(crate) tcp_addr: String,

    /// Listen address for tonic's own server, which the baselines call; printed last
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) tonic_addr: Option<String>,

    /// Delay of each reply, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 0)]
    pub(crate) delay: u64,

    /// Number of replicas to serve, each on its own addresses; more than one requires port 0
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) replicas: u16,

    /// Server threads
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) threads: u16,

    /// Record metrics for all calls; requires --features metrics
    #[arg(long)]
    pub(crate) metrics: bool,

    /// Also serve `--call ordered-job` and `concurrent-job`; their interceptor slows down all calls
    #[arg(long)]
    pub(crate) jobs: bool,

    /// Serve tarpc at --tcp-addr, instead of raw frames; requires --features tarpc
    #[arg(long, value_enum, value_name = "HANDLERS")]
    pub(crate) tarpc: Option<TarpcHandlers>,

    /// Require mutual TLS, with the self-signed certificate and key in this PEM file
    #[arg(long, value_name = "FILE")]
    pub(crate) tls: Option<PathBuf>,
}

/// The tasks in which a tarpc server runs its handlers. The faster choice depends on the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TarpcHandlers {
    /// Concurrently, in the connection's task
    Inline,
    /// In a task per request
    Spawned,
}

/// The default timeout of a call. It is long, so that no call fails in a measurement.
pub(crate) const TIMEOUT_MS: u64 = 30_000;

/// The default number of a client's threads.
const CLIENT_THREADS: u16 = 2;

/// Arguments shared by `run`, `memory` and `compare`.
#[derive(Clone, Debug, PartialEq, Eq, ClapArgs)]
pub(crate) struct Setup {
    /// gRPC addresses of running servers [default: spawn local server processes]
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub(crate) remotes: Vec<String>,

    /// Raw TCP addresses of the servers in --remotes
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub(crate) tcp_remotes: Vec<String>,

    /// Addresses at which the servers in --remotes run tonic's own server [default: --remotes]
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub(crate) tonic_remotes: Vec<String>,

    /// Process ids of the servers in --remotes, to measure their CPU time if they are local
    #[arg(long, value_name = "PID,...", value_delimiter = ',')]
    pub(crate) pids: Vec<u32>,

    /// Serve all replicas with the same delay from one process; with more processes than cores,
    /// scheduling dominates
    #[arg(long, conflicts_with = "remotes")]
    pub(crate) one_process: bool,

    /// Duration of each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) duration: u64,

    /// Warm-up time before each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 150)]
    pub(crate) warmup: u64,

    /// Client threads; 0 selects tokio's current-thread runtime
    #[arg(long, value_name = "N", default_value_t = CLIENT_THREADS)]
    pub(crate) threads: u16,

    /// Record metrics in the client and in spawned servers; requires --features metrics
    #[arg(long)]
    pub(crate) metrics: bool,

    /// Timeout of each call, in milliseconds; 0 sets none. Bare streams and raw TCP have no
    /// timeouts
    #[arg(long, value_name = "MS", default_value_t = TIMEOUT_MS)]
    pub(crate) timeout: u64,

    /// Use mutual TLS, with the self-signed certificate and key in this PEM file; only for
    /// gorums-rs, and not for `compare`
    #[arg(long, value_name = "FILE")]
    pub(crate) tls: Option<PathBuf>,

    /// Whether spawned servers get `--jobs`. It follows from the type of call.
    #[arg(skip)]
    pub(crate) jobs: bool,

    /// The `--tarpc` of spawned servers. It follows from the system.
    #[arg(skip)]
    pub(crate) tarpc: Option<TarpcHandlers>,
}

impl Setup {
    /// Returns the defaults of the command line, which spawn local servers.
    pub(crate) fn local(duration: u64, warmup: u64) -> Self {
        Self {
            remotes: Vec::new(),
            tcp_remotes: Vec::new(),
            tonic_remotes: Vec::new(),
            pids: Vec::new(),
            one_process: false,
            duration,
            warmup,
            threads: CLIENT_THREADS,
            metrics: false,
            timeout: TIMEOUT_MS,
            tls: None,
            jobs: false,
            tarpc: None,
        }
    }

    pub(crate) fn timeout(&self) -> Option<Duration> {
        (self.timeout > 0).then(|| Duration::from_millis(self.timeout))
    }
}

/// Arguments of `run`.
#[derive(Clone, Debug, PartialEq, Eq, ClapArgs)]
pub(crate) struct Run {
    #[command(flatten)]
    pub(crate) setup: Setup,

    /// The system to measure
    #[arg(long, value_enum, default_value_t = System::Streams)]
    pub(crate) system: System,

    /// The type of call
    #[arg(long, value_enum, default_value_t = Call::Quorum)]
    pub(crate) call: Call,

    /// Number of servers
    #[arg(short, long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) n: u16,

    /// Quorum size [default: a majority]
    #[arg(short, long, value_name = "N")]
    pub(crate) quorum: Option<u16>,

    /// Payload size, in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 16)]
    pub(crate) payload: usize,

    /// Calls in flight (closed loop)
    #[arg(short, long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "rate")]
    pub(crate) concurrency: u32,

    /// Calls to start per second, whether or not earlier calls have completed (open loop)
    #[arg(short, long, value_name = "PER_SECOND", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) rate: Option<u64>,

    /// Delay the replies of one server by this many milliseconds
    #[arg(long, value_name = "MS", default_value_t = 0)]
    pub(crate) slow: u64,

    /// Write the result as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

impl Run {
    /// Returns the quorum size for `n` servers.
    pub(crate) fn quorum_of(&self, n: usize) -> Result<usize, Error> {
        match self.quorum {
            None => Ok(majority(n)),
            Some(quorum) if (1..=n).contains(&quorum.into()) => Ok(quorum.into()),
            Some(quorum) => Err(Error::Quorum { quorum, n }),
        }
    }
}

/// Returns the size of a majority of `n`.
pub(crate) fn majority(n: usize) -> usize {
    n / 2 + 1
}

/// Arguments of `memory`.
#[derive(Clone, Debug, PartialEq, Eq, ClapArgs)]
pub(crate) struct Memory {
    #[command(flatten)]
    pub(crate) setup: Setup,

    /// The system to measure
    #[arg(long, value_enum, default_value_t = System::Streams)]
    pub(crate) system: System,

    /// Number of servers
    #[arg(short, long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) n: u16,

    /// Payload size, in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 16)]
    pub(crate) payload: usize,

    /// Calls in flight
    #[arg(short, long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) calls: u32,

    /// Write the result as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `compare`.
#[derive(Clone, Debug, ClapArgs)]
pub(crate) struct Compare {
    #[command(flatten)]
    pub(crate) setup: Setup,

    /// Server counts
    #[arg(short, long, value_name = "N,...", value_delimiter = ',', default_values_t = [3, 5, 9])]
    pub(crate) n: Vec<u16>,

    /// Payload sizes, in bytes
    #[arg(short, long, value_name = "BYTES,...", value_delimiter = ',', default_values_t = [16, 1024, 65536])]
    pub(crate) payload: Vec<usize>,

    /// Calls in flight
    #[arg(short, long, value_name = "N,...", value_delimiter = ',', default_values_t = [1, 64])]
    pub(crate) concurrency: Vec<u32>,

    /// Number of rounds; the medians are reported
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) rounds: u16,

    /// Skip the open-loop measurement, which runs at half the slowest system's throughput
    #[arg(long)]
    pub(crate) no_open_loop: bool,

    /// Skip the measurements of options, of a slow replica and of memory
    #[arg(long)]
    pub(crate) no_extras: bool,

    /// Write the result as JSON to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,

    /// Write plots to this SVG file
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,
}

/// A system under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    /// gorums-rs over node streams
    Streams,
    /// gorums-rs over node streams that stay on HTTP/2
    Http2,
    /// gorums-rs over plain gRPC
    Grpc,
    /// A hand-written tonic client: `FuturesUnordered` over unary calls
    Tonic,
    /// One bare tonic stream per server: the baseline for the overhead of node streams
    Bare,
    /// Raw TCP frames
    Tcp,
    /// tarpc, with handlers in the connection's task; requires --features tarpc. Running servers
    /// need --tarpc, and must be listed in both --remotes and --tcp-remotes
    Tarpc,
    /// Like tarpc, but spawned servers run a task per request
    TarpcSpawned,
    /// No calls: the overhead of the benchmark itself
    Idle,
}

impl System {
    /// The systems that call servers, except tarpc, which needs a build of its own.
    pub(crate) const ALL: [Self; 5] = [
        Self::Streams,
        Self::Grpc,
        Self::Tonic,
        Self::Bare,
        Self::Tcp,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Streams => "node streams",
            Self::Http2 => "node streams over HTTP/2",
            Self::Grpc => "plain gRPC",
            Self::Tonic => "tonic by hand",
            Self::Bare => "bare",
            Self::Tcp => "raw TCP",
            Self::Tarpc => "tarpc",
            Self::TarpcSpawned => "tarpc, spawned",
            Self::Idle => "nothing",
        }
    }

    /// Returns how the servers run their handlers, if the system is tarpc.
    pub(crate) fn tarpc_handlers(self) -> Option<TarpcHandlers> {
        match self {
            Self::Tarpc => Some(TarpcHandlers::Inline),
            Self::TarpcSpawned => Some(TarpcHandlers::Spawned),
            _ => None,
        }
    }
}

/// A type of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Call {
    /// A quorum call
    Quorum,
    /// A quorum call with a separate request for each node
    PerNode,
    /// A quorum call that is sent at once, and awaited later
    Future,
    /// A correctable call, awaited to its final level
    Correctable,
    /// A call to the first node
    Rpc,
    /// A one-way call to all nodes
    Multicast,
    /// A one-way call to the first node
    Unicast,
    /// A quorum read on `proto.Storage`, the service of the Go Gorums storage example
    StorageRead,
    /// A quorum write of a payload-sized value on `proto.Storage`
    StorageWrite,
    /// A quorum call that passes an interceptor, and whose ordered handler checks a token and
    /// awaits a worker; servers at --remotes need --jobs, and tonic needs --tonic-remotes
    OrderedJob,
    /// Like ordered-job, but with a concurrent handler; only node streams order their handlers
    ConcurrentJob,
}

impl Call {
    pub(crate) fn is_job(self) -> bool {
        matches!(self, Self::OrderedJob | Self::ConcurrentJob)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Quorum => "quorum call",
            Self::PerNode => "call with a request for each node",
            Self::Future => "future",
            Self::Correctable => "correctable",
            Self::Rpc => "call to one node",
            Self::Multicast => "multicast",
            Self::Unicast => "unicast",
            Self::StorageRead => "storage read",
            Self::StorageWrite => "storage write",
            Self::OrderedJob => "ordered job",
            Self::ConcurrentJob => "concurrent job",
        }
    }
}
