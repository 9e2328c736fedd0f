//! The builder of a manager, with its connection and message options.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use tokio::sync::Semaphore;
use tonic::metadata::MetadataMap;
use tonic::transport::Endpoint;

use super::Manager;
use super::error::ManagerError;
use super::pool::{Destination, Dialer, check_distinct};
use crate::client::node::{Aliases, Limits, Shared};
use crate::client::node_state::{Connections, Reports};
use crate::client::options::{ClientInterceptor, MessageOptions, ReplyLimit};
use crate::client::stream::{Numbers, ReverseService};
use crate::net::dial::{Adjustment, Backoff, ConnectionOptions, Connector, KeepAlive, Resolver};
use crate::net::io::Connection;
#[cfg(feature = "_tls-any")]
use crate::net::tls::{Dialled, Proves, RotatingCredentials};
use crate::rpc::{Introduction, MessageSize, NodeId, NodeSpec, Side, Transport, accept_calls};
use crate::util::timer_or;
use crate::wire::Capacity;

/// Sets up a [`Manager`].
///
/// ```no_run
/// # async fn example() -> Result<(), gorums_runtime::errors::ManagerError> {
/// use std::time::Duration;
/// use gorums_runtime::{Manager, NodeId};
///
/// let manager = Manager::builder()
///     .node(NodeId::new(1), "replica-1.example.com:4000")
///     .node(NodeId::new(2), "replica-2.example.com:4000")
///     .connect_timeout(Duration::from_secs(2))
///     .connect_lazy()
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "a builder does nothing until it connects"]
pub struct ManagerBuilder {
    nodes: Vec<(Option<NodeId>, String)>,
    pub(super) connection: ConnectionOptions,
    pub(super) messages: MessageOptions,
    limits: Limits,
    transport: Transport,
    keep_connected: bool,
    allow_shared_servers: bool,
    /// The node that is this process itself, and the connector that leads to it.
    itself: Option<(NodeId, Connector)>,
    /// What serves the calls that the nodes make to this client. `None` if it accepts none.
    reverse: Option<ReverseService>,
}

impl ManagerBuilder {
    /// The default of [`straggler_limit`](Self::straggler_limit).
    pub const DEFAULT_STRAGGLER_LIMIT: usize = 16_384;

    /// The default of [`one_way_limit`](Self::one_way_limit).
    pub const DEFAULT_ONE_WAY_LIMIT: usize = 16_384;

    /// The default number of messages of [`queue_limit`](Self::queue_limit).
    pub const DEFAULT_QUEUE_MESSAGES: usize = 16_384;

    /// The default number of bytes of [`queue_limit`](Self::queue_limit): 64 MiB.
    pub const DEFAULT_QUEUE_BYTES: usize = 64 * 1024 * 1024;

    pub(super) fn new() -> Self {
        Self {
            nodes: Vec::new(),
            connection: ConnectionOptions::new(Self::DEFAULT_CONNECT_TIMEOUT),
            messages: MessageOptions::new(Self::DEFAULT_MAX_MESSAGE_SIZE),
            limits: Limits {
                stragglers: Self::DEFAULT_STRAGGLER_LIMIT,
                one_way: Self::DEFAULT_ONE_WAY_LIMIT,
                queue: Capacity {
                    messages: Self::DEFAULT_QUEUE_MESSAGES,
                    bytes: Self::DEFAULT_QUEUE_BYTES,
                },
            },
            transport: Transport::default(),
            keep_connected: false,
            allow_shared_servers: false,
            itself: None,
            reverse: None,
        }
    }

    /// Adds a node at `address` (`host:port`) whose id is derived from its IP address, as [`NodeId::from_address`] does. A
    /// name is resolved for that when the manager is created, and has to be known by then; of several IP addresses, the
    /// first IPv4 one counts, or else the first. Give the node an id with [`node`](Self::node) if its name may be
    /// unknown, or its address may change.
    pub fn address(mut self, address: impl Into<String>) -> Self {
        self.nodes.push((None, address.into()));
        self
    }

    /// Adds a node for each address, as [`address`](Self::address) does.
    pub fn addresses<A: Into<String>>(mut self, addresses: impl IntoIterator<Item = A>) -> Self {
        self.nodes
            .extend(addresses.into_iter().map(|address| (None, address.into())));
        self
    }

