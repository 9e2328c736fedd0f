//! Opens a node stream, to a server or in reverse to a connected client.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderValue, Method, Request, Response, Uri, Version};
use http_body::Frame;
use http_body_util::StreamBody;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::{Code, Status};
use tower::ServiceExt;

use super::draining::DrainMode;
use super::failures::{BackoffAction, StreamEnd, broken};
use super::final_status::require_status;
use super::keepalive::{KeepaliveMonitor, KeepaliveSender};
use super::shared_state::SharedState;
use crate::client::node_state::DISCONNECTED;
use crate::client::options::ManagerOptions;
use crate::net::channel::{Channels, ConnectionHandle, DirectConnection, send};
use crate::rpc::{Carrier, Deadline, MessageSize, ServerId, claimed_id, status};
use crate::util::Mutex;
use crate::wire::{
    ACCEPTED, AttachReverse, CLIENT, ClientId, Compressor, Decompressor, FOLLOWS, InterleavedBody,
    KEEP_ALIVE, LANE_OF, LANE_PATH, LANES, MessageReader, PATH, PROXIED, QueueBody, ReverseBody,
    STREAM, StreamNumber, Support, keep_alive_header, legacy,
};

/// Opens successive streams to one node.
#[derive(Debug)]
pub(super) struct Opener {
    pub(super) channels: Channels,
    /// Replaces the dialled connection if the node is a client of this process.
    reverse_stream: Option<ReverseStream>,
    options: Arc<ManagerOptions>,
    /// The value of the `gorums-client` header. `None` if the OS provides no randomness.
    client: Option<ClientId>,
    /// The default lane's client id, if this is a named lane of a client that sends a node id.
    lane_of: Option<ClientId>,
    /// Whether the node supports lanes. Also notified when a stream has opened or failed.
    pub(super) lanes: watch::Sender<LaneSupport>,
    /// The idle timeout negotiated on the latest stream of any lane.
    idle_timeout: Arc<Mutex<Option<Duration>>>,
}

/// The client's knowledge of a node's support for lanes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LaneSupport {
    Unknown,
    Yes,
    No,
}

/// A stream that the node has accepted.
pub(super) struct OpenedStream {
    pub(super) messages: MessageReader,
    pub(super) keepalive: KeepaliveMonitor,
    pub(super) own_keepalive: Option<KeepaliveSender>,
    pub(super) connection: ConnectionHandle,
    /// `None` for a reverse stream.
    pub(super) carrier: Option<Carrier>,
    pub(super) server: Option<ServerId>,
    pub(super) support: Support,
    /// `None` if the next stream must not be opened before this one has ended.
    pub(super) drain_mode: Option<DrainMode>,
}

/// The response with which a node has accepted a stream.
struct Accepted {
    response: Response<Body>,
    server: Option<ServerId>,
    connection: ConnectionHandle,
    carrier: Carrier,
}

impl Opener {
    pub(super) fn new(
        channels: Channels,
        reverse_stream: Option<ReverseStream>,
        options: Arc<ManagerOptions>,
    ) -> Self {
        Self {
            channels,
            reverse_stream,
            options,
            client: ClientId::random(),
            lane_of: None,
            lanes: watch::Sender::new(LaneSupport::Unknown),
            idle_timeout: Arc::default(),
        }
    }

    /// Creates the opener of a named lane. It has its own client id, by which the server orders its
    /// streams. If `is_linked`, they also name this opener's id as their process.
    pub(super) fn new_lane(&self, channels: Channels, is_linked: bool) -> Self {
        Self {
            lane_of: self.client.clone().filter(|_| is_linked),
            idle_timeout: Arc::clone(&self.idle_timeout),
            ..Self::new(channels, None, Arc::clone(&self.options))
        }
    }

    pub(super) fn is_reverse(&self) -> bool {
        self.reverse_stream.is_some()
    }

    /// Records whether the node supports lanes. They also need a client id and the current
    /// protocol.
    pub(super) fn set_lane_support(&self, support: LaneSupport) {
        let can_link = self.client.is_some() && !self.options.is_legacy;
        let support = if can_link { support } else { LaneSupport::No };
        self.lanes.send_replace(support);
    }

