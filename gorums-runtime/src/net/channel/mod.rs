//! The HTTP/2 channels that carry requests to one node.

mod h2_client;
mod retry;
mod sanitize;

pub(crate) use retry::send;
pub(crate) use sanitize::checked;

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use futures::FutureExt;
use http::HeaderValue;
use http::uri::Authority;
use hyper_util::rt::TokioIo;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::Status;
use tonic::transport::Channel;

use self::h2_client::{H2Client, MAX_RESET_STREAMS, STREAM_WINDOW};
use crate::net::dial::{Attempts, Begun, ConnectionOptions, KeepAlive};
use crate::net::io::{MAX_FRAME, unread};
use crate::rpc::{Address, Answerer, Deadline, NodeAddress, ServerId, Transport, status};
use crate::util::{Mutex, RwLock, Tasks, debug_fields};

/// The channels to one node. Clones share them, even after the node's address changes.
#[derive(Clone, Debug)]
pub(crate) struct Link(Arc<Inner>);

struct Inner {
    target: RwLock<Arc<Target>>,
    /// Called when a different server answers than before. Instance ids are ignored unless it is set.
    on_new_server: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

debug_fields!(Inner, |it| (it.target));

#[derive(Debug)]
struct Target {
    channel: Channel,
    /// A separate connection for bulk transfers, so that they do not block `channel`. Created on first use.
    beside: OnceLock<Channel>,
    endpoint: Endpoint,
    /// The server that answered last, if it announced an instance id.
    server: Mutex<Option<ServerId>>,
}

impl Link {
    fn new(channel: Channel, endpoint: Endpoint) -> Self {
        let target = Target {
            channel,
            beside: OnceLock::new(),
            endpoint,
            server: Mutex::default(),
        };
        Self(Arc::new(Inner {
            target: RwLock::new(Arc::new(target)),
            on_new_server: OnceLock::new(),
        }))
    }

    /// Starts to identify the node's server, and calls `on_new_server` whenever a different one answers.
    pub(crate) fn identify_servers(&self, on_new_server: impl Fn() + Send + Sync + 'static) {
        self.0.on_new_server.get_or_init(|| Box::new(on_new_server));
    }

    /// Returns the server that answered last.
    pub(crate) fn server(&self) -> Option<ServerId> {
        *self.target().server.lock()
    }

    /// Resolves the node's name, and aborts the connections to addresses that it no longer has.
    pub(crate) async fn abort_stale(&self) {
        let target = self.target();
        if target.endpoint.attempts.abort_stale().await {
            *target.server.lock() = None;
        }
    }

    /// Redirects all clones to the address of `other`, and aborts the existing connections.
    pub(crate) fn replace(&self, other: &Self) {
        let new = other.target();
        let mut target = self.0.target.write();
        let old = std::mem::replace(&mut *target, new);
        drop(target);
        old.endpoint.attempts.give_up();
    }

    #[inline]
    fn target(&self) -> Arc<Target> {
        Arc::clone(&self.0.target.read())
    }

    pub(crate) fn channel(&self) -> Channel {
        self.0.target.read().channel.clone()
    }

    /// Returns the channel for bulk transfers, which has its own connection.
    pub(crate) fn beside(&self) -> Channel {
        let target = self.target();
        let beside = || target.endpoint.bulk_channel();
        target.beside.get_or_init(beside).clone()
    }

    /// Returns the faster client for unary calls, or `None` if an option requires tonic's channel.
    pub(crate) fn direct(&self) -> Option<H2Client> {
        self.0.target.read().endpoint.direct.clone()
    }

    /// Returns the status for a plain gRPC call that timed out.
    pub(crate) fn late(&self) -> Status {
        let direct = self.direct();
        direct.map_or_else(Deadline::exceeded, |direct| direct.late())
    }

    /// Returns the IP address of the most recent connection, if any.
    pub(crate) fn reached(&self) -> Option<SocketAddr> {
        self.target().endpoint.attempts.reached()
    }

    /// Returns when the most recent connection was established, if any.
    pub(crate) fn connected(&self) -> Option<Instant> {
        self.target().endpoint.attempts.connected()
    }