    /// Adds a node at `address` (`host:port`) with an id of your choice, above 0. A name is resolved in each attempt to
    /// connect, and all of its IP addresses are tried. On Unix, `unix:PATH` is the address of a socket in the file
    /// system, for which a [connector](Self::connector) is not asked.
    pub fn node(mut self, id: NodeId, address: impl Into<String>) -> Self {
        self.nodes.push((Some(id), address.into()));
        self
    }

    /// Adds a [`node`](Self::node) for each id and address. An id may be a number.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), gorums_runtime::errors::ManagerError> {
    /// use gorums_runtime::Manager;
    ///
    /// let nodes = [(1, "10.0.0.1:4000"), (2, "10.0.0.2:4000"), (3, "10.0.0.3:4000")];
    /// let manager = Manager::builder().nodes(nodes).connect().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn nodes<I: Into<NodeId>, A: Into<String>>(
        mut self,
        nodes: impl IntoIterator<Item = (I, A)>,
    ) -> Self {
        let nodes = nodes.into_iter();
        let nodes = nodes.map(|(id, address)| (Some(id.into()), address.into()));
        self.nodes.extend(nodes);
        self
    }

    /// Limits the decided quorum calls that go on at a node that has not answered them. Beyond the limit, the oldest is
    /// withdrawn. With 0, a decided call is withdrawn at once from the nodes that have not answered.
    pub fn straggler_limit(mut self, calls: usize) -> Self {
        self.limits.stragglers = calls;
        self
    }

    /// Limits the one-way calls in flight per node with [`Transport::Grpc`]: those that the node's server has not
    /// answered yet. Beyond the limit, which is at least 1, one-way calls wait for room. Each method that takes a
    /// stream has a limit of its own, as high, on the multicasts that wait for the connection. For node streams, see
    /// [`queue_limit`](Self::queue_limit).
    pub fn one_way_limit(mut self, calls: usize) -> Self {
        self.limits.one_way = calls.clamp(1, Semaphore::MAX_PERMITS);
        self
    }

    /// Sets how calls travel to the nodes. The default is [`Transport::NodeStream`].
    pub fn transport(mut self, transport: Transport) -> Self {
        self.transport = transport;
        self
    }

    /// Opens a node stream to each node at once, in the background, and keeps it open: after a failure it is opened
    /// again once the [back-off](Self::backoff) has passed, whether there are calls or not. A node that comes up is
    /// thus connected within one step of the back-off. Without this option a node is connected when it is first called.
    ///
    /// [`Manager::connectivity`] reports which nodes are connected. With [`Transport::Grpc`] the streams carry no calls
    /// and serve that purpose alone.
    pub fn keep_connected(mut self) -> Self {
        self.keep_connected = true;
        self
    }

    /// Refuses a node that says it has another id than the one given here, with `FailedPrecondition` and both ids: its
    /// address belongs to another member by now. Members of a [`System`](crate::System) say their ids when a node
    /// stream is opened; other servers say none, and pass. Systems always check.
    pub fn check_node_ids(mut self) -> Self {
        self.connection.check_node_ids = true;
        self
    }

    /// Lets one server count as several nodes, for example a stand-in for a whole cluster in a test.
    ///
    /// By default, a call counts each server once: if two nodes lead to the same server, the later reply fails with
    /// `FailedPrecondition`. Several [`Server`](crate::Server)s in one process do not need this option, even if they serve clones
    /// of one router.
    pub fn allow_shared_servers(mut self) -> Self {
        self.allow_shared_servers = true;
        self
    }

    /// The same options for nodes that are clients of a server.
    pub(crate) fn of_clients(mut self) -> Self {
        self.messages.meter = self.messages.meter.of_clients();
        self
    }

    /// The same options for other nodes.
    pub(crate) fn without_nodes(mut self) -> Self {
        self.nodes.clear();
        self
    }

    /// Makes the manager that of a member of a system: it introduces itself, refuses nodes with other ids, keeps all
    /// connected, and reaches itself through `connector`.
    pub(crate) fn member(mut self, introduction: Introduction, connector: Connector) -> Self {
        self.itself = Some((introduction.id(), connector));
        self.connection.introduction = Some(introduction);
        self.keep_connected().check_node_ids()
    }

    /// Connects to the members of a system by TLS, in place of the user's.
    #[cfg(feature = "_tls-any")]
    pub(crate) fn members_tls(mut self, tls: Dialled) -> Self {
        self.connection.tls = Some(tls);
        self
    }

    /// Lets the nodes call this client, which `service` serves.
    pub(crate) fn reverse_service(mut self, service: ReverseService) -> Self {
        self.reverse = Some(service);
        self.keep_connected()
    }

    /// Limits the messages, at least 1, and their bytes that wait to be sent on the stream to a node, with
    /// [`Transport::NodeStream`]. Beyond the limit, a quorum call fails on the node at once with `ResourceExhausted`; calls
    /// to one node and one-way calls wait for room.
    pub fn queue_limit(mut self, messages: usize, bytes: usize) -> Self {
        self.limits.queue = Capacity {
            messages: messages.max(1),
            bytes,
        };
        self
    }

    /// Creates the manager, and waits until it is connected to every node: until each has begun HTTP/2, so that a node that
    /// does not serve, or refuses this process's certificate, is found out here.
    ///
    /// # Errors
    ///
    /// When an invalid address or option, a duplicate or the id 0 was given, or when a node cannot be
    /// connected to, or does not answer, within the connect timeout: the error names all such nodes.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the connections made so far.
    pub async fn connect(self) -> Result<Manager, ManagerError> {
        let dialer = self.dialer();
        let destinations = self.resolve(&dialer, false).await?;
        let attempts = destinations
            .into_iter()
            .map(|destination| dialer.connect(destination));
        let mut nodes = Vec::new();
        let mut failed = Vec::new();
        for attempt in join_all(attempts).await {
            match attempt {
                Ok(node) => nodes.push(node),
                Err(error) => failed.push(error),
            }
        }
        if !failed.is_empty() {
            dialer.tasks.close();
            return Err(ManagerError::Connect {
                nodes: nodes.len() + failed.len(),
                failed,
            });
        }
        Ok(Manager::new(nodes, dialer))
    }

    /// Creates the manager without connecting: each node is connected when it is first called. While a node is down,
    /// calls to it fail.
    ///
    /// A node that was given without an id, and whose name cannot be resolved, gets an id that follows from its name in place
    /// of its IP address: another one than in processes that could resolve it. A warning says so.
    ///
    /// # Errors
    ///
    /// When an invalid address or option, a duplicate or the id 0 was given.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub async fn connect_lazy(self) -> Result<Manager, ManagerError> {
        let dialer = self.dialer();
        let destinations = self.resolve(&dialer, true).await?;
        let nodes = destinations
            .into_iter()
            .map(|destination| dialer.connect_lazy(destination))
            .collect();
        Ok(Manager::new(nodes, dialer))
    }

    fn dialer(&self) -> Dialer {
        Dialer::new(self.connection.clone(), self.shared(), self.itself.clone())
    }

    /// What the nodes of a manager with these options have in common.
    pub(crate) fn shared(&self) -> Shared {
        let mut messages = self.messages.clone();
        match &self.connection.introduction {
            Some(introduction) => introduction.add_to(&mut messages.metadata),
            None if self.reverse.is_some() => accept_calls(&mut messages.metadata),
            None => {}
        }
        Shared {
            limits: self.limits,
            numbers: Numbers::default(),
            messages: Arc::new(messages),
            reports: Reports::new(),
            connections: Connections::of_manager(),
            aliases: (!self.allow_shared_servers).then(Aliases::default),
            keep_connected: self.keep_connected,
            transport: self.transport,
            backoff: self.connection.backoff,
            reverse: self.reverse.clone(),
        }
    }

    /// Resolves the nodes' addresses, and checks that no two lead to the same node, and that TLS is possible.
    async fn resolve(
        &self,
        dialer: &Dialer,
        may_be_down: bool,
    ) -> Result<Vec<Destination>, ManagerError> {
        #[cfg(feature = "_tls-any")]
        if let Some(tls) = &self.connection.tls {
            tls.credentials.current().check_client()?;
        }
        let resolving = self.nodes.iter().map(async |(id, address)| {
            let id = match id {
                Some(id) => *id,
                None => dialer.id_of(address, may_be_down).await?,
            };
            dialer.destination(id, address)
        });
        let destinations = try_join_all(resolving).await?;
        check_distinct(destinations.iter().map(|it| &it.address))?;
        Ok(destinations)
    }
}

