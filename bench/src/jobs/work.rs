//! The work that a realistic handler adds to an echo. The benchmarks in `benches/` share it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use tokio::sync::{mpsc, oneshot};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Request, Status};

const MAX_QUEUED_JOBS: usize = 1024;

pub(crate) const TOKEN: &str = "0123456789abcdef";

/// Returns the two metadata entries of a call.
pub(crate) fn metadata(request_id: u32) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    metadata.insert("token", MetadataValue::from_static(TOKEN));
    metadata.insert("request-id", request_id.into());
    metadata
}

/// Checks one of the entries of [`metadata`].
pub(crate) fn check_token(metadata: &MetadataMap) -> Result<(), Status> {
    match metadata.get("token") {
        Some(token) if token == TOKEN => Ok(()),
        _ => Err(Status::unauthenticated("the token is missing or wrong")),
    }
}

/// A handle to a task that echoes messages, in place of a state machine.
#[derive(Clone)]
pub(crate) struct Worker<T>(mpsc::Sender<Job<T>>);

struct Job<T> {
    message: T,
    done: oneshot::Sender<T>,
}

impl<T: Send + 'static> Worker<T> {
    /// Spawns the task, which ends with its last handle.
    pub(crate) fn spawn() -> Self {
        let (queue, mut jobs) = mpsc::channel(MAX_QUEUED_JOBS);
        tokio::spawn(async move {
            while let Some(Job { message, done }) = jobs.recv().await {
                // tonic drops the handler of a cancelled call.
                let _ = done.send(message);
            }
        });
        Self(queue)
    }

    pub(crate) async fn echo(&self, message: T) -> Result<T, Status> {
        let (done, reply) = oneshot::channel();
        // If the task has ended, the job is dropped, and `reply` fails.
        let _ = self.0.send(Job { message, done }).await;
        reply
            .await
            .map_err(|_| Status::unavailable("the worker has stopped"))
    }
}

/// An interceptor that counts calls, on our server or on tonic's.
#[derive(Clone, Default)]
pub(crate) struct CallCounter(Arc<AtomicU64>);

impl CallCounter {
    pub(crate) fn count(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

impl ServerInterceptor for CallCounter {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        self.count();
        next.run(call).await
    }
}

impl Interceptor for CallCounter {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        self.count();
        Ok(request)
    }
}