    /// Returns a future that completes when the node sends GOAWAY on the main channel. A GOAWAY on an earlier
    /// connection can also complete it.
    pub(crate) fn retired(&self) -> impl Future<Output = ()> + Send + use<> {
        self.target().endpoint.retired()
    }

    /// Waits until a connection may be attempted again.
    pub(crate) async fn until_next_attempt(&self) {
        let target = self.target();
        target.endpoint.attempts.until_next().await;
    }

    /// Allows the next attempt to connect now.
    pub(crate) fn hurry(&self) {
        self.target().endpoint.attempts.hurry();
    }

    /// Checks that a response is gRPC and comes from the expected node and cluster. Returns the server's id, if known.
    ///
    /// A wrong identity also aborts the connections, since a new one may reach the right node.
    pub(crate) fn check_answer<B>(
        &self,
        response: &mut http::Response<B>,
    ) -> Result<Option<ServerId>, Status> {
        if let Some(status) = status::of_http(response.status(), response.headers()) {
            return Err(status);
        }
        let target = self.target();
        let endpoint = &target.endpoint;
        let checked = endpoint.answerer.check(response.headers());
        checked.inspect_err(|_| endpoint.attempts.give_up())?;
        let server = ServerId::take(response.headers_mut(), endpoint.attempts.proved());
        let Some(on_new_server) = self.0.on_new_server.get() else {
            return Ok(None);
        };
        // Responses of the server's other services have no instance id.
        if server.is_some_and(|new| target.server.lock().replace(new) != server) {
            on_new_server();
        }
        Ok(server)
    }

    /// Aborts the connections to an unresponsive node. The next request reconnects.
    pub(crate) fn give_up(&self) {
        self.target().endpoint.attempts.give_up();
    }
}

/// The address and settings from which a node's channels are created.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    attempts: Attempts,
    endpoint: tonic::transport::Endpoint,
    /// The faster client for unary calls, if the options allow it.
    direct: Option<H2Client>,
    answerer: Answerer,
    /// Notified of each GOAWAY, except on the bulk channel.
    on_goaway: watch::Sender<()>,
}

impl Endpoint {
    /// Creates the endpoint for `address`. Fails if an option is invalid.
    pub(crate) fn new(
        address: &NodeAddress,
        options: &ConnectionOptions,
        tasks: Tasks,
    ) -> Result<Self, tonic::transport::Error> {
        let origin = uri(address, options.scheme());
        let attempts = Attempts::new(address, options, tasks.clone());
        let mut endpoint = Channel::builder(destination(&origin, options))
            .origin(origin.clone())
            .max_frame_size(MAX_FRAME)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(unread(STREAM_WINDOW))
            .http2_max_concurrent_reset_streams(MAX_RESET_STREAMS)
            .http2_max_local_error_reset_streams(None);
        if let Some(KeepAlive { interval, timeout }) = options.keep_alive {
            endpoint = endpoint
                .http2_keep_alive_interval(interval)
                .keep_alive_timeout(timeout)
                .keep_alive_while_idle(true);
        }
        if let Some(user_agent) = &options.user_agent {
            endpoint = endpoint.user_agent(user_agent.as_str())?;
        }
        if let Some(adjustment) = &options.adjustment {
            endpoint = (adjustment.0)(&address.spec(), endpoint);
        }
        // Set last, so that the user's function cannot make the connection outlive its manager.
        let endpoint = endpoint.executor(tasks.clone());
        let direct = h2_client(&origin, options, &attempts, tasks);
        Ok(Self {
            attempts,
            endpoint,
            direct,
            answerer: options.answerer(address.id),
            on_goaway: watch::Sender::new(()),
        })
    }

    /// Connects, and returns the channels once the connection is established.
    pub(crate) async fn connect(&self, transport: Transport) -> Result<Link, Status> {
        if let (Transport::Grpc, Some(direct)) = (transport, &self.direct) {
            direct.ready().await?;
            return Ok(self.connect_lazy());
        }
        let channel = self
            .endpoint
            .connect_with_connector(self.service(Some(self.on_goaway.clone())))
            .await;
        let channel = channel.map_err(|error| status::unavailable(error.into()))?;
        Ok(self.link(channel))
    }

