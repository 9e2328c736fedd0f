//! The [`Server`] and its options.

#[cfg(feature = "_tls-any")]
use std::sync::Arc;
use std::time::Duration;

use tokio::io::DuplexStream;
use tokio::sync::mpsc;

use super::error::ServerError;
use super::handler::ServerInterceptor;
use super::limits::StreamLimits;
use super::listener::Listener;
use super::peer::Clients;
use super::serve::BoundServer;
#[cfg(feature = "health")]
use super::service::Health;
use super::service::{ReplicaServer, Router, Servable, ServiceName};
use super::standard_services::StandardServices;
use super::tonic_options::{PING_INTERVAL, PING_TIMEOUT, recommended_server, with_window};
use crate::net::io::{PingSettings, Window};
#[cfg(feature = "_tls-any")]
use crate::net::tls::{IdentityQuota, RotatingCredentials};
use crate::util::timer_or;

/// A server for replicas, over node streams and plain gRPC, and for other gRPC services.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), gorums_runtime::errors::ServerError> {
/// use gorums_runtime::Server;
/// use register::register_gorums::RegisterReplicaServer;
///
/// let server = Server::new(RegisterReplicaServer::new(replica)).bind("127.0.0.1:0").await?;
/// println!("serving on {}", server.address());
/// server.serve_until(async { drop(tokio::signal::ctrl_c().await) }).await
/// # }
/// ```
#[derive(Debug)]
#[must_use = "a server does nothing until it serves"]
pub struct Server {
    pub(crate) router: Router,
    pub(super) transport: tonic::transport::Server,
    /// The window of `transport`. `None` if `configure` may have changed its settings.
    pub(super) window: Option<Window>,
    /// `None` if the connections are not encrypted.
    #[cfg(feature = "_tls-any")]
    pub(crate) tls: Option<RotatingCredentials>,
    #[cfg(feature = "_tls-any")]
    pub(super) connections_per_identity: Option<Arc<IdentityQuota>>,
    /// Max time that shutdown waits for calls in flight.
    pub(crate) grace: Duration,
    pub(super) handshake_timeout: Duration,
    /// `None` if pings are off, or `configure` may have changed their settings, which tonic 0.14
    /// does not expose.
    pub(super) keep_alive: Option<PingSettings>,
    /// How long a client that sends keepalives may be silent.
    pub(super) silence_timeout: Option<Duration>,
    pub(super) max_connections: usize,
    pub(super) offers_direct_streams: bool,
    /// The setting for direct streams. `transport` has its own.
    pub(super) max_connection_age: Duration,
    pub(super) standard: StandardServices,
    /// The in-process connections on which a system calls itself. They are not encrypted.
    pub(crate) pipes: Option<mpsc::UnboundedReceiver<DuplexStream>>,
}

impl Server {
    /// The default for [`grace`](Self::grace).
    pub const DEFAULT_GRACE: Duration = Duration::from_secs(10);

    /// The default for [`handshake_timeout`](Self::handshake_timeout).
    pub const DEFAULT_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

    /// Creates a server for one [`ReplicaServer`], or for a [`Router`] with several services.
    pub fn new(services: impl Servable<Router>) -> Self {
        Self {
            router: services.into_service().for_one_server(),
            transport: recommended_server(tonic::transport::Server::builder()),
            window: Some(Window::NODE_STREAM),
            #[cfg(feature = "_tls-any")]
            tls: None,
            #[cfg(feature = "_tls-any")]
            connections_per_identity: None,
            grace: Self::DEFAULT_GRACE,
            handshake_timeout: Self::DEFAULT_HANDSHAKE_TIMEOUT,
            max_connections: usize::MAX,
            offers_direct_streams: true,
            max_connection_age: Duration::MAX,
            silence_timeout: Some(PING_INTERVAL + PING_TIMEOUT),
            keep_alive: Some(PingSettings {
                interval: PING_INTERVAL,
                timeout: PING_TIMEOUT,
            }),
            standard: StandardServices::default(),
            pipes: None,
        }
    }

