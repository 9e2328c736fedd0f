//! Combines the services of one server.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::service::Routes;
use tower::service_fn;

use super::replica::{Replica, ReplicaServer, ServiceName};
use super::shutdown::StreamShutdown;
use crate::client::stream::ReverseServer;
use crate::rpc::{InstanceId, MessageSize, Side};
use crate::server::handler::{Interceptors, ServerInterceptor};
use crate::server::limits::StreamLimits;
use crate::server::peer::{Clients, Members};
use crate::server::stream::NodeStreams;
use crate::util::debug_fields;

/// The services of a server: any number of replicas, and other gRPC services beside them.
///
/// A [`Server`](crate::Server) serves a router. So does a tonic server of your own:
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::server::{Router, recommended_server};
/// use register::register_gorums::RegisterReplicaServer;
///
/// let router = Router::new().add_replica(RegisterReplicaServer::new(replica));
/// recommended_server(tonic::transport::Server::builder())
///     .add_routes(router.into_routes())
///     .serve("127.0.0.1:4000".parse()?)
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
#[must_use = "a router does nothing until it is served"]
pub struct Router {
    routes: Routes,
    /// By the names of their services.
    replicas: Vec<(&'static str, Replica)>,
    names: Vec<&'static str>,
    streams: NodeStreams,
}

impl Router {
    /// Creates a router without services.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a replica.
    ///
    /// # Panics
    ///
    /// When a service of the same name was added before.
    pub fn add_replica<S: ServiceName>(self, replica: ReplicaServer<S>) -> Self {
        self.add(S::NAME, replica.handling)
    }

    fn add(mut self, name: &'static str, replica: Replica) -> Self {
        for (method, answering) in &*replica.on_stream {
            let (answering, timeout) = (Arc::clone(answering), replica.messages.timeout);
            self.streams.add(method, answering, timeout);
        }
        self.add_name(name);
        self.replicas.push((name, replica));
        self
    }

    /// Limits the size of a request that the replicas accept and of a reply that they send, in bytes without metadata
    /// and before compression, on both transports. The default is 4 MiB, as everywhere in gRPC, which has no messages of
    /// more than 4 GiB.
    ///
    /// A call with a larger request or reply fails with `OutOfRange`. The clients have [a limit of their
    /// own](crate::ManagerBuilder::max_message_size), so raise both.
    pub fn max_message_size(mut self, bytes: usize) -> Self {
        self.streams.terms.max_message_size = MessageSize::new(bytes, Side::Server);
        self
    }

    /// Limits what the node streams of one client may ask of the replicas; the default is [`StreamLimits::new`]. The
    /// limits on unread replies apply to the replicas' plain gRPC calls, too.
    pub fn stream_limits(mut self, limits: StreamLimits) -> Self {
        self.streams.terms.limits = limits;
        self
    }

    /// Adds any gRPC service, such as a server that tonic generated.
    ///
    /// # Panics
    ///
    /// When a service of the same name was added before.
    pub fn add_service<S>(mut self, service: S) -> Self
    where
        S: tower::Service<
                http::Request<Body>,
                Response = http::Response<Body>,
                Error = std::convert::Infallible,
                Future: Send + 'static,
            > + NamedService
            + Clone
            + Send
            + Sync
            + 'static,
    {
        self.add_name(S::NAME);
        self.routes = self.routes.add_service(service);
        self
    }

    /// Puts `interceptor` around the calls of all replicas, inside of those that were added before; see
    /// [`ServerInterceptor`]. Other [services](Self::add_service) have none.
    pub fn intercept(mut self, interceptor: impl ServerInterceptor) -> Self {
        Interceptors::push(&mut self.streams.terms.interceptors, interceptor);
        self
    }

    /// Measures the calls of all replicas; see [`metrics`](crate::metrics). Needs the crate's feature `metrics`.
    #[cfg(feature = "metrics")]
    pub fn metrics(mut self, metrics: &crate::observe::metrics::Metrics) -> Self {
        self.streams.measure(metrics);
        self
    }

