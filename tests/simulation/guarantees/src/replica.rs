//! Handles calls, and records what the handlers see.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::server::Semaphore;
use gorums_runtime::tonic::{Code, Status, Streaming};
use gorums_runtime::{Context, NodeId, ReplySink};
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::caller::{self, CALL_KEY};
use crate::delays::{BUDGET_UNITS, spend_budget};
use crate::history::{Run, RunEnd};
use crate::network::Host;
use crate::payload;
use crate::plan::{Handlers, Kind, Plan};
use crate::proto::sim_gorums::SimReplica;
use crate::proto::{Reply, Request};
use crate::scenario::Feature;
use crate::world::World;

/// The code of a handler that fails on purpose. The runtime does not use it.
pub(crate) const PLANNED_FAILURE: Code = Code::DataLoss;

pub(crate) struct Replica {
    pub(crate) world: Arc<World>,
    pub(crate) process: usize,
    pub(crate) host: Host,
    pub(crate) group: Option<u64>,
    pub(crate) disk: Disk,
}

/// A resource that a replica's handlers use one at a time.
pub(crate) enum Disk {
    Semaphore(Semaphore),
    Mutex(tokio::sync::Mutex<()>),
}

impl Disk {
    pub(crate) fn new(world: &World) -> Self {
        if world.has(Feature::Semaphore) {
            Self::Semaphore(Semaphore::new(1))
        } else {
            Self::Mutex(tokio::sync::Mutex::default())
        }
    }

    async fn hold(&self, ctx: &Context, time: Duration) -> Result<(), Status> {
        let _guard = match self {
            Self::Semaphore(semaphore) => (Some(semaphore.acquire(ctx).await?), None),
            Self::Mutex(mutex) => (None, Some(mutex.lock().await)),
        };
        sleep(time).await;
        Ok(())
    }
}

impl Replica {
    /// Checks a request against the plan of its call, and records the start of its handler.
    fn start<'a>(
        &'a self,
        kind: Kind,
        ctx: &'a Context,
        request: &Request,
    ) -> Result<Handler<'a>, Status> {
        let id = request.call as usize;
        let node = NodeId::new(match (request.node, self.host) {
            (0, Host::Server(node)) | (node, _) => node,
        });
        let metadata = ctx
            .metadata()
            .get(CALL_KEY)
            .and_then(|value| value.to_str().ok()?.parse().ok());
        let mut history = self.world.history();
        let wrong = match history.calls.get(id) {
            None => "id",
            Some(call) if !call.nodes.contains(&node) => "node",
            Some(call) if call.plan.kind != kind => "method",
            Some(call) if call.plan.group != self.group => "group",
            Some(call) if call.plan.has_metadata.then_some(id) != metadata => "metadata",
            Some(call) if request.payload != payload::request(id, 0, call.plan.request_len) => {
                "payload"
            }
            Some(call) => {
                let handler = Handler {
                    replica: self,
                    ctx,
                    run: history.runs.len(),
                    plan: call.plan,
                    is_nested: call.parent.is_some(),
                };
                history.runs.push(Run {
                    call: id,
                    node,
                    process: self.process,
                    connection: ctx.peer_address().map(|source| source.port().into()),
                    started: self.world.now(),
                    end: None,
                    is_cancelled: false,
                });
                return Ok(handler);
            }
        };
        let violation = format!("integrity: call {id} reached node {node} with the wrong {wrong}");
        history.violations.push(violation.clone());
        Err(Status::unknown(violation))
    }

    async fn reply_once(
        &self,
        kind: Kind,
        ctx: &Context,
        request: Request,
    ) -> Result<Reply, Status> {
        let handler = self.start(kind, ctx, &request)?;
        handler.finish().await?;
        Ok(handler.reply(0))
    }

    async fn reply_many(
        &self,
        kind: Kind,
        ctx: &Context,
        request: Request,
        sink: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        let handler = self.start(kind, ctx, &request)?;
        if handler.sometimes(Feature::BufferLimits, 2) {
            sink.set_buffer_limit(1 << self.world.rng().u8(8..20));
        }

        for index in 0..handler.plan.replies {
            if matches!(handler.plan.handlers, Handlers::Prompt | Handlers::Watching) {
                // Like a watch, this lets later requests start between its replies.
                ctx.release();
                yield_now().await;
            }
            handler.delay().await;
            sink.send(handler.reply(index))
                .await
                .inspect_err(|_| handler.record(RunEnd::Cancelled))?;
        }
        handler.finish().await
    }

    async fn one_way(&self, kind: Kind, ctx: &Context, request: Request) {
        if let Ok(handler) = self.start(kind, ctx, &request) {
            let _ = handler.finish().await;
        }
    }
}

