//! An adapter for services with a response type of their own.

use std::task::{Context, Poll};

use axum::response::IntoResponse;
use futures::future::BoxFuture;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

/// An adapter that lets [`Router::add_service`](super::Router::add_service) take any service that
/// tonic's router takes, by boxing the bodies of its responses.
///
/// A generated server needs the adapter if an interceptor or a tower layer changes its body's type:
///
/// ```
/// # use gorums_runtime::server::ReplicaServer;
/// # use tonic::service::interceptor::InterceptedService;
/// # type Check = fn(Request<()>) -> Result<Request<()>, Status>;
/// # struct GreeterServer;
/// # impl GreeterServer {
/// #     fn with_interceptor<S>(inner: S, check: Check) -> InterceptedService<S, Check> {
/// #         InterceptedService::new(inner, check)
/// #     }
/// # }
/// use gorums_runtime::server::{BoxResponse, Router};
/// use tonic::{Request, Status};
///
/// # fn example<S: gorums_runtime::server::ServiceName + 'static>(greeter: ReplicaServer<S>) {
/// fn require_tenant(request: Request<()>) -> Result<Request<()>, Status> {
///     match request.metadata().get("tenant") {
///         Some(_) => Ok(request),
///         None => Err(Status::invalid_argument("the call names no tenant")),
///     }
/// }
///
/// let service = GreeterServer::with_interceptor(greeter, require_tenant);
/// let router = Router::new().add_service(BoxResponse::new(service));
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct BoxResponse<S>(S);

impl<S> BoxResponse<S> {
    /// Wraps `service`, which keeps its name.
    pub fn new(service: S) -> Self {
        Self(service)
    }
}

impl<S: NamedService> NamedService for BoxResponse<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for BoxResponse<S>
where
    S: Service<http::Request<Body>, Response: IntoResponse, Future: Send + 'static>,
{
    type Response = http::Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Self::Response, S::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let response = self.0.call(request);
        Box::pin(async { Ok(response.await?.into_response().map(Body::new)) })
    }
}
