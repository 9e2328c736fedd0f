//! The channel to a node, for tonic's clients.

use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use tonic::Status;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::Service;

use super::Node;
use super::withdrawable::withdrawable;
use crate::call::Deadline;
use crate::connection::{checked, send};
use crate::identity::introduce_like;
use crate::status::{check_headers, normalise};
use crate::support::debug_fields;

/// The gRPC channel to a node, for use with any tonic client: `StorageClient::new(node.channel())`. [`Node::channel`]
/// creates it. A cheap handle: clones share the connection.
///
/// It wraps tonic's own [`Channel`] and protects it from a faulty node. Headers or trailers that would make tonic panic
/// are corrected. A call whose connection or stream breaks fails with `Unavailable`, whatever the transport's own
/// error. A member of a system calls as that member, and a reply of another node than the expected one is an error, as
/// with all other calls.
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
        let ready = self.channel.poll_ready(cx);
        ready.map_err(|error| lost(&self.node, Status::from_error(error.into())))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let node = self.node.clone();
        introduce_like(&node.message_options().metadata, request.headers_mut());
        let most = node.message_options().max_header_size;
        if let Err(status) = check_headers(request.uri().path(), request.headers(), most) {
            return ready(Err(status)).boxed();
        }
        // hyper goes on to send the requests of a call whose replies nobody reads any more.
        let (request, reader) = withdrawable(request);
        let channel = self.channel.clone();
        // The clone has to be ready in place of the original.
        let channel = std::mem::replace(&mut self.channel, channel);
        async move {
            let response = send(channel, request).await;
            let mut response = response.map_err(|status| lost(&node, status))?;
            node.link().check_answer(&mut response)?;
            Ok(checked(response, Deadline::none(), (node, reader)))
        }
        .boxed()
    }
}

/// The status of a call whose transport failed.
fn lost(node: &Node, status: Status) -> Status {
    node.info().explain(normalise(status, Deadline::none()))
}

debug_fields!(NodeChannel, |it| (it.node));
