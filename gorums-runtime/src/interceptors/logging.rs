//! An interceptor that logs each call.

use std::time::Duration;

use tokio::time::Instant;
use tonic::{Code, Status};

use crate::client::options::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
use crate::observe::telemetry::micros;
use crate::rpc::{AnyMessage, CallOutcome, NodeId};
use crate::server::handler::{Next, ServerCall, ServerInterceptor};
use crate::util::{emit, escape};

/// An interceptor that emits a `tracing` event for each call.
///
/// Events have the level `INFO` and the target `gorums_runtime::calls`. A server emits `served`
/// when the handler finishes, and a client emits `called` when the call ends.
///
/// | field | value |
/// |---|---|
/// | `rpc.method` | the service and the method, such as `register.Register/Read` |
/// | `duration_us` | the duration of the call in microseconds, as a number |
/// | `rpc.grpc.status_code` | servers: the numeric status code |
/// | `error` | servers: the status message with control characters escaped, if the call failed |
/// | `gorums.peer.id`, `client.address` | servers: the caller's id and address, if known |
/// | `gorums.outcome` | clients: the [outcome](CallOutcome) of the call |
/// | `gorums.nodes`, `gorums.replies`, `gorums.errors` | clients: the number of nodes called, and how many had replied or failed when the call ended |
///
/// ```
/// # fn example(router: gorums_runtime::server::Router) -> gorums_runtime::Server {
/// use gorums_runtime::interceptors::Logging;
///
/// gorums_runtime::Server::new(router).intercept(Logging)
/// # }
/// ```
#[derive(Clone, Copy, Debug, Default)]
pub struct Logging;

const TARGET: &str = "gorums_runtime::calls";

impl ServerInterceptor for Logging {
    fn admit_client(&self, _: &crate::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let started = Instant::now();
        // The caller chooses the name of an unknown method.
        let name = escape(call.name()).into_owned();
        let peer = call.context().peer();
        let address = call.context().peer_address();

        let outcome = next.run(call).await;

        let (code, error) = match &outcome {
            Ok(_) => (Code::Ok, None),
            Err(status) => (status.code(), Some(escape(status.message()))),
        };
        emit!(
            info,
            target: TARGET,
            {
                rpc.method = name,
                duration_us = micros(started.elapsed()),
                rpc.grpc.status_code = i32::from(code),
                error = error.as_deref(),
                gorums.peer.id = peer.map(NodeId::get),
                client.address = address.map(tracing::field::display),
            },
            "served"
        );
        outcome
    }
}

impl ClientInterceptor for Logging {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Ok(Some(Box::new(CallLogger {
            method: call.method().full_name(),
            nodes: call.nodes().len(),
            replies: 0,
            errors: 0,
        })))
    }
}

/// Observer that logs a client call when it ends.
struct CallLogger {
    method: &'static str,
    nodes: usize,
    replies: usize,
    errors: usize,
}

impl CallWatch for CallLogger {
    fn node(&mut self, outcome: &mut NodeOutcome<'_>) {
        match outcome.error() {
            None => self.replies += 1,
            Some(_) => self.errors += 1,
        }
    }

    fn end(&mut self, outcome: CallOutcome, elapsed: Duration) {
        emit!(
            info,
            target: TARGET,
            {
                rpc.method = self.method,
                duration_us = micros(elapsed),
                gorums.outcome = outcome.name(),
                gorums.nodes = self.nodes,
                gorums.replies = self.replies,
                gorums.errors = self.errors,
            },
            "called"
        );
    }
}
