//! The echo server that all systems call, and its child processes.

use std::io::{self, BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::TryFutureExt;
use gorums_runtime::server::{Router, StreamLimits, recommended_server};
use gorums_runtime::{Context, Server as GrpcServer};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status};

use crate::args::{Server, Setup, name};
use crate::bare::BareServer;
use crate::error::Error;
use crate::jobs::{CallCounter, JobHandler};
use crate::proto::Payload;
use crate::proto::bench_gorums::{BenchReplica, BenchReplicaServer};
use crate::proto::jobs_gorums::JobsReplicaServer;
use crate::proto::plain_jobs_server::PlainJobsServer;
use crate::proto::plain_server::{Plain, PlainServer};
use crate::storage::storage_gorums::{StorageReplica, StorageReplicaServer};
use crate::storage::{ReadRequest, ReadResponse, WriteRequest, WriteResponse};
use crate::{metrics, tcp, tls, usage};

/// The maximum number of concurrent handlers per client.
const MAX_HANDLERS: usize = 100_000;

/// Echoes after a delay.
#[derive(Clone, Copy)]
struct Echo {
    delay: Duration,
}

impl Echo {
    async fn echo(&self, payload: Payload) -> Result<Payload, Status> {
        if !self.delay.is_zero() {
            tokio::time::sleep(self.delay).await;
        }
        Ok(payload)
    }
}

impl BenchReplica for Echo {
    async fn echo(&self, ctx: &Context, request: Payload) -> Result<Payload, Status> {
        if !self.delay.is_zero() {
            // Slow calls still run concurrently.
            ctx.release();
        }
        self.echo(request).await
    }

    async fn echo_per_node(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        self.echo(request).await
    }

    async fn echo_future(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        self.echo(request).await
    }

    async fn echo_correctable(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        self.echo(request).await
    }

    async fn echo_node(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        self.echo(request).await
    }

    async fn multicast(&self, _: &Context, _: Payload) {}

    async fn unicast(&self, _: &Context, _: Payload) {}
}

#[tonic::async_trait]
impl Plain for Echo {
    async fn echo(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        let payload = request.into_inner();
        Self::echo(self, payload).await.map(Response::new)
    }
}

/// Keeps the newest value, whatever the key.
#[derive(Default)]
struct Register(Mutex<WriteRequest>);

impl StorageReplica for Register {
    async fn read_qc(&self, _: &Context, _: ReadRequest) -> Result<ReadResponse, Status> {
        let current = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(ReadResponse {
            ok: current.time.is_some(),
            value: current.value.clone(),
            time: current.time,
        })
    }

    async fn write_qc(&self, _: &Context, written: WriteRequest) -> Result<WriteResponse, Status> {
        let time = |request: &WriteRequest| request.time.map(|time| (time.seconds, time.nanos));
        let mut current = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let new = time(&written) > time(&current);
        if new {
            *current = written;
        }
        Ok(WriteResponse { new })
    }
}

/// Runs a server until the process is interrupted.
pub(crate) fn run(args: &Server) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(args.threads.into())
        .enable_all()
        .build()
        .map_err(Error::Runtime)?;
    runtime.block_on(async {
        let mut serving = JoinSet::new();
        for _ in 0..args.replicas {
            start(args, &mut serving).await?;
        }
        tokio::select! {
            Some(Ok(served)) = serving.join_next() => served,
            // Without a handler, the signal ends the process, which is fine.
            _ = tokio::signal::ctrl_c() => Ok(()),
        }
    })
}

