//! The channel to a node, for tonic clients.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use h2::Reason;
use http_body::{Frame, SizeHint};
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard, WaitForCancellationFutureOwned};
use tonic::Status;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::Service;

use super::Node;
use crate::net::channel::{sanitize_response, send};
use crate::rpc::status::{check_headers, normalise};
use crate::rpc::{Deadline, copy_identity};
use crate::util::debug_fields;

/// A gRPC channel to a node, for use with any tonic client: `StorageClient::new(node.channel())`.
/// Created by [`Node::channel`]. Clones are cheap and share the connection.
///
/// It wraps tonic's `Channel` and protects it from faulty nodes. Headers and trailers that would
/// make tonic panic are sanitized, and a broken connection or stream is always reported as
/// `Unavailable`. As with other calls, a member of a system sends its identity, and a response from
/// the wrong node is an error.
///
/// Stop reading a tonic client's reply stream at its first error. After an oversized or undecodable
/// reply, tonic 0.14 resumes in the middle of the message, and can yield replies that the node did
/// not send.
///
/// The channel, and each call in flight on it, keep the node connected.
#[derive(Clone)]
pub struct NodeChannel {
    channel: Channel,
    node: Node,
}

impl NodeChannel {
    pub(crate) fn new(channel: Channel, node: Node) -> Self {
        Self { channel, node }
    }
}

impl Service<http::Request<Body>> for NodeChannel {
    type Response = http::Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        self.channel
            .poll_ready(cx)
            .map_err(|error| lost(&self.node, Status::from_error(error.into())))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let node = self.node.clone();
        copy_identity(&node.manager_options().metadata, request.headers_mut());
        let max_bytes = node.manager_options().max_header_size;
        if let Err(status) = check_headers(request.uri().path(), request.headers(), max_bytes) {
            return ready(Err(status)).boxed();
        }

        // hyper 1 keeps sending a request body after its response has been dropped.
        let (request, cancel_on_drop) = cancellable(request);

        // Use the channel that was polled ready, and leave the clone behind.
        let clone = self.channel.clone();
        let channel = std::mem::replace(&mut self.channel, clone);

        async move {
            let sent_at = Instant::now();
            let mut response = send(channel, request, None)
                .await
                .map_err(|status| lost(&node, status))?;
            node.channels().check_response(&mut response, sent_at)?;

            // The response body keeps the node connected and the request alive.
            let guards = (node, cancel_on_drop);
            Ok(sanitize_response(response, Deadline::none(), guards))
        }
        .boxed()
    }
}

/// Maps a transport failure to the error of the call.
fn lost(node: &Node, status: Status) -> Status {
    node.info().explain(normalise(status, Deadline::none()))
}

debug_fields!(NodeChannel, |channel| (channel.node));

/// Wraps `request` so that dropping the guard cancels it.
fn cancellable(request: http::Request<Body>) -> (http::Request<Body>, DropGuard) {
    let gone = CancellationToken::new();
    let cancelled = Box::pin(gone.clone().cancelled_owned());
    let request = request.map(|body| Body::new(CancellableBody { body, cancelled }));
    (request, gone.drop_guard())
}

struct CancellableBody {
    body: Body,
    cancelled: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl http_body::Body for CancellableBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.cancelled.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Some(Err(h2::Error::from(Reason::CANCEL).into())));
        }
        Pin::new(&mut self.body).poll_frame(cx).map_err(Into::into)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
