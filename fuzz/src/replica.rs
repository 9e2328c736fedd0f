//! A replica of the numbered service that counts its running handlers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gorums_runtime::server::{Router, StreamLimits};
use gorums_runtime::{Context, ReplySink};
use tests::numbered::numbered_gorums::{NumberedReplica, NumberedReplicaServer};
use tests::numbered::{Reply, Request, Wish};
use tests::replica::Gate;
use tonic::Status;

/// The message of a panic triggered by `Wish::Panic`.
pub(crate) const REQUESTED_PANIC: &str = "requested panic";

pub(crate) const MAX_PADDING_BYTES: u32 = 100_000;

/// The maximum number of replies to a streaming call.
pub(crate) const MAX_REPLIES: u32 = 1000;

/// How long a handler waits to be cancelled.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(1);

/// A replica whose behaviour is selected by each request's `wish` field.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    /// Blocks the handlers for `Wish::Wait` and `Wish::Release` until it is opened.
    pub(crate) gate: Gate,
    two_way: Arc<AtomicUsize>,
    one_way: Arc<AtomicUsize>,
}

/// A guard that counts a running handler.
struct HandlerGuard(Arc<AtomicUsize>);

impl HandlerGuard {
    fn new(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(count))
    }
}

impl Drop for HandlerGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Replica {
    pub(crate) fn new() -> Self {
        Self {
            gate: Gate::closed(),
            two_way: Arc::default(),
            one_way: Arc::default(),
        }
    }

    /// Returns a router that serves this replica.
    pub(crate) fn router(&self, limits: StreamLimits) -> Router {
        Router::new()
            .stream_limits(limits)
            .add_replica(NumberedReplicaServer::new(self.clone()))
    }

    /// Returns the number of running handlers.
    pub(crate) fn live(&self) -> usize {
        self.live_two_way() + self.one_way.load(Ordering::Relaxed)
    }

    /// Returns the number of running handlers whose caller expects a reply.
    pub(crate) fn live_two_way(&self) -> usize {
        self.two_way.load(Ordering::Relaxed)
    }

    async fn handle(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        let _handler = HandlerGuard::new(&self.two_way);
        self.fulfil(ctx, &request).await;
        Ok(Reply {
            number: request.number,
            padding: vec![0; request.size.min(MAX_PADDING_BYTES) as usize],
        })
    }

    async fn fulfil(&self, ctx: &Context, request: &Request) {
        // The metadata is parsed when it is first read.
        let _ = ctx.metadata();
        // The fuzzer also sends unknown wishes, which ask for nothing.
        let Ok(wish) = request.try_wish() else {
            return;
        };
        match wish {
            Wish::Answer => {}
            Wish::Wait => self.wait(ctx).await,
            Wish::Release => {
                ctx.release();
                self.wait(ctx).await;
            }
            Wish::Panic => panic!("{REQUESTED_PANIC}"),
            Wish::Cancelled => {
                let _ = tokio::time::timeout(CANCEL_TIMEOUT, ctx.cancelled()).await;
            }
        }
    }

    async fn wait(&self, ctx: &Context) {
        tokio::select! {
            () = self.gate.pass() => {}
            () = ctx.cancelled() => {}
        }
    }
}

impl NumberedReplica for Replica {
    async fn call(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn concurrent_call(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn unicast(&self, ctx: &Context, request: Request) {
        let _handler = HandlerGuard::new(&self.one_way);
        self.fulfil(ctx, &request).await;
    }

    async fn multicast(&self, ctx: &Context, request: Request) {
        self.unicast(ctx, request).await;
    }

    async fn multicast_stream(&self, ctx: &Context, request: Request) {
        self.unicast(ctx, request).await;
    }

    async fn quorum(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn aggregate(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn r#async(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.handle(ctx, request).await
    }

    async fn watch(
        &self,
        ctx: &Context,
        request: Request,
        replies: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        let _handler = HandlerGuard::new(&self.two_way);
        for _ in 0..request.size.min(MAX_REPLIES) {
            let number = request.number;
            let padding = Vec::new();
            replies.send(Reply { number, padding }).await?;
        }
        self.fulfil(ctx, &request).await;
        Ok(())
    }
}