/// Starts a replica, and prints its addresses.
async fn start(args: &Server, serving: &mut JoinSet<Result<(), Error>>) -> Result<(), Error> {
    let delay = Duration::from_millis(args.delay);
    let echo = Echo { delay };
    let plain = PlainServer::new(echo).max_decoding_message_size(usize::MAX);
    let bare = BareServer {
        delay,
        max_delayed: MAX_HANDLERS,
    };
    let jobs = JobHandler::start(delay);
    let mut router = Router::new()
        .add_replica(BenchReplicaServer::new(echo))
        .add_replica(StorageReplicaServer::new(Register::default()))
        // For clients without --tonic-remotes.
        .add_unguarded_service(plain.clone())
        .add_unguarded_service(bare)
        .max_message_size(usize::MAX)
        // A slow server must run all handlers that `memory` starts.
        .stream_limits(StreamLimits::new().handlers(MAX_HANDLERS));
    if args.jobs {
        router = router
            .add_replica(JobsReplicaServer::new(jobs.clone()))
            .intercept(CallCounter::default());
    }
    if args.metrics {
        router = metrics::server(router)?;
    }
    let mut server = GrpcServer::new(router);
    if let Some(path) = &args.tls {
        server = server.tls(tls::load(path)?)?;
    }
    let server = server.bind(&args.addr).await?;
    let (listener, tcp) = listen(&args.tcp_addr).await?;
    let mut addresses = vec![server.address().to_string(), tcp];
    serving.spawn(async { Ok(server.serve().await?) });
    match args.tarpc {
        None => serving.spawn(tcp::serve(listener, delay).map_err(Error::Listen)),
        #[cfg(feature = "tarpc")]
        Some(handlers) => {
            let served = crate::over_tarpc::serve(listener, delay, handlers);
            serving.spawn(served.map_err(Error::Listen))
        }
        #[cfg(not(feature = "tarpc"))]
        Some(_) => return Err(Error::NoTarpc),
    };
    if let Some(address) = &args.tonic_addr {
        let (listener, address) = listen(address).await?;
        addresses.push(address);
        let plain_jobs = PlainJobsServer::new(jobs).max_decoding_message_size(usize::MAX);
        let plain_jobs = InterceptedService::new(plain_jobs, CallCounter::default());
        // The baselines get our window and frame sizes, but none of our connection handling.
        let served = recommended_server(tonic::transport::Server::builder())
            // The hand-written client resets a stream in most calls.
            .http2_max_local_error_reset_streams(Some(usize::MAX))
            .add_service(plain)
            .add_service(plain_jobs)
            .add_service(bare)
            .serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true)));
        serving.spawn(async {
            served
                .await
                .map_err(|it| Error::Listen(io::Error::other(it)))
        });
    }
    println!("{}", addresses.join(" "));
    Ok(())
}

/// Returns a listener and its actual address.
async fn listen(address: &str) -> Result<(TcpListener, String), Error> {
    let listener = TcpListener::bind(address).await.map_err(Error::Listen)?;
    let address = listener.local_addr().map_err(Error::Listen)?;
    Ok((listener, address.to_string()))
}

/// The servers to call. Dropping this kills the processes that it spawned.
pub(crate) struct Servers {
    processes: Vec<Child>,
    pub(crate) grpc: Vec<String>,
    pub(crate) tcp: Vec<String>,
    tonic: Vec<String>,
    pub(crate) pids: Vec<u32>,
}

impl Servers {
    /// Uses the first `n` remote servers, or spawns `n` servers and delays the last one's replies
    /// by `slow` milliseconds.
    pub(crate) fn start(setup: &Setup, n: usize, slow: u64) -> Result<Self, Error> {
        if !setup.remotes.is_empty() && slow > 0 {
            return Err(Error::SlowRemote);
        }
        Self::start_with(setup, n, |number| if number == n { slow } else { 0 })
    }

    /// Like [`start`](Self::start), but `delay` returns the delay of each spawned server, numbered
    /// from 1.
    pub(crate) fn start_with(
        setup: &Setup,
        n: usize,
        delay: impl Fn(usize) -> u64,
    ) -> Result<Self, Error> {
        let mut servers = Self {
            processes: Vec::new(),
            grpc: first(&setup.remotes, n, "--remotes")?,
            tcp: first(&setup.tcp_remotes, n, "--tcp-remotes")?,
            tonic: first(&setup.tonic_remotes, n, "--tonic-remotes")?,
            pids: setup.pids.iter().take(n).copied().collect(),
        };
        if servers.grpc.is_empty() {
            servers.tcp.clear();
            servers.tonic.clear();
            servers.pids.clear();
            let delays: Vec<_> = (1..=n).map(delay).collect();
            for alike in delays.chunk_by(|a, b| setup.one_process && a == b) {
                let started = servers.start_process(alike[0], alike.len(), setup);
                started.map_err(Error::Process)?;
            }
        }
        Ok(servers)
    }

