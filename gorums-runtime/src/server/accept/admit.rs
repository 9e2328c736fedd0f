//! The middleware that admits or refuses each request of a connection.

use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::Either;
use http::{Request, Response};
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TrackedFuture;
use tonic::Status;
use tonic::body::Body;
use tower::Service;

use super::connection::ConnectionInfo;
use super::deadline::UntilDeadline;
use super::limit::ConnectionLimit;
use crate::rpc::{Deadline, refusal};
use crate::wire::SHUTTING_DOWN;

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
