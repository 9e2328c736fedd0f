//! Quorum calls of many concurrent callers, with the work of their servers, in one thread and
//! without a network.

#[path = "../../src/jobs/work.rs"]
mod work;

use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::quorum::{Quorums, Share};
use gorums_runtime::{CallOptions, Context, Manager, NodeId, Server, Thrifty, Transport};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tonic::Status;

use super::payload;
use super::proto::Payload;
use super::proto::jobs_gorums::{JobsConfiguration, JobsReplica, JobsReplicaServer};
use super::proto::reads_gorums::{ReadsConfiguration, ReadsReplica, ReadsReplicaServer};
use super::quorum_call::connect_to_replicas;
use work::{CallCounter, Worker, check_token};

const CALLERS: u32 = 64;
const CALLS_PER_CALLER: usize = 10;

const TIME_PER_YIELD: Duration = Duration::from_micros(50);

/// The one difference from a majority call to handlers that return at once.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Instant,
    /// An ordered handler awaits a worker.
    OrderedWorker,
    /// A concurrent handler awaits a worker.
    ConcurrentWorker,
    /// The handler reads one of the call's two metadata entries.
    Metadata,
    /// The handler reads the token, and the request id differs between consecutive calls.
    ChangingMetadata,
    /// The server has one interceptor.
    Interceptor,
    /// The call is an `each` with one step.
    Each,
    /// The call is thrifty, and hedged as in the guide.
    Hedged,
    /// A quorum function calls `is_majority`.
    IsMajority,
    /// The call ends with `matching`.
    Matching,
    /// The call waits for more than two thirds of the weight, and an additional node is down.
    WeightsWithNodeDown,
    /// Each call chooses three of the manager's nodes by id.
    ThreeNodes,
}

impl Case {
    fn server(self) -> Server {
        match self {
            Self::OrderedWorker | Self::ConcurrentWorker => {
                Server::new(JobsReplicaServer::new(Worker::<Payload>::spawn()))
            }
            Self::Metadata | Self::ChangingMetadata => {
                Server::new(ReadsReplicaServer::new(TokenChecker))
            }
            Self::Interceptor => Self::Instant.server().intercept(CallCounter::default()),
            _ => Server::new(ReadsReplicaServer::new(Echo)),
        }
    }
}

struct Echo;

impl ReadsReplica for Echo {
    async fn read(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }
}

struct TokenChecker;

impl ReadsReplica for TokenChecker {
    async fn read(&self, ctx: &Context, request: Payload) -> Result<Payload, Status> {
        check_token(ctx.metadata())?;
        Ok(request)
    }
}

impl JobsReplica for Worker<Payload> {
    async fn ordered(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        self.echo(request).await
    }

    async fn concurrent(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        self.echo(request).await
    }
}

/// Replicas and their callers.
pub(crate) struct Load {
    runtime: Runtime,
    client: Arc<Client>,
}

impl Load {
    /// Starts `n` replicas, and warms them up.
    pub(crate) fn start(case: Case, n: u32) -> Self {
        // Batching and hedging depend on the time, which valgrind would stretch.
        let runtime = Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()
            .expect("there is a runtime");
        let client = Arc::new(runtime.block_on(Client::connect(case, n)));

        let load = Self { runtime, client };
        load.run();
        load
    }

    /// Lets each caller make its calls, one after the other.
    pub(crate) fn run(&self) {
        self.runtime.block_on(async {
            let mut callers = JoinSet::new();
            for caller in 0..CALLERS {
                let client = Arc::clone(&self.client);
                callers.spawn(async move {
                    for _ in 0..CALLS_PER_CALLER {
                        client.call(caller).await.expect("a quorum replies");
                    }
                });
            }
            tokio::select! {
                biased;
                _ = callers.join_all() => {}
                () = run_clock() => {}
            }

            // The paused clock advances only after the stragglers have finished.
            tokio::time::sleep(Duration::from_millis(1)).await;
        });
    }
}

/// Advances the paused clock for ever, so that replies have a latency.
async fn run_clock() {
    loop {
        tokio::time::advance(TIME_PER_YIELD).await;
    }
}

struct Client {
    case: Case,
    manager: Manager,
    reads: ReadsConfiguration,
    jobs: JobsConfiguration,
    majority: Quorums<NodeId>,
    weights: Quorums<NodeId>,
    hedged: Thrifty,
    /// Three ids from the middle of the manager's nodes.
    chosen: Vec<NodeId>,
}

impl Client {
    async fn connect(case: Case, n: u32) -> Self {
        let manager = connect_to_replicas(n, Transport::NodeStream, || case.server()).await;
        if let Case::WeightsWithNodeDown = case {
            let down = n + 1;
            let added = manager.add_node(down.into(), &format!("127.0.0.1:{down}"));
            added.expect("the node is new");
        }

        let nodes = manager.configuration();
        let majority = nodes.majority();
        let stakes = nodes.node_ids().zip((1..=7).cycle());
        let weights = Quorums::weights(stakes, Share::more_than(2, 3));
        let thrifty = Thrifty::fastest(&majority);
        let options = match case {
            Case::Metadata => CallOptions::inherit().with_metadata(work::metadata(0)),
            _ => CallOptions::inherit(),
        };

        Self {
            case,
            manager,
            reads: ReadsConfiguration::new(nodes.clone()).with_options(options),
            jobs: JobsConfiguration::new(nodes.clone()),
            majority,
            weights: weights.expect("the stakes are valid"),
            hedged: thrifty.hedge_at_percentile(0.95, Duration::from_millis(20)),
            chosen: nodes.node_ids().skip(nodes.size() / 2).take(3).collect(),
        }
    }

    async fn call(&self, caller: u32) -> Result<(), QuorumCallError> {
        let request = payload(16);
        match self.case {
            Case::Instant | Case::Metadata | Case::Interceptor => {
                self.reads.read(request).majority().await.map(drop)
            }
            Case::ChangingMetadata => {
                let metadata = work::metadata(caller);
                let call = self.reads.read(request).with_metadata(metadata);
                call.majority().await.map(drop)
            }
            Case::OrderedWorker => self.jobs.ordered(request).majority().await.map(drop),
            Case::ConcurrentWorker => self.jobs.concurrent(request).majority().await.map(drop),
            Case::Each => {
                let call = self.reads.each(async move |node| node.read(request).await);
                call.majority().await.map(drop)
            }
            Case::Hedged => {
                let call = self.reads.read(request).with_thrifty(&self.hedged);
                call.quorum_of(&self.majority).await.map(drop)
            }
            Case::IsMajority => {
                let call = self.reads.read(request);
                call.quorum(|replies| replies.is_majority().then_some(()))
                    .await
            }
            Case::Matching => {
                let call = self.reads.read(request);
                let call = call.matching(&self.majority, |reply| reply.data.len());
                call.await.map(drop)
            }
            Case::WeightsWithNodeDown => {
                let call = self.reads.read(request);
                call.quorum_of(&self.weights).await.map(drop)
            }
            Case::ThreeNodes => {
                let nodes = self.manager.configuration_of(self.chosen.iter().copied());
                let reads = ReadsConfiguration::new(nodes.expect("the manager has them"));
                reads.read(request).majority().await.map(drop)
            }
        }
    }
}