/// The connections to the nodes.
impl ManagerBuilder {
    /// The default of [`connect_timeout`](Self::connect_timeout).
    pub const DEFAULT_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

    /// Bounds each attempt to connect to a node, in which its name is resolved, all of its IP addresses are tried, and
    /// the TLS handshake is made. [`connect`](Self::connect) then waits as long for the first answer of the node. The
    /// default, which zero selects, is [`DEFAULT_CONNECT_TIMEOUT`](Self::DEFAULT_CONNECT_TIMEOUT).
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connection.connect_timeout = timer_or(timeout, Self::DEFAULT_CONNECT_TIMEOUT);
        self
    }

    /// Resolves names with `resolve` in place of the system's resolver. It gets the address of a node as it was given, in
    /// lower case, if that is not `ip:port`, and returns the IP addresses to try, in order.
    ///
    /// A name is resolved in each attempt to connect, so a node may move, and a name that is not known yet fails that
    /// attempt only. A panic of `resolve` counts as a failed attempt.
    ///
    /// ```no_run
    /// # fn example(builder: gorums_runtime::ManagerBuilder) -> gorums_runtime::ManagerBuilder {
    /// // Asks the system's resolver, and prefers IPv6.
    /// builder.resolver(|address| async move {
    ///     let mut addresses: Vec<_> = tokio::net::lookup_host(address).await?.collect();
    ///     addresses.sort_by_key(|address| address.is_ipv4());
    ///     Ok(addresses)
    /// })
    /// # }
    /// ```
    pub fn resolver<F, Fut>(mut self, resolve: F) -> Self
    where
        F: Fn(String) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    {
        self.connection.resolver = Resolver::new(resolve);
        self
    }

    /// Connects with `connect` in place of TCP: in memory, under simulation, or through a tunnel. Names are still
    /// [resolved](Self::resolver).
    ///
    /// A panic of `connect`, or of the future that it returns, counts as a failed attempt. A panic of the connection
    /// counts as its loss.
    pub fn connector<F, Fut, C>(mut self, connect: F) -> Self
    where
        F: Fn(SocketAddr) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = io::Result<C>> + Send + 'static,
        C: Connection,
    {
        self.connection.connector = Connector::new(connect);
        self
    }

    /// Sets the time between failed attempts to connect to a node. The default is [`Backoff::default`].
    ///
    /// A call that needs a connection during an attempt waits for its outcome, and fails with `Unavailable` if the
    /// attempt does. After a connection that was established breaks, the next attempt is made at once.
    pub fn backoff(mut self, backoff: Backoff) -> Self {
        self.connection.backoff = backoff;
        self
    }

    /// Sends an HTTP/2 ping to a node from which nothing has arrived for `interval`, even if no call is in flight. If
    /// nothing arrives for `timeout` after that, the connection is closed, and calls in flight fail with `Unavailable`.
    /// Zero selects a server's defaults: 10 s for `interval`, and 5 s for `timeout`.
    ///
    /// By default there are no pings. Node streams to servers of this crate do without them; see
    /// [`stream_keep_alive`](Self::stream_keep_alive). With [`Transport::Grpc`], and with node
    /// streams to servers in Go, only the deadlines of calls then detect a node whose host or network has vanished: **a
    /// call without a deadline waits for as long as the operating system keeps the connection**. Set one of the two:
    ///
    /// * a timeout for every call, with [`CallOptions::with_timeout`](crate::CallOptions::with_timeout). Nodes that hang need one
    ///   anyway, because their connections still answer pings;
    /// * `keep_alive`, as often as the servers allow. Servers of this crate and of tonic allow any interval:
    ///   `keep_alive(Duration::from_secs(10), Duration::from_secs(5))` detects a vanished node within 15 s. Other servers
    ///   close the connections of clients that ping too often (`too_many_pings`). Those in Go, C++ and Java allow a ping
    ///   every five minutes while a call is in flight, and every two hours otherwise, unless they are configured to allow
    ///   more (in Go with `keepalive.EnforcementPolicy{MinTime: 10 * time.Second, PermitWithoutStream: true}`).
    ///
    /// Pings are off by default because a plain gRPC client does not know what its servers allow.
    pub fn keep_alive(mut self, interval: Duration, timeout: Duration) -> Self {
        self.connection.keep_alive = Some(KeepAlive {
            interval: timer_or(interval, Duration::from_secs(10)),
            timeout: timer_or(timeout, Duration::from_secs(5)),
        });
        self
    }

    /// The default of [`stream_keep_alive`](Self::stream_keep_alive): 5 seconds.
    pub const DEFAULT_STREAM_KEEP_ALIVE: Duration = MessageOptions::STREAM_KEEP_ALIVE;

    /// Asks each node to send something on its stream at least every `interval`, clamped to between a second and an
    /// hour. The default is [`DEFAULT_STREAM_KEEP_ALIVE`](Self::DEFAULT_STREAM_KEEP_ALIVE). `None` turns it off.
    ///
    /// If nothing arrives for three intervals, the stream ends: calls in flight fail with `Unavailable`, and the next
    /// call makes a new connection. A node whose host or network has vanished is thus detected without HTTP/2 pings,
    /// which some servers penalise. Servers that do not know the request, such as those in Go, are not watched. For
    /// those, and for
    /// [`Transport::Grpc`], see [`keep_alive`](Self::keep_alive).
    pub fn stream_keep_alive(mut self, interval: impl Into<Option<Duration>>) -> Self {
        let (shortest, longest) = (Duration::from_secs(1), Duration::from_secs(60 * 60));
        let interval = interval.into();
        self.messages.stream_keep_alive =
            interval.map(|interval| interval.clamp(shortest, longest));
        self
    }

    /// Connects by TLS, over TCP or over the connections of the [`connector`](Self::connector). Without this call,
    /// connections are not encrypted. Needs one of the crate's features `tls-ring` and `tls-aws-lc`.
    ///
    /// A node has to present a certificate for the host in its address as it was given, or for the credentials'
    /// [`server_name`](crate::CredentialsBuilder::server_name), which an authority in the credentials has signed. If the
    /// credentials have a certificate of their own, the manager presents it to the node. [`RotatingCredentials`] can be
    /// replaced while the manager uses them.
    ///
    /// If TLS fails, calls on the node fail with `Unavailable` and a [`TlsError`](crate::errors::TlsError), and so does
    /// [`connect`](Self::connect).
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
    /// use gorums_runtime::{Credentials, Manager};
    ///
    /// let [certificate, key, authorities] = ["client.pem", "client.key", "ca.pem"].map(std::fs::read);
    /// let manager = Manager::builder()
    ///     .address("replica-1.example.com:4000")
    ///     .tls(Credentials::from_pem(certificate?, key?, authorities?)?)
    ///     .connect()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub fn tls(mut self, credentials: impl Into<RotatingCredentials>) -> Self {
        self.connection.tls = Some(Dialled {
            credentials: credentials.into(),
            proves: Proves::Host,
        });
        self
    }

    /// Sends `user_agent`, such as `name/1`, in front of the default `user-agent`. The default names this crate, or
    /// tonic for calls on the node's [channel](crate::Node::channel). `user_agent` must consist of visible ASCII
    /// characters and spaces; otherwise the manager is not created.
    pub fn user_agent(mut self, user_agent: impl Into<String>) -> Self {
        self.connection.user_agent = Some(user_agent.into());
        self
    }

    /// Lets `adjust` change each node's endpoint, after everything else is set, for options of tonic that this builder
    /// does not have.
    ///
    /// The [`connector`](Self::connector) still makes the connections, so options of TCP and TLS have no effect. Neither
    /// has an executor.
    ///
    /// ```
    /// # use gorums_runtime::Manager;
    /// let builder = Manager::builder()
    ///     .endpoint(|_, endpoint| endpoint.initial_connection_window_size(16 * 1024 * 1024));
    /// ```
    pub fn endpoint<F>(mut self, adjust: F) -> Self
    where
        F: Fn(&NodeSpec, Endpoint) -> Endpoint + Send + Sync + 'static,
    {
        self.connection.adjustment = Some(Adjustment(Arc::new(adjust)));
        self
    }
}

