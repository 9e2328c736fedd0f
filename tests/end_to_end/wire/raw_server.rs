//! Nodes that leave requests undecoded, and send arbitrary replies.

use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use gorums_runtime::Server;
use gorums_runtime::server::Router;
use prost::bytes::Bytes;
use tests::network::Network;
use tests::soon;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::server::{Grpc, NamedService, StreamingService};
use tonic::{Request, Response, Status, Streaming};

use crate::wire::bytes::BytesCodec;
use crate::wire::message::Message;

/// The kind of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Behaves like Go: announces no extensions and sends headers only with its first message.
    Go,
    /// Behaves like later versions of Go, which send only `gorums-accepted`, immediately.
    NewerGo,
    /// Announces the extensions immediately.
    Extended,
    /// Also agrees to a keepalive interval of 5 seconds.
    KeepsAlive,
}

/// A node that a test controls.
#[derive(Debug)]
pub(crate) struct RawNode(mpsc::UnboundedReceiver<RawStream>);

/// A node stream that a client has opened.
#[derive(Debug)]
pub(crate) struct RawStream {
    /// The headers that the client sent.
    pub(crate) headers: MetadataMap,
    pub(super) requests: Streaming<Bytes>,
    pub(super) replies: mpsc::UnboundedSender<Result<Bytes, Status>>,
    /// Triggers the response headers. `None` once they are sent.
    begin: Option<oneshot::Sender<()>>,
}

impl RawNode {
    /// Starts node `number`, or restarts it. A node with the extensions offers direct streams.
    pub(crate) fn serve(network: &Network, number: u8, kind: Kind) -> Self {
        let (node, router) = Self::new(kind);
        match kind {
            Kind::Go | Kind::NewerGo => network.serve_with_tonic(number, router),
            // The node does not ask its client for keepalives.
            Kind::Extended | Kind::KeepsAlive => {
                network.serve_with(number, Server::new(router).without_keep_alive());
            }
        }
        node
    }

    /// Creates a node, and the router that passes streams to it.
    pub(crate) fn new(kind: Kind) -> (Self, Router) {
        let (opened, streams) = mpsc::unbounded_channel();
        let service = RawService { kind, opened };
        (Self(streams), Router::new().add_unguarded_service(service))
    }

    /// Waits for the next stream. Returns `None` once the router has been dropped.
    pub(crate) async fn accept(&mut self) -> Option<RawStream> {
        self.0.recv().await
    }

    /// Accepts the next stream.
    pub(crate) async fn stream(&mut self) -> RawStream {
        soon("a stream to the node", self.accept())
            .await
            .expect("the node serves")
    }
}

impl RawStream {
    /// Waits for the next message.
    pub(crate) async fn request(&mut self) -> Bytes {
        let request = soon("a message from the client", self.requests.next()).await;
        request
            .expect("the stream goes on")
            .expect("the stream goes on")
    }

    /// The next message, if it has arrived.
    pub(crate) fn request_now(&mut self) -> Option<Bytes> {
        let request = self.requests.next().now_or_never()?;
        Some(
            request
                .expect("the stream goes on")
                .expect("the stream goes on"),
        )
    }

    /// Whether the client ends its side without a further message.
    pub(crate) async fn is_half_closed(&mut self) -> bool {
        soon("the end of the client's messages", self.requests.next())
            .await
            .is_none()
    }

    /// Sends a message.
    pub(crate) fn reply(&mut self, message: &Message) {
        self.reply_bytes(message.bytes());
    }

    /// Sends these bytes as a message.
    pub(crate) fn reply_bytes(&mut self, message: Bytes) {
        self.push(Ok(message));
    }

    /// Ends the stream.
    pub(crate) fn fail(&mut self, status: Status) {
        self.push(Err(status));
    }

    fn push(&mut self, item: Result<Bytes, Status>) {
        self.replies.send(item).expect("the stream is open");
        if let Some(begin) = self.begin.take() {
            begin.send(()).expect("the stream is open");
        }
    }
}

#[derive(Clone)]
struct RawService {
    kind: Kind,
    opened: mpsc::UnboundedSender<RawStream>,
}

impl NamedService for RawService {
    const NAME: &'static str = "stream.Gorums";
}

impl Service<http::Request<Body>> for RawService {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<'static, Result<Self::Response, !>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        assert_eq!(request.uri().path(), "/stream.Gorums/NodeStream");
        let opening = Opening(self.clone());
        async move { Ok(Grpc::new(BytesCodec).streaming(opening, request).await) }.boxed()
    }
}

/// A stream that is being opened.
struct Opening(RawService);

impl StreamingService<Bytes> for Opening {
    type Response = Bytes;
    type ResponseStream = UnboundedReceiverStream<Result<Bytes, Status>>;
    type Future = BoxFuture<'static, Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> Self::Future {
        let RawService { kind, opened } = self.0.clone();
        async move {
            let (headers, _, requests) = request.into_parts();
            let (replies, sent) = mpsc::unbounded_channel();
            let (begin, begun) = oneshot::channel();
            let mut response = Response::new(UnboundedReceiverStream::new(sent));
            let stream = RawStream {
                headers,
                requests,
                replies,
                begin: (kind == Kind::Go).then_some(begin),
            };
            opened
                .send(stream)
                .map_err(|_| Status::unavailable("the test has ended"))?;

            if kind == Kind::Go {
                let ended = |_| Status::unavailable("the test has ended");
                begun.await.map_err(ended)?;
            }
            let announced: &[_] = match kind {
                Kind::Go => &[],
                Kind::NewerGo => &[("gorums-accepted", "1")],
                Kind::Extended => &[("gorums-ext", "1")],
                Kind::KeepsAlive => &[("gorums-ext", "1"), ("gorums-keep-alive", "5000m")],
            };
            for &(name, value) in announced {
                let value = MetadataValue::from_static(value);
                response.metadata_mut().insert(name, value);
            }
            Ok(response)
        }
        .boxed()
    }
}