    /// Forgets that the node lacks lanes, because the next stream may reach another server.
    pub(super) fn recheck_lane_support(&self) {
        let support = *self.lanes.borrow();
        self.set_lane_support(match support {
            LaneSupport::Yes => LaneSupport::Yes,
            _ => LaneSupport::Unknown,
        });
    }

    /// Opens a stream that sends `body`, and `replies` to reverse calls. `follows` tells the server
    /// that the previous stream is draining and must not be aborted. With `held`, no message is
    /// sent until that completes.
    pub(super) async fn open(
        &self,
        body: QueueBody<SharedState>,
        replies: Option<ReverseBody>,
        stream: StreamNumber,
        follows: bool,
        held: Option<oneshot::Receiver<()>>,
    ) -> Result<OpenedStream, StreamEnd> {
        if let Some(reverse_stream) = &self.reverse_stream {
            return reverse_stream
                .open(body, &self.channels)
                .map_err(StreamEnd::with_backoff);
        }

        let headers = self.headers(stream);
        status::check_headers(self.path(), &headers, self.options.max_header_size)
            .map_err(StreamEnd::with_backoff)?;

        let body = InterleavedBody::new(body, replies);
        let compressor = body.compressor();
        let mut body = Body::new(body);
        if held.is_some() {
            body = Body::new(HeldBody { held, body });
        }

        let request = self.request(headers, body, follows);
        let Accepted {
            response,
            server,
            connection,
            carrier,
        } = self.send(request, follows).await?;
        let (head, body) = response.into_parts();

        self.set_lane_support(if head.headers.contains_key(LANES) {
            LaneSupport::Yes
        } else {
            LaneSupport::No
        });
        if let Some(negotiated) = self.compressor().negotiate(&head.headers) {
            compressor.get_or_init(|| negotiated);
        }
        let keepalive = KeepaliveMonitor::negotiated(&head.headers);
        *self.idle_timeout.lock() = keepalive.timeout();

        Ok(OpenedStream {
            messages: MessageReader::new(
                require_status(&head.headers, body),
                self.options.max_message_size.max_stream_message_bytes(),
            )
            .with_decompressor(self.decompressor()),
            keepalive,
            own_keepalive: KeepaliveSender::negotiated(&head.headers),
            connection,
            carrier: Some(carrier),
            server,
            support: Support::of(&head.headers),
            drain_mode: self.drain_mode(&head.headers),
        })
    }

    /// Sends `request` on the carrier that both ends have chosen.
    async fn send(&self, request: Request<Body>, follows: bool) -> Result<Accepted, StreamEnd> {
        let opened = match self.channels.negotiate().await {
            Ok(None) => return self.send_over_http2(request, follows).await,
            Ok(Some(connection)) => self.send_direct(connection, request).await,
            Err(status) => Err(self.refused(status)),
        };
        opened.map_err(StreamEnd::never_sent)
    }

    /// Sends `request` on the main channel. Its messages do not wait for the response.
    async fn send_over_http2(
        &self,
        request: Request<Body>,
        follows: bool,
    ) -> Result<Accepted, StreamEnd> {
        let mut route = self.channels.main();
        route.channel.ready().await.map_err(|error| {
            StreamEnd::new(status::unavailable(error.into()), BackoffAction::None)
        })?;

        let sent_at = Instant::now();
        let mut response = self
            .with_idle_timeout(send(route, request, Some(Arc::default())), follows)
            .await
            .map_err(|status| self.refused(status))?;

        let checked = self.channels.check_response(&mut response, sent_at);
        let server = checked.map_err(StreamEnd::with_backoff)?;
        if self.options.is_legacy {
            response = legacy::decode_response(response);
        }
        self.check_status(response.headers())?;

        Ok(Accepted {
            response,
            server,
            // A lane opens one stream at a time, so the latest connection carries this one.
            connection: self.channels.connection(),
            carrier: Carrier::Http2,
        })
    }

