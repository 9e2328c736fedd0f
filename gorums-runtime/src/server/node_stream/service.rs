//! The gRPC service that accepts node streams.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use http::{Extensions, HeaderValue};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::body::Body;
use tonic::metadata::MetadataMap;
use tonic::server::NamedService;
use tonic::{Request, Status};

use super::ageing::Ageing;
use super::credit::Grantor;
use super::dispatch::Methods;
use super::headers::StreamHeaders;
use super::intake::Intake;
use super::keepalive::KeepAlive;
use super::ordering::{ClientName, NamedClients, StreamEntry, StreamName};
use super::response_body::{Outgoing, StreamResponse};
use super::session::Session;
use super::signals::{Signals, UnreadLimit, monitor_silence};
use super::slot::StreamHandler;
use crate::client::node_stream::{ReverseServer, ReverseSession, ReverseStream};
use crate::net::flow::LinkInfo;
#[cfg(feature = "metrics")]
use crate::observe::metrics::{
    Metrics, SERVER_MEMORY, SERVER_MEMORY_LIMIT, SERVER_STREAMS, SERVER_UNREAD, Samples,
    ServerMeter, Source,
};
use crate::rpc::status::{never_ok, sendable};
use crate::rpc::{MethodDescriptor, NodeId};
use crate::server::handler::{Context, ServerShared};
#[cfg(feature = "metrics")]
use crate::server::limits::AddressQuotas;
use crate::server::limits::{ChunkedBody, QuotaGuard, RejectDelay, StreamLimits};
use crate::server::peer::{
    CallbackNode, Clients, ConnectedClient, Hop, Identity, Member, MetadataCache, Peer, Process,
    Registration, address,
};
use crate::util::{Purpose, Reservation, debug_fields, delayable};
use crate::wire::{
    ACCEPTED, Capacity, Compressor, Decompressor, FOLLOWS, FROM_SERVER, InterleavedBody,
    KEEP_ALIVE, LANE_PATH, LANES, MessageReader, PATH, PROXIED, Queue, QueueBody, Receipts,
    ReverseBody, SERVICE, Support, keep_alive_header, legacy,
};

/// The factor by which members may exceed the limit on the streams of an address. Clients must not
/// lock out a member that shares their address, as behind a sidecar.
const MEMBER_STREAMS_FACTOR: usize = 2;

/// The gRPC service that serves replica methods on node streams.
#[derive(Clone, Default)]
pub(crate) struct NodeStreams {
    methods: Arc<Methods>,
    /// State shared with plain gRPC calls.
    pub(crate) shared: ServerShared,
    pub(crate) compressor: Compressor,
    pub(crate) decompressor: Decompressor,
    named: NamedClients,
    /// Keeps the metrics source alive; the registry holds only a weak reference.
    #[cfg(feature = "metrics")]
    measured: Option<Arc<AddressQuotas>>,
    /// The clients that accept calls, if the server calls any.
    pub(crate) clients: Option<Clients>,
    /// Cancelling this token drains the streams: they finish their running handlers and reject
    /// other requests.
    pub(crate) stop: CancellationToken,
    /// Tracks the streams until their last reply has been sent.
    open: Arc<TaskTracker>,
}

/// The entries of an admitted stream in the server's tables. Each is removed on drop.
struct Admitted {
    ordering: Option<Arc<StreamEntry>>,
    registration: Option<Registration>,
    quota: QuotaGuard,
    is_member: bool,
}

impl NodeStreams {
    pub(crate) fn add(
        &mut self,
        method: &'static MethodDescriptor,
        handler: StreamHandler,
        timeout: Option<Duration>,
    ) {
        Arc::make_mut(&mut self.methods).insert(method, handler, timeout);
    }

    /// Returns whether no method is registered.
    pub(crate) fn is_empty(&self) -> bool {
        self.methods.len() == 0
    }

    /// Gives the service its own client table, because one client may have streams to several
    /// servers that share a router.
    pub(crate) fn for_one_server(self) -> Self {
        let mut server = Self {
            named: NamedClients::default(),
            open: Arc::default(),
            ..self
        };

        Arc::make_mut(&mut server.methods).measure(&server.shared.meter);
        #[cfg(feature = "metrics")]
        server.shared.meter.watch(&server.open);
        server
    }

