//! Turns a replica into a gRPC service.

use std::future::ready;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::{Code, Status};

use super::groups::Groups;
use super::handlers::Handlers;
use super::table::{HandlerTable, PlainHandlers};
use crate::observe::metrics::HandlerMeter;
use crate::rpc::{MessageSize, MethodDescriptor, status};
use crate::server::grpc::{ServiceOptions, limit_response};
use crate::server::handler::{Context, Interceptors, ServerShared, UNKNOWN};
use crate::server::node_stream::StreamHandler;
use crate::server::peer::address;
use crate::util::debug_fields;
use crate::wire::Algorithm;

/// A marker type for a service. Generated code implements it.
pub trait ServiceName: 'static {
    /// The service's full name, such as `register.Register`.
    const NAME: &'static str;
}

/// Binds a service's methods to a replica `T`. Generated code implements it for every `T` that
/// implements the service's replica trait.
pub trait Serve<T>: ServiceName {
    /// Adds the functions of the replica trait to `handlers`.
    fn add_handlers(handlers: &mut Handlers<T>);
}

/// A replica as a gRPC service. A [`Router`](crate::server::Router) serves it over both transports;
/// a tonic server of your own serves it over plain gRPC only.
///
/// Generated code defines an alias of it for each service, such as `RegisterReplicaServer`.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), Box<dyn std::error::Error>> {
/// use register::register_gorums::RegisterReplicaServer;
///
/// tonic::transport::Server::builder()
///     .add_service(RegisterReplicaServer::new(replica))
///     .serve("127.0.0.1:4000".parse()?)
///     .await?;
/// # Ok(())
/// # }
/// ```
pub struct ReplicaServer<S> {
    pub(crate) inner: Replica,
    _service: PhantomData<fn() -> S>,
}

/// A type-erased [`ReplicaServer`], so that routing is compiled once for all services.
#[derive(Clone)]
pub(crate) struct Replica {
    plain: Arc<PlainHandlers>,
    pub(super) on_stream: Arc<[(&'static MethodDescriptor, StreamHandler)]>,
    pub(crate) options: ServiceOptions,
    /// Whether plain gRPC requests may have any encoding, whatever `options` accept.
    accepts_any_encoding: bool,
    pub(super) is_stateless: bool,
    /// The encoded descriptors of the service, for reflection.
    pub(super) descriptor_set: Option<Bytes>,
    /// The router's state, or the defaults if there is no router.
    pub(crate) shared: Arc<ServerShared>,
}

impl<S> ReplicaServer<S> {
    /// Creates the service `S`, whose calls `replica` handles.
    pub fn new<T>(replica: T) -> Self
    where
        S: Serve<T>,
        T: Send + Sync + 'static,
    {
        Self::shared(Arc::new(replica))
    }

    /// Like [`new`](Self::new), for a replica that is already in an `Arc`.
    pub fn shared<T>(replica: Arc<T>) -> Self
    where
        S: Serve<T>,
        T: Send + Sync + 'static,
    {
        Self::of(Handlers::new(replica))
    }

    /// Creates the service `S` with one replica per group; see [`Groups`].
    pub fn groups<T>(groups: &Groups<T>) -> Self
    where
        S: Serve<T>,
        T: Send + Sync + 'static,
    {
        Self::of(Handlers::of_groups(groups.clone()))
    }

    fn of<T>(mut handlers: Handlers<T>) -> Self
    where
        S: Serve<T>,
        T: Send + Sync + 'static,
    {
        S::add_handlers(&mut handlers);
        let HandlerTable { plain, on_stream } = handlers.table;

        let inner = Replica {
            plain: Arc::new(plain),
            on_stream: on_stream.into(),
            options: ServiceOptions::default(),
            accepts_any_encoding: false,
            is_stateless: false,
            descriptor_set: None,
            shared: Arc::default(),
        };
        Self {
            inner,
            _service: PhantomData,
        }
    }

    /// Sets a handler timeout for both transports; there is none by default. When it expires, the
    /// call fails with `DeadlineExceeded` and the handler's [`Context`] is cancelled. The handler
    /// still runs to completion, and on a node stream the client's next request still waits for it.
    ///
    /// A handler that the cancellation wakes can still answer at once, as a long poll does. But a
    /// call with an open reply stream, or with an unfinished request stream, can no longer succeed.
    ///
    /// Each message of a streaming `multicast` has its own timeout. Over plain gRPC, a message that
    /// exceeds it counts as [lost](crate::Node::lost_messages), and a standard gRPC client gets the
    /// error at the end of its stream. The next message then waits for the handler, unless that
    /// has [released](crate::Context::release) it or the method is `concurrent`.
    ///
    /// ```
    /// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
    /// # fn example(replica: impl register::register_gorums::RegisterReplica) {
    /// use std::time::Duration;
    ///
    /// use register::register_gorums::RegisterReplicaServer;
    ///
    /// let service = RegisterReplicaServer::new(replica).timeout(Duration::from_secs(5));
    /// # }
    /// ```
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.inner.options.timeout = Some(timeout);
        self
    }

    /// Declares that no quorum relies on the replica's state, as for a service that only shows
    /// statistics.
    ///
    /// A member of `gorums-members` starts only if each of its replicas is guarded, or has this
    /// declaration. It never guards such a replica, which therefore **also answers on an empty
    /// disk**, and refuses calls that name a view. Other servers ignore the declaration.
    pub fn stateless(mut self) -> Self {
        self.inner.is_stateless = true;
        self
    }

    /// Attaches the encoded `FileDescriptorSet` of the service. A library does this so that a
    /// server with `Server::reflection` can describe the library's service too.
    pub fn descriptor_set(mut self, descriptor_set: impl Into<Vec<u8>>) -> Self {
        self.inner.descriptor_set = Some(Bytes::from(descriptor_set.into()));
        self
    }

    /// Accepts requests compressed with `encoding`. Call this once per encoding. Requires the
    /// `gzip` or `zstd` feature.
    ///
    /// Over plain gRPC, a request with any other encoding fails with `Unimplemented`. A node stream
    /// is shared by all services of a server, and accepts the encodings of any of them.
    #[cfg(any(feature = "gzip", feature = "zstd"))]
    pub fn accept_compressed(mut self, encoding: tonic::codec::CompressionEncoding) -> Self {
        self.inner.options.accept_compressed.enable(encoding);
        self
    }

    /// Accepts every encoding that is compiled in, over plain gRPC only. For the services of
    /// gorums-rs itself, which are called through the user's manager and cannot see its settings.
    ///
    /// A node stream needs no such help, because its client compresses only for a server that has
    /// agreed. Agreeing there would also affect the user's services.
    #[doc(hidden)]
    pub fn accept_any_encoding(mut self) -> Self {
        self.inner.accepts_any_encoding = true;
        self
    }

    /// Compresses replies with `encoding` for clients that accept it. By default, replies are not
    /// compressed. Requires the `gzip` or `zstd` feature.
    ///
    /// On node streams, this applies to replies of at least 1 KiB that get smaller.
    #[cfg(any(feature = "gzip", feature = "zstd"))]
    pub fn send_compressed(mut self, encoding: tonic::codec::CompressionEncoding) -> Self {
        self.inner.options.send_compressed.enable(encoding);
        self
    }
}

impl Replica {
    /// Returns the full names of the methods, in any order.
    pub(super) fn method_names(&self) -> impl Iterator<Item = &'static str> {
        self.plain.values().map(|(method, ..)| method.full_name())
    }

