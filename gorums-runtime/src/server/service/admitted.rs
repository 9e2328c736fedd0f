//! Puts a tonic service behind the `admit` of a server's interceptors.

use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{self, Poll};

use futures::future::Either;
use http::{Request, Response};
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

use crate::observe::metrics::HandlerMeter;
use crate::rpc::MethodDescriptor;
use crate::rpc::status::{never_ok, sendable};
use crate::server::handler::{Context, Interceptors, ServerShared};

/// A service with one `method`, whose calls the interceptors must admit.
#[derive(Clone)]
pub(crate) struct Admitted<S> {
    service: S,
    method: &'static MethodDescriptor,
    shared: Arc<ServerShared>,
}

impl<S> Admitted<S> {
    pub(crate) fn new(
        service: S,
        method: &'static MethodDescriptor,
        shared: &ServerShared,
    ) -> Self {
        Self {
            service,
            method,
            shared: Arc::new(shared.clone()),
        }
    }

    fn admit(&self, request: &Request<Body>) -> Result<(), Status> {
        let headers = request.headers().clone();
        let mut extensions = request.extensions().clone();
        self.shared.members.identify(&headers, &mut extensions)?;

        let metadata = tonic::metadata::MetadataMap::from_headers(headers);
        let request = tonic::Request::from_parts(metadata, extensions, ());
        let (context, ()) = Context::of(self.method, request, None, None, &HandlerMeter::default());
        Interceptors::admit(self.shared.interceptors.as_ref(), &context)
            .map_err(|rejection| sendable(never_ok(rejection.status)))
    }
}

impl<S: NamedService> NamedService for Admitted<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for Admitted<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = !>,
{
    type Response = Response<Body>;
    type Error = !;
    type Future = Either<S::Future, Ready<Result<Self::Response, !>>>;

    fn poll_ready(&mut self, cx: &mut task::Context<'_>) -> Poll<Result<(), !>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match self.admit(&request) {
            Ok(()) => Either::Left(self.service.call(request)),
            Err(status) => Either::Right(ready(Ok(status.into_http()))),
        }
    }
}