    /// Returns the arguments that point a child process at these servers.
    pub(crate) fn setup(&self, setup: &Setup) -> Setup {
        Setup {
            remotes: self.grpc.clone(),
            tcp_remotes: self.tcp.clone(),
            tonic_remotes: self.tonic.clone(),
            pids: self.pids.clone(),
            ..setup.clone()
        }
    }

    fn start_process(&mut self, delay: u64, replicas: usize, setup: &Setup) -> io::Result<()> {
        let mut process = Command::new(std::env::current_exe()?)
            .args(["server", "--tonic-addr", "127.0.0.1:0"])
            .args(["--delay", &delay.to_string()])
            .args(["--replicas", &replicas.to_string()])
            .args(setup.metrics.then_some("--metrics"))
            .args(setup.jobs.then_some("--jobs"))
            .args(
                setup
                    .tarpc
                    .map(|handlers| format!("--tarpc={}", name(handlers))),
            )
            .args(
                setup
                    .tls
                    .iter()
                    .flat_map(|path| ["--tls".as_ref(), path.as_os_str()]),
            )
            .stdout(Stdio::piped())
            .spawn()?;
        let stdout = process.stdout.take();
        self.pids.push(process.id());
        self.processes.push(process);
        let mut lines = BufReader::new(stdout.ok_or(io::ErrorKind::BrokenPipe)?).lines();
        for _ in 0..replicas {
            let line = lines.next().unwrap_or_else(|| Ok(String::new()))?;
            let [grpc, tcp, tonic] = line.split(' ').collect::<Vec<_>>()[..] else {
                return Err(io::Error::other(
                    "the server did not print its listen addresses",
                ));
            };
            self.grpc.push(grpc.to_string());
            self.tcp.push(tcp.to_string());
            self.tonic.push(tonic.to_string());
        }
        Ok(())
    }

    /// Returns the addresses for the clients that use tonic directly.
    pub(crate) fn tonic(&self) -> &[String] {
        if self.tonic.is_empty() {
            &self.grpc
        } else {
            &self.tonic
        }
    }

    /// Fails if a spawned server has exited. Quorum calls would hide that, and get faster.
    pub(crate) fn check_running(&mut self) -> Result<(), Error> {
        for process in &mut self.processes {
            if let Some(status) = process.try_wait().map_err(Error::Process)? {
                return Err(Error::ServerExited(status));
            }
        }
        Ok(())
    }

    /// Returns the servers' total CPU time, if available.
    pub(crate) fn cpu(&self) -> Option<Duration> {
        if self.pids.is_empty() {
            return None;
        }
        self.pids.iter().map(|pid| usage::cpu_of(*pid)).sum()
    }
}

/// Returns the first `n` addresses, if any are given.
fn first(addresses: &[String], n: usize, option: &'static str) -> Result<Vec<String>, Error> {
    if !addresses.is_empty() && addresses.len() < n {
        return Err(Error::TooFewRemotes {
            option,
            asked: n,
            given: addresses.len(),
        });
    }
    Ok(addresses.iter().take(n).cloned().collect())
}

impl Drop for Servers {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // The process may have exited already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn exited_server_invalidates_the_measurement() {
        let process = Command::new("cat").stdin(Stdio::piped()).spawn();
        let mut servers = Servers {
            processes: vec![process.expect("it starts")],
            grpc: Vec::new(),
            tcp: Vec::new(),
            tonic: Vec::new(),
            pids: Vec::new(),
        };
        servers.check_running().expect("it waits for input");
        // Waiting closes its input.
        servers.processes[0].wait().expect("it exits");
        let result = servers.check_running();
        assert!(matches!(result, Err(Error::ServerExited(_))), "{result:?}");
    }
}
