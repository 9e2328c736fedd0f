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

use self::h2_client::{Direct, REMEMBERED_RESETS, STREAM_WINDOW};
use crate::net::dial::{Attempts, Begun, ConnectionOptions, KeepAlive};
use crate::net::io::{MAX_FRAME, unread};
use crate::rpc::{Address, Answerer, Deadline, NodeAddress, ServerId, Transport, status};
use crate::util::{Mutex, RwLock, Tasks, debug_fields};

/// The connections to a node, and the attempts to make them. Clones share them, also after the node was moved.
#[derive(Clone, Debug)]
pub(crate) struct Link(Arc<SharedLink>);

struct SharedLink {
    parts: RwLock<Arc<LinkParts>>,
    /// Called when a different server answers than before. Instance ids are ignored unless it is set.
    on_new_server: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

debug_fields!(SharedLink, |it| (it.parts));

#[derive(Debug)]
struct LinkParts {
    channel: Channel,
    /// A connection of its own for whatever is large, so that the messages on `channel` do not wait behind it. Made when it
    /// is first asked for.
    beside: OnceLock<Channel>,
    endpoint: Endpoint,
    /// The server that answered last, if it announced an instance id.
    server: Mutex<Option<ServerId>>,
}

impl Link {
    fn new(channel: Channel, endpoint: Endpoint) -> Self {
        let parts = LinkParts {
            channel,
            beside: OnceLock::new(),
            endpoint,
            server: Mutex::default(),
        };
        Self(Arc::new(SharedLink {
            parts: RwLock::new(Arc::new(parts)),
            on_new_server: OnceLock::new(),
        }))
    }

    /// Starts to identify the node's server, and calls `on_new_server` whenever a different one answers.
    pub(crate) fn identify_servers(&self, on_new_server: impl Fn() + Send + Sync + 'static) {
        self.0.on_new_server.get_or_init(|| Box::new(on_new_server));
    }

    /// Returns the server that answered last.
    pub(crate) fn server(&self) -> Option<ServerId> {
        *self.parts().server.lock()
    }

    /// Resolves the node's name, and aborts the connections to addresses that it no longer has.
    pub(crate) async fn abort_stale(&self) {
        let parts = self.parts();
        if parts.endpoint.attempts.abort_stale().await {
            *parts.server.lock() = None;
        }
    }

    /// Leads to where `other` leads from now on. The connections that exist are given up.
    pub(crate) fn replace(&self, other: &Self) {
        let new = other.parts();
        let mut parts = self.0.parts.write();
        let old = std::mem::replace(&mut *parts, new);
        drop(parts);
        old.endpoint.attempts.give_up();
    }

    #[inline]
    fn parts(&self) -> Arc<LinkParts> {
        Arc::clone(&self.0.parts.read())
    }

    pub(crate) fn channel(&self) -> Channel {
        self.0.parts.read().channel.clone()
    }

    /// The channel beside [`channel`](Self::channel), with a connection of its own.
    pub(crate) fn beside(&self) -> Channel {
        let parts = self.parts();
        let beside = || parts.endpoint.channel_for_large();
        parts.beside.get_or_init(beside).clone()
    }

    /// The connection that carries calls with one reply in place of the channel. `None` if the manager has an option
    /// that only a channel supports.
    pub(crate) fn direct(&self) -> Option<Direct> {
        self.0.parts.read().endpoint.direct.clone()
    }

    /// The status of a plain gRPC call that the node has not answered by its deadline.
    pub(crate) fn late(&self) -> Status {
        let direct = self.direct();
        direct.map_or_else(Deadline::exceeded, |direct| direct.late())
    }

    /// The IP address that was connected to last. `None` if there was no connection yet.
    pub(crate) fn reached(&self) -> Option<SocketAddr> {
        self.parts().endpoint.attempts.reached()
    }

    /// When the latest connection was established; `None` if there was none yet.
    pub(crate) fn connected(&self) -> Option<Instant> {
        self.parts().endpoint.attempts.connected()
    }

    /// Returns a future that is ready when the node retires the channel's connection: it answers the requests on it, and
    /// takes no others. A connection that was retired before may be reported late.
    pub(crate) fn retired(&self) -> impl Future<Output = ()> + Send + use<> {
        self.parts().endpoint.retired()
    }

    /// Waits until a connection may be attempted again.
    pub(crate) async fn until_next_attempt(&self) {
        let parts = self.parts();
        parts.endpoint.attempts.until_next().await;
    }

    /// Allows the next attempt to connect now.
    pub(crate) fn hurry(&self) {
        self.parts().endpoint.attempts.hurry();
    }

    /// Checks that the node itself answered, and not a proxy or another node at its address. If it was another node, gives
    /// up the connections, since the next may lead elsewhere. Returns the server that answered, if it is known.
    ///
    /// # Errors
    ///
    /// If it was something else, another node, or one of another cluster.
    pub(crate) fn check_answer<B>(
        &self,
        response: &mut http::Response<B>,
    ) -> Result<Option<ServerId>, Status> {
        if let Some(status) = status::of_http(response.status(), response.headers()) {
            return Err(status);
        }
        let parts = self.parts();
        let endpoint = &parts.endpoint;
        let checked = endpoint.answerer.check(response.headers());
        checked.inspect_err(|_| endpoint.attempts.give_up())?;
        let server = ServerId::take(response.headers_mut(), endpoint.attempts.proved());
        let Some(on_new_server) = self.0.on_new_server.get() else {
            return Ok(None);
        };
        // Responses of the server's other services have no instance id.
        if server.is_some_and(|new| parts.server.lock().replace(new) != server) {
            on_new_server();
        }
        Ok(server)
    }

