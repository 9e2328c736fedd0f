//! A replica of the numbered service whose methods all run one closure.

use futures::FutureExt;
use futures::future::BoxFuture;
use gorums_runtime::{Configuration, Context, ReplySink};
use tonic::Status;

use crate::numbered::numbered_gorums::{NumberedNode, NumberedReplica, NumberedReplicaServer};
use crate::numbered::{Reply, Request};

type Handler = dyn Fn(Context, Request) -> BoxFuture<'static, Result<(), Status>> + Send + Sync;

struct Replica(Box<Handler>);

/// Returns a service that replies once `handler` has succeeded. `Watch` sends one reply first.
pub fn service<F>(
    handler: impl Fn(Context, Request) -> F + Send + Sync + 'static,
) -> NumberedReplicaServer
where
    F: Future<Output = Result<(), Status>> + Send + 'static,
{
    let handler = move |ctx, request| handler(ctx, request).boxed();
    NumberedReplicaServer::new(Replica(Box::new(handler)))
}

/// Returns the stub for the first node of `configuration`.
pub fn first_node(configuration: &Configuration) -> NumberedNode {
    NumberedNode::new(configuration.nodes().next().expect("a node").clone())
}

impl NumberedReplica for Replica {
    async fn call(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        (self.0)(ctx.clone(), request).await?;
        Ok(Reply::default())
    }

    async fn concurrent_call(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.call(ctx, request).await
    }

    async fn unicast(&self, ctx: &Context, request: Request) {
        let _ = self.call(ctx, request).await;
    }

    async fn multicast(&self, ctx: &Context, request: Request) {
        self.unicast(ctx, request).await;
    }

    async fn multicast_stream(&self, ctx: &Context, request: Request) {
        self.unicast(ctx, request).await;
    }

    async fn quorum(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.call(ctx, request).await
    }

    async fn aggregate(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.call(ctx, request).await
    }

    async fn r#async(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        self.call(ctx, request).await
    }

    async fn watch(
        &self,
        ctx: &Context,
        request: Request,
        replies: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        replies.send(Reply::default()).await?;
        (self.0)(ctx.clone(), request).await
    }
}
