//! A service that answers each call with the same arbitrary response.

use std::future::{Ready, ready};
use std::marker::PhantomData;
use std::task::{Context, Poll};

use gorums_runtime::server::{Router, ServiceName};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::bytes::Bytes;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use tonic::server::NamedService;

/// A gRPC response, which may be malformed.
#[derive(Clone, Debug, Default)]
pub struct RawResponse {
    headers: HeaderMap,
    messages: Vec<Bytes>,
    trailers: Option<HeaderMap>,
}

impl RawResponse {
    /// Creates a response without extra headers, messages or trailers.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a header.
    pub fn header(mut self, name: &'static str, value: &str) -> Self {
        let name = HeaderName::from_static(name);
        self.headers
            .insert(name, value.parse().expect("a valid value"));
        self
    }

    /// Appends a message.
    pub fn message(mut self, message: &[u8]) -> Self {
        let length = u32::try_from(message.len()).expect("a short message");
        let frame = [&[0], &length.to_be_bytes()[..], message].concat();
        self.messages.push(frame.into());
        self
    }

    /// Adds a trailer.
    pub fn trailer(mut self, name: &'static str, value: &str) -> Self {
        let name = HeaderName::from_static(name);
        let trailers = self.trailers.get_or_insert_default();
        trailers.insert(name, value.parse().expect("a valid value"));
        self
    }

    fn response(&self) -> Response<Body> {
        let mut frames: Vec<_> = self.messages.iter().cloned().map(Frame::data).collect();
        frames.extend(self.trailers.clone().map(Frame::trailers));
        let frames = futures::stream::iter(frames.into_iter().map(Ok::<_, Status>));
        let mut response = Response::new(Body::new(StreamBody::new(frames)));
        *response.headers_mut() = self.headers.clone();
        let grpc = HeaderValue::from_static("application/grpc");
        response.headers_mut().insert("content-type", grpc);
        response
    }
}

/// A stand-in for the service `S` that returns a fixed response from every method.
#[derive(Debug)]
pub struct RawService<S> {
    response: RawResponse,
    service: PhantomData<fn() -> S>,
}

impl<S: ServiceName + 'static> RawService<S> {
    /// Returns a router that answers every call with `response`.
    pub fn router(response: RawResponse) -> Router {
        Router::new().add_unguarded_service(Self {
            response,
            service: PhantomData,
        })
    }
}

impl<S> Clone for RawService<S> {
    fn clone(&self) -> Self {
        Self {
            response: self.response.clone(),
            service: PhantomData,
        }
    }
}

impl<S: ServiceName> NamedService for RawService<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for RawService<S> {
    type Response = Response<Body>;
    type Error = !;
    type Future = Ready<Result<Response<Body>, !>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Request<Body>) -> Self::Future {
        ready(Ok(self.response.response()))
    }
}