    pub(crate) fn answer(
        &self,
        request: http::Request<Body>,
    ) -> BoxFuture<'static, Result<http::Response<Body>, !>> {
        let (mut head, body) = request.into_parts();
        let members = &self.shared.members;
        if let Err(status) = members.identify(&head.headers, &mut head.extensions) {
            return ready(Ok(status.into_http())).boxed();
        }
        self.shared.add_gate_and_fence(&mut head.extensions);

        let peer = address(&head.extensions);
        let request = http::Request::from_parts(head, body);
        let Some((method, handler, reply_size)) = self.plain.get(request.uri().path()) else {
            return self.refuse(request).map(Ok).boxed();
        };

        let shared = Arc::clone(&self.shared);
        let answer = handler.answer(method, reply_size, request, self.plain_options(), &shared);
        let limit = shared.max_message_size.for_requests(method);

        Box::pin(async move {
            let answer = name_limit(answer.await, limit);
            let mut response = limit_response(&shared, peer, answer);
            shared.members.add_identity(response.headers_mut());
            shared.instance.add_to(response.headers_mut());
            Ok(response)
        })
    }

    /// Returns the options of a plain gRPC call.
    fn plain_options(&self) -> ServiceOptions {
        let mut options = self.options;
        if self.accepts_any_encoding {
            for algorithm in Algorithm::matching(|_| true) {
                options.accept_compressed.enable(algorithm.encoding);
            }
        }
        options
    }

    /// Rejects a call to an unknown method.
    fn refuse(
        &self,
        request: http::Request<Body>,
    ) -> impl Future<Output = http::Response<Body>> + use<> {
        self.shared.meter.refuse_unknown();

        let name = request.uri().path().trim_start_matches('/').to_owned();
        let rejection = Status::unimplemented(format!("there is no method {name} here"));
        let request = tonic::Request::from_http(request);
        // The call was counted above, so the context records no metrics.
        let (context, _) = Context::of(&UNKNOWN, request, None, None, &HandlerMeter::default());

        let interceptors = self.shared.interceptors.clone();
        Interceptors::refuse(interceptors, context, name, rejection)
            .map(|status| status::sendable(status::never_ok(status)).into_http())
    }
}

impl<S: ServiceName> NamedService for ReplicaServer<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> tower::Service<http::Request<Body>> for ReplicaServer<S> {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<'static, Result<Self::Response, !>>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        self.inner.answer(request)
    }
}

/// Rewrites tonic's error for an oversized request, so that it names the server's limit.
fn name_limit(answer: http::Response<Body>, limit: MessageSize) -> http::Response<Body> {
    match status::failure(answer.headers()) {
        Some(status) if matches!(status.code(), Code::OutOfRange | Code::ResourceExhausted) => {
            limit.explain(status, "request").into_http()
        }
        _ => answer,
    }
}

impl<S> Clone for ReplicaServer<S> {
    fn clone(&self) -> Self {
        Self {
            inner: self.inner.clone(),
            _service: PhantomData,
        }
    }
}

debug_fields!([S: ServiceName] ReplicaServer<S>, |server| {
    service: S::NAME,
    options: server.inner.options,
});