    /// Enables metrics for calls, streams and unread replies.
    #[cfg(feature = "metrics")]
    pub(crate) fn measure(&mut self, metrics: &Metrics) {
        self.shared.meter = ServerMeter::new(metrics);
        let quotas = Arc::new(self.shared.quotas.clone());
        self.shared.meter.watch(&quotas);
        self.measured = Some(quotas);
    }

    /// Admits a stream and spawns its session.
    fn start_session(
        &self,
        request: http::Request<Body>,
    ) -> Result<(StreamHeaders, Outgoing), Status> {
        let (mut head, body) = request.into_parts();
        let members = &self.shared.members;
        let identity = members.identify(&head.headers, &mut head.extensions)?;
        self.shared.add_gate_and_fence(&mut head.extensions);
        let compressor = self.compressor.clone().negotiate(&head.headers);
        let mut headers = MetadataMap::from_headers(head.headers);
        let requested = StreamHeaders::take(&mut headers)?;
        self.check_client(&requested, &headers, &head.extensions)?;

        let hop: Option<Hop> = head.extensions.remove();
        let process = Process {
            name: requested.process_name(),
            address: address(&head.extensions),
            connected: hop.as_ref().and_then(Hop::connected),
        };

        // `ended` is cancelled when HTTP/2 drops the stream. `gone` can be cancelled earlier, to
        // abort only the session.
        let ended = CancellationToken::new();
        let gone = ended.child_token();
        let admitted = self.admit(&requested, identity, process, hop.as_ref(), &gone)?;
        let (client, reverse) = self
            .connect_client(&requested, process, &gone, &mut head.extensions)
            .unzip();

        let is_reverse = head.extensions.remove::<Reverse>().is_some();
        let extended = requested.support.is_extended();
        let ageing = Ageing::new(hop.as_ref(), extended, requested.may_be_proxied);
        let mut intake = self.intake(requested.support, head.extensions.remove());
        intake.unread_limit = hop.as_ref().and_then(UnreadLimit::new);

        let signals = hop
            .as_ref()
            .filter(|_| requested.may_be_proxied)
            .and_then(Signals::new);
        let proxy = hop.filter(|hop| signals.is_some() && hop.direct_link.is_none());

        // A direct stream's connection does this itself, because it reads on after the half-close.
        let body = monitor_silence(body, proxy.as_ref().and_then(|hop| hop.silence_timeout));
        let max_message_bytes = self.shared.max_message_size.max_stream_message_bytes();
        let requests = MessageReader::new(body, max_message_bytes)
            .with_decompressor(self.decompressor.clone());

        let capacity = Capacity {
            messages: self.shared.limits.replies,
            bytes: self.shared.limits.reply_bytes,
        };
        let queue = Arc::new(Queue::for_replies(capacity, &admitted.quota.unread));

        let (mut peer, ()) = Peer::of(Request::from_parts(headers, head.extensions, ()));
        peer.merged = MetadataCache::new(&self.shared.quotas.memory);
        if requested.support >= Support::Receipts {
            let direction = if is_reverse { FROM_SERVER } else { 0 };
            peer.receipts = Some(Receipts::new(direction, &queue));
        }

        let replies = QueueBody::new(Arc::clone(&queue), queue.stream());
        let replies = InterleavedBody::new(replies, reverse);
        if let Some(compressor) = compressor {
            replies.compressor().get_or_init(|| compressor);
        }

        let error = Arc::default();
        let session = Session {
            methods: Arc::clone(&self.methods),
            shared: self.shared.clone(),
            peer: Arc::new(peer),
            extended,
            accepts_calls: requested.accepts_calls || admitted.is_member,
            ordering: admitted.ordering,
            registration: admitted.registration,
            client,
            queue: Arc::clone(&queue),
            error: Arc::clone(&error),
            gone,
            stop: self.stop.clone(),
            ageing,
            progress: signals
                .as_ref()
                .map(|signals| Arc::clone(&signals.progress)),
            is_proxied: proxy.is_some(),
            is_reverse,
        };
        let backlog = Reservation::new(&admitted.quota.backlog, 0);
        let task = session.run(requests, backlog, intake);
        self.shared.handlers.spawn(delayable(task));

        let outgoing = Outgoing {
            messages: replies,
            queue,
            error,
            ended,
            _quota: admitted.quota,
            signals,
            _open: self.open.token(),
        };
        Ok((requested, outgoing))
    }