    /// Returns channels that connect on first use.
    pub(crate) fn connect_lazy(&self) -> Link {
        self.link(self.channel_lazy())
    }

    /// Returns a channel that connects when it is first used.
    fn channel_lazy(&self) -> Channel {
        self.endpoint
            .connect_with_connector_lazy(self.service(Some(self.on_goaway.clone())))
    }

    /// Returns a channel for bulk transfers that connects on first use.
    fn bulk_channel(&self) -> Channel {
        self.endpoint
            .connect_with_connector_lazy(self.service(None))
    }

    fn link(&self, channel: Channel) -> Link {
        Link::new(channel, self.clone())
    }

    /// Returns a future that completes at the next GOAWAY.
    fn retired(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut on_goaway = self.on_goaway.subscribe();
        async move {
            if on_goaway.changed().await.is_err() {
                // There will be no more connections.
                std::future::pending().await
            }
        }
    }

    /// Returns a connector for tonic that reports GOAWAY to `on_goaway`. With `None`, its connections are for bulk
    /// transfers.
    fn service(&self, on_goaway: Option<watch::Sender<()>>) -> impl ConnectService {
        let attempts = self.attempts.clone();
        tower::service_fn(move |_: http::Uri| {
            let (attempts, on_goaway) = (attempts.clone(), on_goaway.clone());
            async move {
                let connection = attempts.connect().await?;
                Ok(TokioIo::new(match on_goaway {
                    Some(on_goaway) => connection.watched(on_goaway),
                    None => connection.for_large(),
                }))
            }
            .boxed()
        })
    }
}

/// The bounds that tonic requires of a connector.
trait ConnectService:
    tower::Service<http::Uri, Response = TokioIo<Begun>, Error = io::Error, Future: Send + Unpin>
    + Send
    + Clone
    + 'static
{
}

impl<S> ConnectService for S where
    S: tower::Service<
            http::Uri,
            Response = TokioIo<Begun>,
            Error = io::Error,
            Future: Send + Unpin,
        > + Send
        + Clone
        + 'static
{
}

/// Creates the h2 client, unless pings or a customised endpoint require tonic's channel.
fn h2_client(
    origin: &http::Uri,
    options: &ConnectionOptions,
    attempts: &Attempts,
    tasks: Tasks,
) -> Option<H2Client> {
    if options.keep_alive.is_some() || options.adjustment.is_some() {
        return None;
    }
    let ours = concat!("gorums-rs/", env!("CARGO_PKG_VERSION"));
    let user_agent = match &options.user_agent {
        Some(theirs) => HeaderValue::try_from(format!("{theirs} {ours}")).ok()?,
        None => HeaderValue::from_static(ours),
    };
    let (origin, attempts) = (origin.clone(), attempts.clone());
    Some(H2Client::new(origin, user_agent, attempts, tasks))
}

/// Returns `origin` with the scheme `http`, so that tonic leaves the TLS handshake to our connector.
fn destination(origin: &http::Uri, options: &ConnectionOptions) -> http::Uri {
    #[cfg(feature = "_tls-any")]
    if options.tls.is_some() {
        let mut uri = origin.clone().into_parts();
        uri.scheme = Some(http::uri::Scheme::HTTP);
        return uri.try_into().expect("only the scheme changed");
    }
    let _ = options;
    origin.clone()
}

/// Returns the node's URI. The authority is the address as given if that is valid in a URI, and otherwise the IP
/// address or the node id.
fn uri(node: &NodeAddress, scheme: &'static str) -> http::Uri {
    let authority = match (Authority::try_from(&*node.name), &node.address) {
        // gRPC's convention for Unix sockets.
        #[cfg(unix)]
        (_, Address::Unix(_)) => "localhost".to_owned(),
        (Ok(authority), _) => authority.to_string(),
        (Err(_), Address::Socket(socket)) => {
            SocketAddr::new(socket.ip(), socket.port()).to_string()
        }
        (Err(_), Address::Name { port, .. }) => format!("node-{}:{port}", node.id),
    };
    http::Uri::builder()
        .scheme(scheme)
        .authority(authority)
        .path_and_query("/")
        .build()
        .expect("host:port is a valid authority")
}