    /// Requires TLS, and presents the certificate in `credentials`. By default, connections are not
    /// encrypted. If the credentials contain CA certificates, clients must present a certificate
    /// signed by one of those CAs, unless that is
    /// [optional](crate::CredentialsBuilder::optional_client_certificates). Handlers can read it
    /// from their [`Context`](crate::Context::peer_certificates). Pass [`RotatingCredentials`] to
    /// replace the credentials at run time.
    ///
    /// This does not authenticate node ids, so a system needs
    /// [`SystemBuilder::tls`](crate::SystemBuilder::tls) instead.
    ///
    /// Failed handshakes are logged; see [`telemetry`](crate::telemetry). Requires the `tls-ring`
    /// or `tls-aws-lc` feature.
    ///
    /// ```no_run
    /// # fn example(router: gorums_runtime::server::Router) -> Result<(), Box<dyn std::error::Error>> {
    /// use gorums_runtime::{Credentials, Server};
    ///
    /// let [certificate, key, ca] = ["replica.pem", "replica.key", "ca.pem"].map(std::fs::read);
    /// let credentials = Credentials::from_pem(certificate?, key?, ca?)?;
    /// let server = Server::new(router).tls(credentials)?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// If the credentials have no certificate, or trust public CAs.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn tls(mut self, credentials: impl Into<RotatingCredentials>) -> Result<Self, ServerError> {
        let credentials = credentials.into();
        credentials.current().check_server()?;
        self.tls = Some(credentials);
        Ok(self)
    }

    /// Configures the underlying tonic server, starting from the options of [`recommended_server`].
    /// To enable TLS, use `tls` instead.
    ///
    /// This keeps all node streams on HTTP/2, because the faster
    /// [direct streams](crate::guide::nodes#transports) would bypass tonic's options.
    ///
    /// This hands the keepalive timeout over to tonic, which also closes connections that are
    /// merely slow. Unless you set tonic's keepalive options yourself, call
    /// [`keep_alive`](Self::keep_alive) afterwards.
    ///
    /// The window of a connection always adapts to the link and to the
    /// [`memory_budget`](Self::memory_budget), so tonic's `initial_connection_window_size` and
    /// `http2_adaptive_window` have no effect.
    ///
    /// tonic's `timeout` bounds plain gRPC calls only, because tonic sees a node stream as one call
    /// that is answered at once. [`ReplicaServer::timeout`] bounds the handlers of both transports.
    ///
    /// A `max_concurrent_streams` from 1 to 99 is announced, and clients keep to it. The server
    /// refuses streams only beyond 100 though, because a proxy may open that many before it learns
    /// the limit.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # fn example(router: gorums_runtime::server::Router) -> gorums_runtime::Server {
    /// gorums_runtime::Server::new(router)
    ///     .configure(|server| server.max_concurrent_streams(1024))
    ///     .keep_alive(Duration::from_secs(10), Duration::from_secs(5))
    /// # }
    /// ```
    pub fn configure(
        mut self,
        configure: impl FnOnce(tonic::transport::Server) -> tonic::transport::Server,
    ) -> Self {
        self.transport = configure(self.transport);
        self.window = None;
        self.keep_alive = None;
        self.without_direct_streams()
    }

    /// Keeps all node streams on HTTP/2. By default, the server offers
    /// [direct streams](crate::guide::nodes#transports) to its clients, which are faster.
    pub fn without_direct_streams(mut self) -> Self {
        self.offers_direct_streams = false;
        self
    }

    /// Sets the largest HTTP/2 flow control window for requests: the bytes that a client may send
    /// on one stream before this server has read them.
    /// [`ManagerBuilder::window_size`](crate::ManagerBuilder::window_size) does the same for
    /// replies.
    ///
    /// The default is 20 MiB. The [guide](crate::guide::wide_area#flow-control-windows) explains
    /// how to choose a size.
    ///
    /// The value is clamped to between 64 KiB and 1 GiB. The data in flight on a connection starts
    /// at 1 MiB, and grows with the bandwidth-delay product as far as the
    /// [`memory_budget`](Self::memory_budget) allows. To use a window in full, give the server a
    /// budget of 16 times its size.
    ///
    /// A window follows a round trip of up to 600 ms. Grown windows share a quarter of the budget,
    /// and those of links below 5 ms a sixteenth. With compression, a node stream carries at most
    /// the bytes of its [backlog](StreamLimits::backlog) per round trip, or one window if that is
    /// larger.
    pub fn window_size(mut self, bytes: usize) -> Self {
        let window = Window::new(bytes);
        self.transport = with_window(self.transport, window);
        if self.window.is_some() {
            self.window = Some(window);
        }
        self
    }

    /// Sends an HTTP/2 ping on a connection that has been idle for `interval`, and closes the
    /// connection unless the ping is acknowledged within `timeout`. This detects dead clients. The
    /// defaults are 10 s and 5 s; zero selects the default.
    ///
    /// A ping can be delayed by the data ahead of it, so the timeout is extended while the
    /// connection makes progress.
    ///
    /// An HTTP/2 proxy answers pings itself. A gorums-rs client behind one therefore sends
    /// keepalives on its node stream, and loses the stream if it is silent for
    /// `interval + timeout`. The same holds for a [direct stream](crate::guide::nodes#transports).
    /// That also ends if the server has no room to read it for as long, as can happen if requests
    /// cross the credit that a server takes back when it is short of memory.
    ///
    /// For plain gRPC, Go and `legacy_protocol`, only a proxy's timeouts apply. nginx answers no
    /// ping while a reply waits for its client, so a client can lose its call if a large reply
    /// waits for `interval + timeout`. Over a slow link, that happens even if the client reads all
    /// the time, as with replies of 3 MiB at 2 Mbit/s.
    pub fn keep_alive(mut self, interval: Duration, timeout: Duration) -> Self {
        let interval = timer_or(interval, PING_INTERVAL);
        let timeout = timer_or(timeout, PING_TIMEOUT);

        self.transport = self
            .transport
            .http2_keepalive_interval(Some(interval))
            .http2_keepalive_timeout(Some(timeout));
        self.keep_alive = Some(PingSettings { interval, timeout });
        self.silence_timeout = Some(interval + timeout);
        self
    }

    /// Disables keepalive pings. If a client dies without closing its connection, the server keeps
    /// the connection and its node stream forever.
    pub fn without_keep_alive(mut self) -> Self {
        self.transport = self.transport.http2_keepalive_interval(None);
        self.keep_alive = None;
        self.silence_timeout = None;
        self
    }

    /// Sets how long a client may take for the TLS and HTTP/2 handshakes, or to open a direct
    /// stream, after the server has accepted its connection. A connection that takes longer is
    /// closed. The default, which zero selects, is 10 s.
    pub fn handshake_timeout(mut self, timeout: Duration) -> Self {
        self.handshake_timeout = timer_or(timeout, Self::DEFAULT_HANDSHAKE_TIMEOUT);
        self
    }

    /// Limits the connections that the server has open at once. It accepts and immediately closes
    /// further ones, and logs a warning. There is no limit by default; choose one below the
    /// process's limit on file descriptors. If clients may be hostile, also set
    /// `max_connections_per_identity`.
    ///
    /// The members of a [`System`](crate::System) get in beyond the limit, and share a reserve of
    /// 16 connections per member. To recognize them, the server keeps 16 further connections open,
    /// and fails the calls of other clients on those with `Unavailable`.
    /// [`may_be_handled`](crate::errors::NodeError::may_be_handled) is `false` for those errors.
    /// If over 16 clients displace each other, a TCP reset can destroy a refusal, and that call
    /// counts as possibly handled.
    pub fn max_connections(mut self, connections: usize) -> Self {
        self.max_connections = connections;
        self
    }

    /// Limits the connections of each client that has proved its identity with [TLS](Self::tls).
    /// The server closes further ones after their handshake, and logs a warning. The minimum is 1.
    ///
    /// An identity is the [node id](crate::PeerCertificate::node_id) of the client's certificate,
    /// or else its public key. There is no limit by default, because many clients may share a
    /// certificate. A manager opens up to two connections per lane, and its dead ones count until a
    /// [ping](Self::keep_alive) fails.
    ///
    /// A client without a certificate has no identity. Nor has a connection until its client sends
    /// data, so it holds one of `max_connections` for up to the `handshake_timeout`.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn max_connections_per_identity(mut self, connections: usize) -> Self {
        let quota = IdentityQuota::new(connections, tokio::sync::Semaphore::new);
        self.connections_per_identity = Some(Arc::new(quota));
        self
    }

    /// Limits the running handlers of each [identity](Self::max_connections_per_identity), across
    /// all its connections, lanes and transports. Further calls wait as for a
    /// [`Semaphore`](super::Semaphore), which skips late requests under overload. The minimum is 1.
    ///
    /// A call waits before it is decoded and [intercepted](Self::intercept), except for the next
    /// message of a multicast stream over plain gRPC. A waiting one-way message outlasts its
    /// timeout. The limit does not give way to nested calls or to other lanes, so leave room for
    /// handlers that wait for later calls of the same peer. It does not cover other tonic services
    /// or reverse calls.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn max_handlers_per_identity(mut self, handlers: usize) -> Self {
        self.router = self.router.limit_handlers(handlers);
        self
    }

    /// Sets how long shutdown waits for calls in flight before it closes their connections. The
    /// default is 10 s. Behind a proxy, it also waits for the server's calls to its clients.
    pub fn grace(mut self, grace: Duration) -> Self {
        self.grace = grace;
        self
    }

    /// Makes clients move to a new connection after `age`, so that names are resolved and
    /// certificates are verified again. By default, and with zero, connections do not age.
    /// Clients with host names then depend on DNS, unless they
    /// [`use_stale_addresses`](crate::ManagerBuilder::use_stale_addresses).
    ///
    /// A client has the [`grace`](Self::grace) period to move. Calls and reply streams that have
    /// started keep its old connection open until they end. Leave room for such connections in
    /// [`max_connections`](Self::max_connections) and in the limit per identity.
    ///
    /// A request that the server has not read fails if its client does not move in time, as an
    /// exception to the [guarantee](crate::guide::guarantees) of delivery. So does a reverse call
    /// on the old connection. Clients of Gorums for Go never move, nor do `legacy_protocol`
    /// clients. Their new calls fail after the grace period, and their reply streams end.
    ///
    /// The server closes an aged connection one grace period after its last read or write, and any
    /// proxy may then discard buffered replies. Give the slowest client enough `grace`. After the
    /// last write of a direct stream, its client has that period or the stall timeout, whichever is
    /// longer, to read the replies in the network's buffers.
    pub fn max_connection_age(mut self, age: Duration) -> Self {
        self.max_connection_age = timer_or(age, Duration::MAX);
        self.transport = self.transport.max_connection_age(self.max_connection_age);
        self
    }

    /// Adds the gRPC health service, which reports `health`. Requires the `health` feature.
    ///
    /// Servers that share a `Health` report the same status, including the shutdown of any of them.
    #[cfg(feature = "health")]
    pub fn health(mut self, health: &Health) -> Self {
        self.standard.health = Some(health.clone());
        self
    }

    /// Also serves gRPC's reflection service, which describes the services in `descriptor_set` to
    /// clients such as grpcurl, if they pass [`admit`](ServerInterceptor::admit). The set is an
    /// encoded `FileDescriptorSet` with all imports. `gorums_build` writes one, and so does
    /// `protoc --include_imports --descriptor_set_out=FILE`.
    ///
    /// In a build script, call `gorums_build::configure().descriptor_set_out("descriptors.bin")`,
    /// and load the file with `include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"))`.
    #[cfg(feature = "reflection")]
    pub fn reflection(mut self, descriptor_set: impl Into<Vec<u8>>) -> Self {
        self.standard.descriptor_sets.push(descriptor_set.into());
        self
    }

    /// Limits the size of messages, on both transports; see [`Router::max_message_size`].
    pub fn max_message_size(mut self, bytes: usize) -> Self {
        self.router = self.router.max_message_size(bytes);
        self
    }

    /// Limits the memory for the requests and replies of all clients together, on both transports.
    /// The default is 1 GiB, and the minimum 1 MiB. Each connection and node stream can hold 2 MiB
    /// and two messages more.
    ///
    /// The budget covers flow control windows, unread and queued requests, the requests of running
    /// handlers, and unread replies. A stream or connection may hold requests up to twice the
    /// memory that is still free, which is about 60 % of the budget if it is alone. Data that no
    /// handler has asked for may take a quarter as much, in up to 32,768 frames. One that holds
    /// less than 256 KiB may always send. Replies [wait too](StreamLimits#memory).
    ///
    /// A burst of 4,096 plain gRPC calls keeps 2 MiB of the budget until its connection closes, so
    /// set [`max_connection_age`](Self::max_connection_age) if many lasting clients send bursts.
    ///
    /// # At the limit
    ///
    /// The client waits, and the server logs `memory_budget_reached`. Each plain gRPC request above
    /// 1 KiB then takes one more round trip.
    ///
    /// * Handlers that wait for later requests of the same client hang if those do not fit, as when
    ///   members call each other. After 5 s, they may exceed the backlog limits to make progress.
    ///   That needs a client that serves calls; with an ordinary manager, send the handlers' calls
    ///   on a lane of their own.
    /// * If the response headers of its first node stream take over 250 ms, a client sends without
    ///   credit until they arrive. Its cancellations can then wait behind large requests.
    /// * The windows of uploads share an eighth of the budget, and an idle upload keeps its part.
    ///   Beyond that, an upload sends one message and 1 KiB per round trip.
    /// * Waiting plain gRPC requests fail with `ResourceExhausted` if the admitted requests of
    ///   their connection stop arriving for 5 s. That happens behind most HTTP/2 proxies.
    /// * A client can lose its connection if it has thousands of tiny unread frames, or fills a
    ///   large window from before an idle period.
    ///
    /// # Memory outside the budget
    ///
    /// * Decoded messages, which can be larger than their encoding, and a handler's own
    ///   allocations. That includes a reply while `ReplySink::send` waits.
    /// * For each open plain gRPC call, a request of up to 1 KiB and 32 KiB of its reply. For a
    ///   service from `add_unguarded_service`, the requests that tonic has read, and a window of 16
    ///   KiB per call.
    /// * hyper's send buffers. If a client stops reading its socket, each response holds up to 400
    ///   KiB, or 10 MiB for a stream of tiny replies. With hostile clients, lower
    ///   `max_concurrent_streams` and set [`max_connections`](Self::max_connections).
    /// * The requests of handlers that outlive their stream: one more for each reconnection.
    pub fn memory_budget(mut self, bytes: usize) -> Self {
        self.router = self.router.memory_budget(bytes);
        self
    }

    /// Sets the resource limits for each client; see [`Router::stream_limits`].
    pub fn stream_limits(mut self, limits: StreamLimits) -> Self {
        self.router = self.router.stream_limits(limits);
        self
    }

    /// Adds the clients that [accept calls](crate::ManagerBuilder::serve) to `clients` while they
    /// are connected, so that this process can call them.
    pub fn clients(mut self, clients: Clients) -> Self {
        self.router = self.router.clients(clients);
        self
    }

    /// Adds an interceptor for the calls of all replicas. Interceptors run in the order they were
    /// added; see [`ServerInterceptor`].
    pub fn intercept(mut self, interceptor: impl ServerInterceptor) -> Self {
        self.router = self.router.intercept(interceptor);
        self
    }

    /// Records [`metrics`](crate::metrics) for the calls of all replicas. Requires the `metrics`
    /// feature.
    #[cfg(feature = "metrics")]
    pub fn metrics(mut self, metrics: &crate::observe::metrics::Metrics) -> Self {
        self.router = self.router.metrics(metrics);
        self
    }

    /// Listens on `address`, which is `host:port` or, on Unix, `unix:PATH`. Port 0 selects a free
    /// port. Clients can connect at once, but their calls wait until the returned server starts
    /// serving.
    ///
    /// A stale socket at `PATH` is replaced. Any other file there is an error. Java and Python
    /// clients of a `unix:` address must set their authority to `localhost`.
    ///
    /// # Errors
    ///
    /// If the address is not valid or already in use, or if a guard names an unknown method.
    pub async fn bind(self, address: impl Into<String>) -> Result<BoundServer, ServerError> {
        self.check_guards()?;
        let listener = Listener::bind(address.into()).await?;
        Ok(BoundServer::new(self, listener))
    }

    /// Fails if a guard names a method that the server does not have.
    pub(crate) fn check_guards(&self) -> Result<(), ServerError> {
        self.router.check_fence(false)?;
        Ok(self.router.check_guards(&self.standard.guarded_methods())?)
    }

    /// Serves on `address` (see [`bind`](Self::bind)) while the returned future is polled.
    ///
    /// # Errors
    ///
    /// If the address is not valid or already in use, or if the server fails.
    pub async fn serve(self, address: impl Into<String>) -> Result<(), ServerError> {
        self.bind(address).await?.serve().await
    }
}

impl From<Router> for Server {
    fn from(router: Router) -> Self {
        Self::new(router)
    }
}

impl<S: ServiceName> From<ReplicaServer<S>> for Server {
    fn from(replica: ReplicaServer<S>) -> Self {
        Self::new(replica)
    }
}