/// A running handler.
struct Handler<'a> {
    replica: &'a Replica,
    ctx: &'a Context,
    run: usize,
    plan: Plan,
    is_nested: bool,
}

impl Handler<'_> {
    async fn finish(&self) -> Result<(), Status> {
        if self.sometimes(Feature::SpentBudgets, 2) {
            spend_budget(BUDGET_UNITS);
        }
        if self.sometimes(Feature::Workers, 1) {
            self.ctx.release_while(self.enqueue_command()).await;
        }
        if self.plan.handlers == Handlers::Watching || self.sometimes(Feature::ReleasingHandlers, 2)
        {
            self.ctx.release();
        }
        self.delay().await;
        self.use_disk().await?;
        if !self.is_nested && self.sometimes(Feature::NestedCalls, 6) {
            self.ctx.release();
            self.nested_call().await;
        }
        if matches!(
            self.plan.handlers,
            Handlers::UntilCancelled | Handlers::Watching
        ) {
            self.ctx.cancelled().await;
            self.record(RunEnd::Cancelled);
            Err(Status::cancelled("the handler was cancelled"))
        } else if self.sometimes(Feature::PanickingHandlers, 10) {
            self.record(RunEnd::Panicked);
            // Skips the panic hook, which counts every other panic as a violation.
            resume_unwind(Box::new("planned panic"))
        } else if self.sometimes(
            Feature::FailingHandlers,
            self.replica.world.scenario.failure_rarity,
        ) {
            self.record(RunEnd::Failed);
            Err(Status::new(PLANNED_FAILURE, "planned failure"))
        } else {
            self.record(RunEnd::Succeeded);
            Ok(())
        }
    }

    /// Acts like a send to a worker's channel, which needs a unit of tokio's budget, and then waits
    /// for the worker.
    async fn enqueue_command(&self) {
        consume_budget().await;
        self.replica.world.history().commands.push(self.run);
        yield_now().await;
    }

    async fn delay(&self) {
        let world = &self.replica.world;
        if self.sometimes(Feature::SlowHandlers, world.scenario.slowness_rarity) {
            sleep(world.duration(1500)).await;
        }
    }

    async fn use_disk(&self) -> Result<(), Status> {
        let world = &self.replica.world;
        let time = match self.plan.handlers {
            Handlers::Busy(time) => time,
            _ if self.sometimes(Feature::Semaphore, 2) => world.duration(100),
            _ => return Ok(()),
        };
        if world
            .scenario
            .sometimes(Feature::ReleasingHandlers, 2, &mut world.rng())
        {
            self.ctx.release();
        }
        let result = self.replica.disk.hold(self.ctx, time).await;
        result.inspect_err(|status| {
            let is_skipped = status.code() == Code::ResourceExhausted;
            let has_cause =
                self.ctx.is_cancelled() || (is_skipped && self.ctx.remaining().is_some());
            if self.plan.kind.is_one_way() || !has_cause {
                let run = self.run;
                world.violation(format!(
                    "no cause: the semaphore failed run {run} with {status}"
                ));
            }
            self.record(if is_skipped {
                RunEnd::Skipped
            } else {
                RunEnd::Cancelled
            });
        })
    }

    async fn nested_call(&self) {
        let world = &self.replica.world;
        if let Some(process) = world.process(self.replica.host)
            && process.id == self.replica.process
            && !world.finished.is_cancelled()
            && let Some((target, mut plan)) = caller::draw(world, &process)
        {
            // The cancellation of this call has to reach the handlers of the nested one.
            if self.plan.handlers == Handlers::UntilCancelled {
                plan.run_until_cancelled();
            }
            // Handlers that wait for each other can exhaust the limits of both peers.
            if world.scenario.has_tight_limits() {
                plan.timeout.get_or_insert_with(|| world.duration(2000));
            }
            caller::call(world, &process, target, plan, Some(self.run)).await;
        }
    }

    fn sometimes(&self, feature: Feature, n: u32) -> bool {
        let world = &self.replica.world;
        matches!(
            self.plan.handlers,
            Handlers::Random | Handlers::UntilCancelled
        ) && world.scenario.sometimes(feature, n, &mut world.rng())
    }

    fn reply(&self, index: usize) -> Reply {
        Reply {
            run: self.run as u32,
            index: index as u32,
            payload: payload::reply(self.run, index, self.plan.reply_len).to_vec(),
        }
    }

    fn record(&self, end: RunEnd) {
        let world = &self.replica.world;
        let run = &mut world.history().runs[self.run];
        run.end = Some((world.now(), end));
        run.is_cancelled = self.ctx.is_cancelled();
    }
}