/// The messages on the connections. These options apply to all calls except those of a tonic client on a
/// [`channel`](crate::Node::channel).
impl ManagerBuilder {
    /// The default of [`max_message_size`](Self::max_message_size): 4 MiB, as everywhere in gRPC.
    pub const DEFAULT_MAX_MESSAGE_SIZE: usize = MessageSize::DEFAULT;

    /// Sends `metadata` with every call. A call's own entries replace those with the same key. There is none by
    /// default.
    pub fn metadata(mut self, metadata: MetadataMap) -> Self {
        self.messages.metadata = metadata.into_headers();
        self
    }

    /// Limits the headers of a request to `bytes`: its metadata, with 32 bytes more for each entry, and a few headers of
    /// gRPC. That is how HTTP/2 counts them, and most servers accept 16 KiB, the default here. Raise it only if the nodes
    /// accept more: a server that gets too many may end the connection, and all other calls on it.
    ///
    /// A call with more fails with `ResourceExhausted` and is not sent, also one of a tonic client on a channel. On a node
    /// stream this limits the metadata of the [manager](Self::metadata) only; that of a call may have 256 entries and 64 KiB.
    pub fn max_header_size(mut self, bytes: usize) -> Self {
        self.messages.max_header_size = bytes;
        self
    }

    /// Puts `interceptor` around all calls, inside of those that were added before; see [`ClientInterceptor`].
    pub fn intercept(mut self, interceptor: impl ClientInterceptor) -> Self {
        self.messages.interceptors.push(interceptor);
        self
    }