    /// Sends `request` on a connection of its own. Its messages wait until the right server has
    /// accepted the stream.
    async fn send_direct(
        &self,
        connection: DirectConnection,
        request: Request<Body>,
    ) -> Result<Accepted, StreamEnd> {
        let (mut head, body) = request.into_parts();
        if let Some(interval) = self.options.direct_keep_alive {
            head.headers.insert(KEEP_ALIVE, keep_alive_header(interval));
        }

        let sent_at = Instant::now();
        let opening = connection.open(head.uri.path(), head.headers, self.channels.outflow());
        let (mut response, connection) = opening.await.map_err(|status| self.refused(status))?;

        let checked = self.channels.check_response(&mut response, sent_at);
        let server = checked.map_err(StreamEnd::with_backoff)?;
        self.check_status(response.headers())?;

        let keepalive = KeepaliveSender::interval(response.headers());
        Ok(Accepted {
            response: response.map(|stream| stream.start(body, keepalive)),
            server,
            connection,
            carrier: Carrier::Direct,
        })
    }

    /// Fails if the response's `headers` refuse the stream.
    fn check_status(&self, headers: &HeaderMap) -> Result<(), StreamEnd> {
        match status::failure(headers) {
            Some(status) => Err(self.refused(status)),
            None => Ok(()),
        }
    }

    fn path(&self) -> &'static str {
        if self.lane_of.is_some() {
            LANE_PATH
        } else {
            PATH
        }
    }

    /// Creates the HTTP request that opens a stream.
    fn request(&self, mut headers: HeaderMap, body: Body, follows: bool) -> Request<Body> {
        if follows {
            headers.insert(FOLLOWS, HeaderValue::from_static("1"));
        }

        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.version_mut() = Version::HTTP_2;
        *request.uri_mut() = Uri::from_static(self.path());
        *request.headers_mut() = headers;

        if self.options.is_legacy {
            legacy::encode_request(request)
        } else {
            request
        }
    }

    fn drain_mode(&self, headers: &HeaderMap) -> Option<DrainMode> {
        if headers.contains_key(FOLLOWS) {
            return Some(DrainMode::Marker);
        }

        let is_newer_go = headers.contains_key(ACCEPTED) && !self.options.is_legacy;
        // Go makes calls on the streams that carry a node id. With two of them, it would repeat or
        // reorder those calls. Under overload, it may also drop the barrier's reply there.
        let sends_node_id = matches!(claimed_id(&self.options.metadata), Ok(Some(_)));
        (is_newer_go && !sends_node_id).then_some(DrainMode::Barrier)
    }

    /// Maps the final status of a stream to the error of its calls.
    pub(super) fn broken(&self, status: Status) -> Status {
        broken(
            status::normalise(status, Deadline::none()),
            self.options.is_legacy,
        )
    }

    /// Returns the size limit for replies.
    pub(super) fn max_message_size(&self) -> MessageSize {
        self.options.max_message_size
    }

    fn compressor(&self) -> Compressor {
        let mut compressor = Compressor::default();
        compressor.enable(None, |encoding| {
            self.options.send_compressed == Some(encoding)
        });
        compressor
    }

    fn decompressor(&self) -> Decompressor {
        let mut decompressor = Decompressor::default();
        decompressor.enable(|encoding| self.options.accept_compressed.contains(&encoding));
        decompressor
    }

    fn headers(&self, stream: StreamNumber) -> HeaderMap {
        let mut headers = self.options.metadata.clone();
        self.options.add_founders(&mut headers);
        self.decompressor().announce(&mut headers);
        headers.insert(TE, HeaderValue::from_static("trailers"));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        self.options.support.announce(&mut headers);
        headers.insert(PROXIED, HeaderValue::from_static("1"));

        if let Some(process) = &self.lane_of {
            headers.insert(LANE_OF, process.header());
        }
        if let Some(client) = &self.client {
            headers.insert(CLIENT, client.header());
            headers.insert(STREAM, HeaderValue::from(stream.get()));
        }
        if let Some(interval) = self.options.stream_keep_alive {
            headers.insert(KEEP_ALIVE, keep_alive_header(interval));
        }
        headers
    }

    /// Returns `true` if the node supported keepalives on its latest stream. Such nodes send
    /// response headers immediately.
    pub(super) fn sends_headers_early(&self) -> bool {
        self.idle_timeout.lock().is_some()
    }

    /// Waits for the response headers, for at most the previously negotiated idle timeout. Without
    /// one, only a silent connection ends the wait, because Go servers send headers only with their
    /// first reply.
    async fn with_idle_timeout<T>(
        &self,
        response: impl Future<Output = Result<T, Status>>,
        follows: bool,
    ) -> Result<T, Status> {
        let timeout = *self.idle_timeout.lock();
        let Some(timeout) = timeout else {
            return response.await;
        };

        let draining = follows.then(|| self.channels.connection());
        if let Ok(response) = tokio::time::timeout(timeout, response).await {
            return response;
        }

        // If the dial has stalled, the latest connection is still that of the draining stream.
        let latest = self.channels.connection();
        if !draining.is_some_and(|draining| draining.is(&latest)) {
            latest.abort();
        }
        Err(Status::unavailable(format!(
            "the node did not open a stream within {timeout:?}"
        )))
    }

    /// Classifies a failure to open a stream.
    fn refused(&self, status: Status) -> StreamEnd {
        let action = match status.code() {
            // Failed connections have a back-off of their own.
            _ if status::could_not_connect(&status) => BackoffAction::None,
            Code::AlreadyExists => BackoffAction::Superseded,
            _ => BackoffAction::Increase,
        };
        StreamEnd::new(self.broken(status), action)
    }
}