    /// Asks the interceptors about a client that the server would call.
    fn check_client(
        &self,
        requested: &StreamHeaders,
        headers: &MetadataMap,
        extensions: &Extensions,
    ) -> Result<(), Status> {
        let Some(clients) = &self.clients else {
            return Ok(());
        };
        let Some(interceptors) = &self.shared.interceptors else {
            return Ok(());
        };
        if !requested.accepts_calls {
            return Ok(());
        }

        let request = Request::from_parts(headers.clone(), extensions.clone(), ());
        let (peer, ()) = Peer::of(request);
        let Err(refusal) = interceptors.admit_client(&Context::of_stream(peer)) else {
            return Ok(());
        };

        // The client's previous stream may still be draining.
        if let Some(StreamName { client, .. }) = requested.name {
            clients.remove_named(client.0);
        }
        Err(sendable(never_ok(refusal)))
    }

    /// Registers a stream under its client's name and node id, and counts it against their limits.
    /// A stream that replaces this one cancels `gone`.
    fn admit(
        &self,
        requested: &StreamHeaders,
        identity: Identity,
        process: Process,
        hop: Option<&Hop>,
        gone: &CancellationToken,
    ) -> Result<Admitted, Status> {
        let ServerShared {
            members, quotas, ..
        } = &self.shared;

        // Register before the streams are counted, so that a client at its limit still aborts its
        // older stream.
        let ordering = match requested.name {
            Some(name) => Some(self.named.register(name, gone, requested.follows)?),
            None => None,
        };
        let registration = members.claim(identity, process, gone)?;
        let is_member = registration.as_ref().is_some_and(Registration::is_member);

        let mut limits = self.shared.limits;
        if is_member {
            limits.streams_per_address = limits
                .streams_per_address
                .saturating_mul(MEMBER_STREAMS_FACTOR);
        }
        let goaway = hop.map(|hop| hop.goaway.clone());
        let quota = quotas.admit(process.address, process.name, goaway, &limits)?;

        Ok(Admitted {
            ordering,
            registration,
            quota,
            is_member,
        })
    }

    /// Adds the node for reverse calls to `extensions`, if both ends have enabled them. Returns the
    /// new client and the body of the calls to it, if this stream carries those calls.
    fn connect_client(
        &self,
        requested: &StreamHeaders,
        process: Process,
        gone: &CancellationToken,
        extensions: &mut Extensions,
    ) -> Option<(ConnectedClient, ReverseBody)> {
        let clients = self.clients.as_ref()?;
        if !requested.accepts_calls {
            return None;
        }

        if let Some(ClientName(name)) = requested.lane_of {
            // The client's default lane carries the calls.
            extensions.insert(CallbackNode::OfLane(clients.clone(), name));
            return None;
        }

        let (attach, body) = ReverseBody::new();
        let carrier = ReverseStream::new(attach, requested.support, gone.clone());
        let client = clients.admit(process.name, process.address, carrier)?;
        extensions.insert(CallbackNode::Own(client.node.clone()));
        Some((client, body))
    }

    /// Creates the backpressure of a stream. `link` is unknown in a tonic server of the user's, and
    /// for reverse calls.
    fn intake(&self, support: Support, link: Option<LinkInfo>) -> Intake {
        let limits = self.shared.limits;
        let default = StreamLimits::new();
        let is_lowered =
            limits.backlog < default.backlog || limits.backlog_bytes < default.backlog_bytes;
        // A client may send one window beyond the backlog, as it could without credit. If that
        // window is unknown, a lowered backlog says that the user wants little more.
        let max_overflow = match link {
            None if is_lowered => 0,
            _ => link.unwrap_or_default().window,
        };

        let mut link = link.unwrap_or_default();
        if self.decompressor.is_enabled() {
            // Credit counts the uncompressed size.
            link.window = link.window.max(limits.backlog_bytes);
        }

        let memory = &self.shared.quotas.memory;
        let credit = (support >= Support::Credit).then(|| Grantor::new(memory, link, max_overflow));
        let max_message_bytes = self.shared.max_message_size.max_bytes();
        Intake::new(
            &memory.account(Purpose::Requests),
            credit,
            max_message_bytes,
        )
    }

