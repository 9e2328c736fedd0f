//! The middleware that admits or refuses each request of a connection.

use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::Either;
use http::{Request, Response};
use tonic::body::Body;
use tower::Service;

use super::connection::ConnectionInfo;
use super::deadline::UntilDeadline;
use super::limit::ConnectionLimit;
use crate::rpc::{Deadline, refusal};

/// A service that passes a request to `routes` if [`ConnectionInfo::admit`] accepts it.
#[derive(Clone)]
pub(crate) struct Admit<S> {
    pub(crate) routes: S,
    pub(crate) limit: Arc<ConnectionLimit>,
}

impl<S> Service<Request<Body>> for Admit<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Either<UntilDeadline<S::Future>, Ready<Result<S::Response, S::Error>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.routes.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match ConnectionInfo::admit(request, &self.limit) {
            Ok(request) => {
                let deadline = Deadline::received(request.headers());
                Either::Left(UntilDeadline::new(deadline, self.routes.call(request)))
            }
            Err(status) => Either::Right(ready(Ok(refusal::response(status)))),
        }
    }
}