    /// Gives up the connections, because the node does not answer on them. The next request makes a new one.
    pub(crate) fn give_up(&self) {
        self.parts().endpoint.attempts.give_up();
    }
}

/// Where and how to connect to one node.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    attempts: Attempts,
    endpoint: tonic::transport::Endpoint,
    /// Carries calls with one reply in place of a channel.
    direct: Option<Direct>,
    answerer: Answerer,
    /// Notified when the node retires a connection of a channel, but for those for large transfers.
    retirements: watch::Sender<()>,
}

impl Endpoint {
    /// Creates the endpoint of the node at `address`.
    ///
    /// # Errors
    ///
    /// If an option is not valid.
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
            .http2_max_concurrent_reset_streams(REMEMBERED_RESETS)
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
        // Set last, so that no adjustment can keep the connection alive beyond its manager.
        let endpoint = endpoint.executor(tasks.clone());
        let direct = direct_connection(&origin, options, &attempts, tasks);
        Ok(Self {
            attempts,
            endpoint,
            direct,
            answerer: options.answerer(address.id),
            retirements: watch::Sender::new(()),
        })
    }

    /// Connects, and returns the link once the connection is established.
    pub(crate) async fn connect(&self, transport: Transport) -> Result<Link, Status> {
        if let (Transport::Grpc, Some(direct)) = (transport, &self.direct) {
            direct.ready().await?;
            return Ok(self.connect_lazy());
        }
        let channel = self
            .endpoint
            .connect_with_connector(self.service(Some(self.retirements.clone())))
            .await;
        let channel = channel.map_err(|error| status::unavailable(error.into()))?;
        Ok(self.link(channel))
    }

    /// Returns a link that connects when it is first used.
    pub(crate) fn connect_lazy(&self) -> Link {
        self.link(self.channel_lazy())
    }

    /// Returns a channel that connects when it is first used.
    fn channel_lazy(&self) -> Channel {
        self.endpoint
            .connect_with_connector_lazy(self.service(Some(self.retirements.clone())))
    }

    /// Returns a channel for large transfers, which connects when it is first used.
    fn channel_for_large(&self) -> Channel {
        self.endpoint
            .connect_with_connector_lazy(self.service(None))
    }

    fn link(&self, channel: Channel) -> Link {
        Link::new(channel, self.clone())
    }

    /// Returns a future that is ready when the node retires a connection of a channel from now on.
    fn retired(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut retirements = self.retirements.subscribe();
        async move {
            if retirements.changed().await.is_err() {
                // There will be no more connections.
                std::future::pending().await
            }
        }
    }

    /// Dials the node for a channel, which tells `retirements` when the node retires the connection. `None`: the channel is for
    /// large transfers.
    fn service(&self, retirements: Option<watch::Sender<()>>) -> impl ConnectService {
        let attempts = self.attempts.clone();
        tower::service_fn(move |_: http::Uri| {
            let (attempts, retirements) = (attempts.clone(), retirements.clone());
            async move {
                let connection = attempts.connect().await?;
                Ok(TokioIo::new(match retirements {
                    Some(retirements) => connection.watched(retirements),
                    None => connection.for_large(),
                }))
            }
            .boxed()
        })
    }
}

/// What tonic connects with.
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

/// Creates the connection that calls use in place of a channel. `None` if an option needs a channel: pings, or an
/// adjustment of the user.
fn direct_connection(
    origin: &http::Uri,
    options: &ConnectionOptions,
    attempts: &Attempts,
    tasks: Tasks,
) -> Option<Direct> {
    if options.keep_alive.is_some() || options.adjustment.is_some() {
        return None;
    }
    let ours = concat!("gorums-rs/", env!("CARGO_PKG_VERSION"));
    let user_agent = match &options.user_agent {
        Some(theirs) => HeaderValue::try_from(format!("{theirs} {ours}")).ok()?,
        None => HeaderValue::from_static(ours),
    };
    let (origin, attempts) = (origin.clone(), attempts.clone());
    Some(Direct::new(origin, user_agent, attempts, tasks))
}

/// Returns the URI that tonic connects to: `origin`, but not by TLS, because the connector shakes hands itself.
fn destination(origin: &http::Uri, options: &ConnectionOptions) -> http::Uri {
    #[cfg(feature = "_tls-any")]
    if options.tls.is_some() {
        let mut parts = origin.clone().into_parts();
        parts.scheme = Some(http::uri::Scheme::HTTP);
        return parts.try_into().expect("it differs in its scheme only");
    }
    let _ = options;
    origin.clone()
}

/// Returns the node's URI, which has the address as it was given: TLS takes the server's name from it. If that cannot
/// be part of a URI, it has the IP address, or else the node's id.
fn uri(node: &NodeAddress, scheme: &'static str) -> http::Uri {
    let authority = match (Authority::try_from(&*node.name), &node.address) {
        // As gRPC has it for Unix sockets.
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
        .expect("an authority makes a URI, and a host with a port is one")
}