    /// Measures the calls and the nodes of this manager; see [`metrics`](crate::metrics). Needs the crate's feature
    /// `metrics`.
    #[cfg(feature = "metrics")]
    pub fn metrics(mut self, metrics: &crate::observe::metrics::Metrics) -> Self {
        self.messages.meter = crate::observe::metrics::ClientMeter::new(metrics);
        self
    }

    /// Limits the size of a request that is sent and of a reply that is accepted, in bytes without metadata and before
    /// compression, on both transports. The default is [`DEFAULT_MAX_MESSAGE_SIZE`](Self::DEFAULT_MAX_MESSAGE_SIZE); gRPC has
    /// no messages of more than 4 GiB.
    ///
    /// A larger request is not sent, and a larger reply is dropped: the call fails on that node with `OutOfRange`. The
    /// servers have [a limit of their own](crate::Server::max_message_size), so raise both.
    pub fn max_message_size(mut self, bytes: usize) -> Self {
        self.messages.max_message_size = MessageSize::new(bytes, Side::Client);
        self
    }

    /// Limits the replies of one node, and their bytes as received, that one call with streams of replies holds: those
    /// that it has not read, and those that its quorum function has seen and not taken. The default is 16,384 replies
    /// and 64 MiB. One reply of any size is accepted if there is no other.
    ///
    /// If a node sends more, the call fails on it with `ResourceExhausted`; its replies so far still count. Each node
    /// has a limit of its own.
    pub fn reply_limit(mut self, replies: usize, bytes: usize) -> Self {
        self.messages.reply_limit = ReplyLimit { replies, bytes };
        self
    }

    /// Compresses requests, once per call, if that makes them smaller. By default they are not compressed. Nodes that
    /// do not accept the encoding answer `Unimplemented`. Needs the crate's feature `gzip` or `zstd`.
    #[cfg(any(feature = "gzip", feature = "zstd"))]
    pub fn send_compressed(mut self, encoding: tonic::codec::CompressionEncoding) -> Self {
        self.messages.send_compressed = Some(encoding);
        self
    }

    /// Lets the nodes compress their replies with `encoding`. Repeated calls add encodings; earlier ones are preferred.
    /// By default, nodes must not compress replies. Needs the crate's feature `gzip` or `zstd`.
    #[cfg(any(feature = "gzip", feature = "zstd"))]
    pub fn accept_compressed(mut self, encoding: tonic::codec::CompressionEncoding) -> Self {
        self.messages.accept_compressed.push(encoding);
        self
    }
}