/// A body that starts when `held` completes, and is empty if its sender is dropped.
struct HeldBody {
    held: Option<oneshot::Receiver<()>>,
    body: Body,
}

impl http_body::Body for HeldBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(held) = &mut self.held {
            if ready!(Pin::new(held).poll(cx)).is_err() {
                self.body = Body::empty();
            }
            self.held = None;
        }

        Pin::new(&mut self.body).poll_frame(cx)
    }
}

/// The server's end of a client's stream, used for calls to that client.
///
/// It can be opened once, and only sends. The server session reads the replies and
/// [delivers](super::NodeStream::deliver) them.
#[derive(Debug)]
pub(crate) struct ReverseStream {
    /// Attaches the request body to the stream. `None` once used.
    requests: Mutex<Option<AttachReverse>>,
    support: Support,
    /// Cancelled when the client's stream has ended.
    gone: CancellationToken,
}

impl ReverseStream {
    /// Creates a reverse stream. The caller must cancel `gone` when the client disconnects.
    pub(crate) fn new(requests: AttachReverse, support: Support, gone: CancellationToken) -> Self {
        Self {
            requests: Mutex::new(Some(requests)),
            support,
            gone,
        }
    }

    /// Returns the error for calls to a disconnected client.
    fn gone() -> Status {
        Status::unavailable(DISCONNECTED)
    }

    /// Sends the messages of `body` on the client's stream.
    ///
    /// # Errors
    ///
    /// Fails if the client's stream has ended.
    pub(super) fn open(
        &self,
        body: QueueBody<SharedState>,
        channels: &Channels,
    ) -> Result<OpenedStream, Status> {
        let requests = &mut *self.requests.lock();
        let sender = requests.take().ok_or_else(Self::gone)?;
        sender.send(Box::new(body)).map_err(|_| Self::gone())?;

        // The session delivers the replies, so this body only fails when the client disconnects.
        let gone = self.gone.clone().cancelled_owned();
        let error = gone.map(|()| Err::<Frame<Bytes>, _>(Self::gone()));
        let until_gone = StreamBody::new(error.into_stream());

        Ok(OpenedStream {
            // The body has no messages, so the size limit can be 0.
            messages: MessageReader::new(Body::new(until_gone), 0),
            // Keepalives cannot arrive on that body either. Empty headers turn the monitor off.
            keepalive: KeepaliveMonitor::negotiated(&HeaderMap::new()),
            own_keepalive: None,
            connection: channels.connection(),
            carrier: None,
            support: self.support,
            drain_mode: None,
            server: None,
        })
    }
}
