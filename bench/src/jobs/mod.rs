//! A realistic handler, for our server and for tonic's: it checks a token, and awaits a worker.

mod work;

use std::time::Duration;

use gorums_runtime::Context;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

use crate::proto::Payload;
use crate::proto::jobs_gorums::JobsReplica;
use crate::proto::plain_jobs_server::PlainJobs;

#[cfg(feature = "tarpc")]
pub(crate) use work::TOKEN;
use work::check_token;
pub(crate) use work::{CallCounter, Worker};

/// Returns the metadata of a new job. It changes, so that our server cannot reuse the last job's.
pub(crate) fn metadata() -> MetadataMap {
    work::metadata(fastrand::u32(..))
}

/// The handler of jobs.
#[derive(Clone)]
pub(crate) struct JobHandler {
    worker: Worker<Payload>,
    delay: Duration,
}

impl JobHandler {
    /// Creates a handler that delays each reply by `delay`, and spawns its worker.
    pub(crate) fn start(delay: Duration) -> Self {
        let worker = Worker::spawn();
        Self { worker, delay }
    }

    async fn handle(&self, metadata: &MetadataMap, payload: Payload) -> Result<Payload, Status> {
        check_token(metadata)?;
        if !self.delay.is_zero() {
            tokio::time::sleep(self.delay).await;
        }
        self.worker.echo(payload).await
    }
}

impl JobsReplica for JobHandler {
    async fn ordered(&self, ctx: &Context, request: Payload) -> Result<Payload, Status> {
        self.handle(ctx.metadata(), request).await
    }

    async fn concurrent(&self, ctx: &Context, request: Payload) -> Result<Payload, Status> {
        self.handle(ctx.metadata(), request).await
    }
}

#[tonic::async_trait]
impl PlainJobs for JobHandler {
    async fn run(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        let (metadata, _, payload) = request.into_parts();
        self.handle(&metadata, payload).await.map(Response::new)
    }
}