impl SimReplica for Replica {
    async fn upload(
        &self,
        ctx: &Context,
        mut requests: Streaming<Request>,
    ) -> Result<Reply, Status> {
        let Some(first) = requests.message().await? else {
            self.world
                .violation("integrity: an upload ended before its first request".to_owned());
            return Err(Status::unknown("empty upload"));
        };
        let handler = self.start(Kind::Upload, ctx, &first)?;
        let (id, plan) = (first.call as usize, handler.plan);
        for index in 1..=plan.requests {
            handler.delay().await;
            let next = requests
                .message()
                .await
                .inspect_err(|_| handler.record(RunEnd::Cancelled))?;
            let expected =
                (index < plan.requests).then(|| payload::request(id, index, plan.request_len));
            if next.as_ref().map(|request| &request.payload[..]) != expected {
                self.world.violation(format!(
                    "integrity: request {index} of call {id} is wrong or missing"
                ));
            }
        }
        handler.finish().await?;
        Ok(handler.reply(0))
    }

    async fn unary(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::Unary, ctx, request).await
    }

    async fn concurrent(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::Concurrent, ctx, request).await
    }

    async fn idempotent(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::Idempotent, ctx, request).await
    }

    async fn aggregate(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::Aggregate, ctx, request).await
    }

    async fn aggregate_async(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::AggregateAsync, ctx, request).await
    }

    async fn quorum(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::Quorum, ctx, request).await
    }

    async fn quorum_future(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::QuorumFuture, ctx, request).await
    }

    async fn correctable(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.reply_once(Kind::Correctable, ctx, request).await
    }

    async fn reply_stream(
        &self,
        ctx: &Context,
        request: Request,
        sink: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        self.reply_many(Kind::ReplyStream, ctx, request, sink).await
    }

    async fn correctable_stream(
        &self,
        ctx: &Context,
        request: Request,
        sink: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        self.reply_many(Kind::CorrectableStream, ctx, request, sink)
            .await
    }

    async fn unicast(&self, ctx: &Context, request: Request) {
        self.one_way(Kind::Unicast, ctx, request).await;
    }

    async fn multicast(&self, ctx: &Context, request: Request) {
        self.one_way(Kind::Multicast, ctx, request).await;
    }

    async fn multicast_stream(&self, ctx: &Context, request: Request) {
        self.one_way(Kind::MulticastStream, ctx, request).await;
    }
}