    /// Opens a client's stream.
    fn open(&self, request: http::Request<Body>) -> Result<http::Response<Body>, Status> {
        self.shared.members.check_cluster(request.headers())?;

        let is_legacy = request.uri().path() == legacy::PATH;
        let (requested, outgoing) = self.start_session(request)?;

        let keep_alive = requested.keep_alive.map(KeepAlive::new);
        let stall_timeout = self.shared.limits.stall_timeout;
        let proxied_header = outgoing
            .signals
            .as_ref()
            .map(|signals| signals.header(stall_timeout));

        let reservation = outgoing.queue.budget().charge(0);
        let source = StreamResponse::new(outgoing, keep_alive, is_legacy);
        let body = ChunkedBody::new(source, reservation, stall_timeout);
        let mut response = http::Response::new(Body::new(body));

        let headers = response.headers_mut();
        let grpc = HeaderValue::from_static("application/grpc");
        headers.insert(http::header::CONTENT_TYPE, grpc);
        requested.support.announce(headers);
        headers.insert(FOLLOWS, HeaderValue::from_static("1"));
        headers.insert(LANES, HeaderValue::from_static("1"));
        headers.insert(ACCEPTED, HeaderValue::from_static("1"));
        self.decompressor.announce(headers);
        if let Some(interval) = requested.keep_alive {
            headers.insert(KEEP_ALIVE, keep_alive_header(interval));
        }
        if let Some(proxied_header) = proxied_header {
            headers.insert(PROXIED, proxied_header);
        }
        if is_legacy {
            legacy::adapt_headers(headers);
        }

        Ok(response)
    }
}

/// A request extension that marks a session of reverse calls.
#[derive(Clone, Copy)]
struct Reverse;

impl ReverseServer for NodeStreams {
    fn open(
        &self,
        node: NodeId,
        support: Support,
        requests: Body,
        closed: CancellationToken,
    ) -> Result<ReverseSession, Status> {
        let mut request = http::Request::new(requests);
        request.extensions_mut().insert(Member(node));
        support.announce(request.headers_mut());
        request.extensions_mut().insert(Reverse);

        let mut server = self.clone();
        server.shared.orphans.closed = closed;
        let (_, outgoing) = server.start_session(request)?;
        Ok(ReverseSession {
            ended: outgoing.ended.clone(),
            replies: Box::new(outgoing),
        })
    }

    fn ended(&self) -> BoxFuture<'static, ()> {
        let open = Arc::clone(&self.open);
        open.close();
        async move { open.wait().await }.boxed()
    }
}

impl NamedService for NodeStreams {
    const NAME: &'static str = SERVICE;
}

impl tower::Service<http::Request<Body>> for NodeStreams {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<'static, Result<Self::Response, !>>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let reject_delay: Option<RejectDelay> = request.extensions_mut().remove();
        let opened = match request.uri().path() {
            PATH | LANE_PATH => self.open(request),
            legacy::PATH => self.open(legacy::decode_request(request)),
            path => Err(Status::unimplemented(format!(
                "there is no method {path} here"
            ))),
        };
        let reject_delay = reject_delay.filter(|_| opened.is_err());

        let mut response = opened.unwrap_or_else(Status::into_http);
        // A refusal identifies the server too, so that a client with a stale address drops the
        // connection.
        self.shared.members.add_identity(response.headers_mut());
        self.shared.instance.add_to(response.headers_mut());

        let stop = self.stop.clone();
        delayable(async move {
            if let Some(reject_delay) = reject_delay {
                let send_at = reject_delay.record();
                if send_at > Instant::now() {
                    // A shutdown cuts the delay short.
                    let _ = timeout_at(send_at, stop.cancelled()).await;
                }
            }
            Ok(response)
        })
        .boxed()
    }
}

debug_fields!(NodeStreams, |streams| {
    methods: streams.methods.len(),
    limits: streams.shared.limits,
});

/// Reports the number of open streams.
#[cfg(feature = "metrics")]
impl Source for TaskTracker {
    fn sample(&self, samples: &mut Samples) {
        samples.gauge(&SERVER_STREAMS, Vec::new(), self.len());
    }
}

/// Reports the total size of unread replies.
#[cfg(feature = "metrics")]
impl Source for AddressQuotas {
    fn sample(&self, samples: &mut Samples) {
        samples.gauge(&SERVER_UNREAD, Vec::new(), self.unread());
    }
}

#[cfg(feature = "metrics")]
impl Source for crate::util::MemoryBudget {
    fn sample(&self, samples: &mut Samples) {
        samples.gauge(&SERVER_MEMORY, Vec::new(), self.used());
        samples.gauge(&SERVER_MEMORY_LIMIT, Vec::new(), self.limit());
    }
}
