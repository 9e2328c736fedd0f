//! Whole quorum calls, with the work of their servers, in one thread and without a network.

use std::future::{pending, ready};
use std::io;
use std::time::Duration;

use futures::channel::mpsc;
use gorums_runtime::{CallOptions, Context, Correction, Manager, Replies, Server, Transport};
use tokio::runtime::{Builder, Runtime};
use tonic::Status;

use super::payload;
use super::proto::Payload;
use super::proto::bench_gorums::{
    BenchConfiguration, BenchQuorumSpec, BenchReplica, BenchReplicaServer,
};

/// Warm-up calls, which keep one-time allocations out of the measurement.
const WARMUP: usize = 200;

const PIPE_BYTES: usize = 64 << 10;

struct Echo;

impl BenchReplica for Echo {
    async fn echo(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }

    async fn echo_per_node(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }

    async fn echo_future(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }

    async fn echo_correctable(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }

    /// Simulates a handler that waits for another task.
    async fn echo_node(&self, ctx: &Context, request: Payload) -> Result<Payload, Status> {
        ctx.release_while(tokio::task::yield_now()).await;
        Ok(request)
    }

    async fn multicast(&self, _: &Context, _: Payload) {}

    async fn unicast(&self, _: &Context, _: Payload) {}
}

/// Decides when all nodes have replied, so that each call does the same work.
struct All(usize);

impl All {
    fn decide(&self, replies: &mut Replies<Payload>) -> Option<Payload> {
        (replies.len() >= self.0).then(|| replies.take_first())?
    }
}

impl BenchQuorumSpec for All {
    fn echo_qf(&self, replies: &mut Replies<Payload>) -> Option<Payload> {
        self.decide(replies)
    }

    fn echo_per_node_qf(&self, replies: &mut Replies<Payload>) -> Option<Payload> {
        self.decide(replies)
    }

    fn echo_future_qf(&self, replies: &mut Replies<Payload>) -> Option<Payload> {
        self.decide(replies)
    }

    fn echo_correctable_qf(&self, replies: &mut Replies<Payload>) -> Option<Correction<Payload>> {
        let level = replies.len() as i32;
        self.decide(replies)
            .map(|reply| Correction::last(reply, level))
    }
}

/// Starts `n` replicas behind in-memory pipes. `testing::replicas` would add its simulated links to
/// the measurement.
pub(super) async fn connect_to_replicas(
    n: u32,
    transport: Transport,
    server: impl Fn() -> Server,
) -> Manager {
    let mut listeners = Vec::new();
    for _ in 0..n {
        let (listener, incoming) = mpsc::unbounded();
        tokio::spawn(server().serve_connections(incoming, pending()));
        listeners.push(listener);
    }
    let builder = Manager::builder()
        .transport(transport)
        .addresses((1..=n).map(|port| format!("127.0.0.1:{port}")))
        .connector(move |address| {
            let Some(listener) = listeners.get(usize::from(address.port()) - 1) else {
                return ready(Err(io::ErrorKind::ConnectionRefused.into()));
            };
            let (client, server) = tokio::io::duplex(PIPE_BYTES);
            let accepted = listener.unbounded_send(io::Result::Ok(server));
            ready(accepted.map(|()| client).map_err(io::Error::other))
        });
    builder.connect().await.expect("the replicas are up")
}

/// Replicas and their client.
pub(crate) struct Cluster {
    runtime: Runtime,
    bench: BenchConfiguration<All>,
}

impl Cluster {
    /// Starts `n` replicas and connects to them over node streams.
    pub(crate) fn start(n: u32) -> Self {
        Self::over(n, Transport::NodeStream)
    }

    /// Like [`start`](Self::start), over any transport.
    pub(crate) fn over(n: u32, transport: Transport) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("there is a runtime");
        let server = || Server::new(BenchReplicaServer::new(Echo));
        let manager = runtime.block_on(connect_to_replicas(n, transport, server));
        let bench = BenchConfiguration::new(manager.configuration()).with_spec(All(n as usize));
        let cluster = Self { runtime, bench };
        cluster.call(WARMUP);
        cluster
    }

    /// Like [`start`](Self::start), but every call has a deadline.
    pub(crate) fn with_deadlines(n: u32) -> Self {
        let mut cluster = Self::start(n);
        let options = CallOptions::inherit().with_timeout(Duration::from_secs(60));
        cluster.bench = cluster.bench.with_options(options);
        cluster.call(WARMUP);
        cluster
    }

    /// Makes sequential calls to one node, whose handler yields before it replies.
    pub(crate) fn call_one(&self, calls: usize) {
        let node = self.bench.nodes().next().expect("there is a node");
        self.runtime.block_on(async {
            for _ in 0..calls {
                let reply = node.echo_node(payload(16)).await;
                assert_eq!(reply.expect("the replica replies").data.len(), 16);
            }
        });
    }

    /// Makes sequential quorum calls.
    pub(crate) fn call(&self, calls: usize) {
        self.runtime.block_on(async {
            for _ in 0..calls {
                let reply = self.bench.echo(payload(16)).await;
                assert_eq!(reply.expect("all replicas reply").data.len(), 16);
            }
        });
    }
}
