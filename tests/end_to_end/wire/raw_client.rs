//! A client that sends arbitrary messages, and leaves replies undecoded.
//!
//! Its stream is direct if the test run has direct streams, and if its headers allow that.

use std::fmt;
use std::future::ready;
use std::time::Duration;

use futures::stream::{BoxStream, unfold};
use futures::{Stream, StreamExt, TryFutureExt, TryStreamExt};
use gorums_runtime::simulation::send_direct;
use gorums_runtime::testing::Replicas;
use gorums_runtime::{Node, NodeId};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use prost::bytes::Bytes;
use tests::{SECOND, soon};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Service, http};
use tonic::metadata::{MetadataKey, MetadataMap};
use tonic::{Request, Response, Status};
use tower::service_fn;

use crate::wire::bytes::{BytesCodec, hex};
use crate::wire::message::Message;

/// The headers of a client that knows the extensions.
pub(crate) const EXTENDED: [(&str, &str); 1] = [("gorums-ext", "1")];

/// A node stream to a replica.
pub(crate) struct RawClient {
    /// The headers that the replica answered with.
    pub(crate) headers: MetadataMap,
    requests: Option<mpsc::UnboundedSender<Bytes>>,
    replies: BoxStream<'static, Result<Bytes, Status>>,
}

impl fmt::Debug for RawClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RawClient").field(&self.headers).finish()
    }
}

impl RawClient {
    /// Opens a stream to the first replica.
    pub(crate) async fn open(
        replicas: &Replicas,
        headers: &[(&'static str, &str)],
    ) -> Result<Self, Status> {
        let node = replicas.manager().node(NodeId::new(1));
        Self::open_to(&node.expect("a replica"), headers).await
    }

    /// Opens a stream to `node`.
    pub(crate) async fn open_to(
        node: &Node,
        headers: &[(&'static str, &str)],
    ) -> Result<Self, Status> {
        let (requests, sent) = mpsc::unbounded_channel();
        let sent = UnboundedReceiverStream::new(sent);
        let opened = Self::open_with(node, headers, sent).await?;
        Ok(Self {
            requests: Some(requests),
            ..opened
        })
    }

    /// Opens a stream to `node` that sends `requests`.
    pub(crate) async fn open_with(
        node: &Node,
        headers: &[(&'static str, &str)],
        requests: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Self, Status> {
        let mut request = Request::new(requests.boxed());
        for (key, value) in headers {
            let value = value.parse().expect("ASCII");
            let key = MetadataKey::from_static(key);
            request.metadata_mut().insert(key, value);
        }

        let is_direct = tests::has_direct_streams() && headers.contains(&EXTENDED[0]);
        let response = match is_direct {
            true => open_direct(node.clone(), request).await?,
            false => open_on(node.channel(), request).await?,
        };

        let (headers, replies, _) = response.into_parts();
        Ok(Self {
            headers,
            requests: None,
            replies,
        })
    }

    /// Sends a message.
    pub(crate) fn send(&self, message: impl Into<Bytes>) {
        let requests = self.requests.as_ref().expect("the stream is open");
        requests.send(message.into()).expect("the stream is open");
    }

    /// Sends a hex-encoded message.
    pub(crate) fn send_hex(&self, text: &str) {
        self.send(hex(text));
    }

    /// Half-closes the stream.
    pub(crate) fn half_close(&mut self) {
        self.requests = None;
    }

    /// Waits for the next reply.
    pub(crate) async fn reply(&mut self) -> Bytes {
        let reply = soon("a reply", self.replies.next()).await;
        reply
            .expect("the stream goes on")
            .expect("the stream goes on")
    }

    /// Returns whether the stream stays open and silent for `time`.
    pub(crate) async fn is_silent_for(&mut self, time: Duration) -> bool {
        timeout(time, self.replies.next()).await.is_err()
    }

    /// Waits for the final status. Panics if another reply arrives first.
    pub(crate) async fn end(mut self) -> Result<(), Status> {
        match soon("the end of the stream", self.replies.next()).await {
            Some(Ok(reply)) => panic!("one more reply: {reply:?}"),
            Some(Err(status)) => Err(status),
            None => Ok(()),
        }
    }
}

type Requests = Request<BoxStream<'static, Bytes>>;
type Replies = Response<BoxStream<'static, Result<Bytes, Status>>>;

async fn open_on<C>(channel: C, request: Requests) -> Result<Replies, Status>
where
    C: Service<http::Request<Body>, Response = http::Response<Body>, Error = Status>,
{
    let mut grpc = Grpc::new(channel);
    grpc.ready().await.expect("a connection");
    let path = PathAndQuery::from_static("/stream.Gorums/NodeStream");
    let response = grpc.streaming(request, path, BytesCodec).await?;
    Ok(response.map(StreamExt::boxed))
}

/// Opens a direct stream, and hides its GOAWAY notice.
async fn open_direct(node: Node, request: Requests) -> Result<Replies, Status> {
    let response = open_on(direct_channel(node), request).await?;

    let notice = Message::default().entry("gorums-goaway", "").bytes();
    Ok(response.map(|replies| {
        let others = replies.try_filter(move |reply| ready(*reply != notice));
        others.boxed()
    }))
}

/// Returns a channel that sends each request as a direct stream, with the headers and keepalives
/// that this needs.
pub(crate) fn direct_channel(
    node: Node,
) -> impl Service<http::Request<Body>, Response = http::Response<Body>, Error = Status, Future: Send>
{
    service_fn(move |mut request: http::Request<Body>| {
        for name in ["gorums-ext", "gorums-proxied"] {
            let value = http::HeaderValue::from_static("1");
            request.headers_mut().insert(name, value);
        }

        // The response keeps the node connected, as that of a node's channel does.
        let node = node.clone();
        let responding = send_direct(node.clone(), request.map(with_keepalives));
        responding.map_ok(|response| {
            let hold = move |_: &Frame<Bytes>| drop(node.clone());
            response.map(|body| Body::new(body.inspect_frame(hold)))
        })
    })
}

/// Sends a keepalive whenever `body` has been idle for a second. tonic's chunks are whole messages.
fn with_keepalives(body: Body) -> Body {
    let message = Message::default().entry("gorums-keep-alive", "0").bytes();
    let keepalive = Bytes::from([&[0, 0, 0, 0, message.len() as u8], &message[..]].concat());

    let frames = unfold((body, keepalive), async |(mut body, keepalive)| {
        let next = timeout(SECOND, body.frame()).await;
        let frame = next.unwrap_or_else(|_| Some(Ok(Frame::data(keepalive.clone()))))?;
        Some((frame, (body, keepalive)))
    });
    Body::new(StreamBody::new(frames))
}