    /// The same services for one server, whose end is not that of others.
    pub(crate) fn of_one_server(mut self) -> Self {
        self.streams.stop = self.streams.stop.child_token();
        self.streams.terms.handlers = TaskTracker::new();
        self
    }

    /// Makes the server one of a system, whose members it knows.
    pub(crate) fn join(mut self, members: Members) -> Self {
        self.streams.terms.members = members;
        self
    }

    /// Adds the clients that [accept calls](crate::ManagerBuilder::serve) to `clients` while they are connected, so that
    /// this process can call them.
    pub fn clients(mut self, clients: Clients) -> Self {
        self.streams.clients = Some(clients);
        self
    }

    /// Serves the calls that nodes make to this process as their client.
    pub(crate) fn reverse_server(&self) -> Arc<dyn ReverseServer> {
        Arc::new(self.streams.clone().of_one_server())
    }

    fn add_name(&mut self, name: &'static str) {
        assert!(
            !self.names.contains(&name),
            "a service named {name} was added before"
        );
        self.names.push(name);
    }

    /// Returns the services' names, such as `register.Register`, in the order of their addition.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &'static str> + '_ {
        self.names.iter().copied()
    }

    /// Returns what ends the node streams when a tonic server of your own shuts down.
    pub fn stream_shutdown(&self) -> StreamShutdown {
        StreamShutdown::new(self.streams.stop.clone())
    }

    /// Returns the services in the form that a tonic server takes. Create that server with
    /// [`recommended_server`](crate::server::recommended_server): with tonic's defaults, clients that cancel calls can
    /// make the calls of others fail.
    ///
    /// A node stream lasts until its client ends it, and a tonic server that shuts down waits for that:
    /// [`stream_shutdown`](Self::stream_shutdown) ends the streams.
    pub fn into_routes(mut self) -> Routes {
        // Clones of a router are different servers.
        self.streams.terms.instance = InstanceId::random();
        let terms = Arc::new(self.streams.terms.clone());
        let mut routes = self.routes;
        for (name, mut replica) in self.replicas {
            replica.terms = Arc::clone(&terms);
            // The bodies of axum's requests are others than tonic's.
            let replica =
                service_fn(move |request: http::Request<_>| replica.answer(request.map(Body::new)));
            let router = routes.axum_router_mut();
            *router = mem::take(router).route_service(&format!("/{name}/{{*rest}}"), replica);
        }
        match self.streams.is_empty() {
            true => routes,
            false => routes.add_service(self.streams.of_one_server()),
        }
    }

    /// How long a client may leave what waits for it unread.
    pub(crate) fn stall_timeout(&self) -> Duration {
        self.streams.terms.limits.stall_timeout
    }

    /// Returns the tracker of running handlers.
    pub(crate) fn handlers(&self) -> &TaskTracker {
        &self.streams.terms.handlers
    }

    /// Cancelling this token ends the node streams. They finish the requests that have begun and take no others.
    pub(crate) fn stop(&self) -> &CancellationToken {
        &self.streams.stop
    }
}

impl<S: ServiceName> From<ReplicaServer<S>> for Router {
    fn from(replica: ReplicaServer<S>) -> Self {
        Self::new().add_replica(replica)
    }
}

debug_fields!(Router, |it| {
    names: it.names,
    streams: it.streams,
});

/// What can be served by an `S`, a [`Server`](crate::Server) or a [`Router`]: whatever converts into
/// one.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be served as it is",
    label = "this is no service",
    note = "wrap a replica in the type that is generated for its service: for a service `Storage`, write \
            `StorageReplicaServer::new(replica)`"
)]
pub trait Servable<S> {
    /// Converts it.
    fn into_service(self) -> S;
}

// Else the compiler would name the conversion that is missing.
#[diagnostic::do_not_recommend]
impl<S, T: Into<S>> Servable<S> for T {
    fn into_service(self) -> S {
        self.into()
    }
}
