//! The middleware that admits or refuses each request of a connection.

use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::Either;
use http::request::Parts;
use http::{Request, Response};
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TrackedFuture;
use tonic::Status;
use tonic::body::Body;
use tower::Service;

use super::Origin;
use super::deadline::UntilDeadline;
use super::limit::{ConnectionLimit, Ticket};
use crate::net::flow::InboundStreams;
use crate::net::io::IoBudget;
use crate::rpc::{Deadline, has_cluster, refusal};
use crate::server::limits::RejectDelay;
use crate::server::peer::Hop;
use crate::server::request::{CallMemory, MemoryQueues};
use crate::wire::{LANE_PATH, PATH, SHUTTING_DOWN, legacy};

pub(crate) const HEALTH_SERVICE: &str = "grpc.health.v1.Health";

/// A service that passes a request to `routes` if [`ConnectionInfo::admit`] accepts it.
#[derive(Clone)]
pub(crate) struct Admit<S> {
    pub(crate) routes: S,
    pub(crate) limit: Arc<ConnectionLimit>,
    /// The handlers that a shutdown waits for. It is closed once the server's connections are gone.
    pub(crate) handlers: TaskTracker,
}

impl<S> Service<Request<Body>> for Admit<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future =
        Either<TrackedFuture<UntilDeadline<S::Future>>, Ready<Result<S::Response, S::Error>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.routes.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        // hyper runs each request in a task that can start after its connection has ended. The
        // token precedes the check, so that a shutdown either waits for the request or refuses it.
        let _token = self.handlers.token();
        let admitted = if self.handlers.is_closed() {
            Err(Status::unavailable(SHUTTING_DOWN))
        } else {
            ConnectionInfo::admit(request, &self.limit)
        };

        match admitted {
            Ok(request) => {
                let deadline = Deadline::received(request.headers());
                let response = UntilDeadline::new(deadline, self.routes.call(request));
                Either::Left(self.handlers.track_future(response))
            }
            Err(status) => Either::Right(ready(Ok(refusal::response(status)))),
        }
    }
}

/// Per-connection state, which is among the extensions of each request.
#[derive(Clone)]
pub(crate) struct ConnectionInfo {
    pub(super) origin: Origin,
    /// Set if the connection was accepted beyond the limit.
    pub(super) pending: Option<Arc<Ticket>>,
    pub(super) io_budget: IoBudget,
    pub(super) hop: Hop,
    pub(super) refused: RejectDelay,
    pub(super) inbound: InboundStreams,
    pub(super) memory_queues: Arc<MemoryQueues>,
}

impl ConnectionInfo {
    /// Replaces this extension of `request` with its fields. Some are added only for node streams.
    ///
    /// # Errors
    ///
    /// If the connection is beyond the `limit`, or the request is for another member or cluster.
    fn admit(mut request: Request<Body>, limit: &ConnectionLimit) -> Result<Request<Body>, Status> {
        let is_node_stream = matches!(request.uri().path(), PATH | LANE_PATH | legacy::PATH);
        let Some(info) = request.extensions_mut().remove::<Self>() else {
            return Ok(request);
        };

        let window = info.inbound.attach(&mut request);
        let may_be_large = window.is_some() || request.headers().contains_key("grpc-encoding");
        let extensions = request.extensions_mut();
        if is_node_stream {
            let direct_link = info.hop.direct_link;
            extensions.insert(direct_link.unwrap_or_else(|| info.inbound.link()));
            extensions.insert(info.hop);
            extensions.insert(info.refused);
        } else if may_be_large {
            extensions.insert(CallMemory::new(&info.memory_queues, window));
        }
        (info.origin)(extensions);
        extensions.insert(info.io_budget);

        let (mut head, body) = request.into_parts();
        let pending = info.pending.filter(|ticket| ticket.is_pending());
        let mut admit = || {
            limit.members.check_recipient(&mut head)?;

            // `NodeStreams` checks the cluster itself, and delays repeated refusals.
            let is_checked_later = is_node_stream && pending.is_none();
            if !is_checked_later && !is_probe(&head) {
                limit.members.check_cluster(&head.headers)?;
            }

            match &pending {
                Some(ticket) => limit.admit(ticket, &mut head),
                None => Ok(()),
            }
        };
        if let Err(mut status) = admit() {
            // A client with a stale address then drops the connection.
            limit.members.add_identity(status.metadata_mut().as_mut());
            return Err(status);
        }

        Ok(Request::from_parts(head, body))
    }
}

/// Returns whether `request` is a health check without a cluster name. Most load balancers and
/// Kubernetes cannot send one.
fn is_probe(request: &Parts) -> bool {
    let path = request.uri.path().trim_start_matches('/');
    let method = path.strip_prefix(HEALTH_SERVICE);
    method.is_some_and(|method| method.starts_with('/')) && !has_cluster(&request.headers)
}
