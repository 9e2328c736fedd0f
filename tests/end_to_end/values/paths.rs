//! Each path from a caller to a handler, and a path through tonic alone.

use std::any::Any;
use std::future::ready;
use std::sync::{Arc, Mutex};

use futures::{FutureExt, StreamExt, stream};
use gorums_runtime::codegen::ProstCodec;
use gorums_runtime::server::Clients;
use gorums_runtime::testing::{self, Link, Servers};
use gorums_runtime::{Configuration, ManagerBuilder, NodeId, Server, SystemBuilder, Transport};
use hyper_util::rt::TokioIo;
use tests::closure_replica::{first_node, service};
use tests::numbered::numbered_client::NumberedClient;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedReplicaServer};
use tests::numbered::{Reply, Request};
use tests::{SECOND, settle};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::metadata::MetadataMap;
use tonic::server::Grpc;
use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status};
use tower::service_fn;

/// The values of one call.
#[derive(Clone, Debug, Default)]
pub(super) struct Values {
    /// The request's metadata, or `None` if no handler ran.
    pub(super) metadata: Option<MetadataMap>,
    /// The handler's error, or `None` if the call succeeded.
    pub(super) status: Option<Status>,
}

/// A handler that stores its metadata, and fails with the stored status.
#[derive(Clone, Default)]
struct Handler(Arc<Mutex<Values>>);

impl Handler {
    fn handle(&self, metadata: &MetadataMap) -> Status {
        let mut values = self.0.lock().unwrap();
        values.metadata = Some(metadata.clone());
        values.status.take().expect("one run per call")
    }

    fn service(&self) -> NumberedReplicaServer {
        let handler = self.clone();
        service(move |ctx, _| ready(Err(handler.handle(ctx.metadata()))))
    }

    async fn exchange(
        &self,
        status: &Status,
        call: impl Future<Output = Option<Status>>,
    ) -> Values {
        self.0.lock().unwrap().status = Some(status.clone());
        let status = call.await;
        let metadata = self.0.lock().unwrap().metadata.take();
        Values { metadata, status }
    }
}

fn tonic_request(metadata: &MetadataMap) -> tonic::Request<Request> {
    tonic::Request::from_parts(metadata.clone(), Default::default(), Request::default())
}

/// A tonic client that is connected to a tonic server.
pub(super) struct Tonic {
    handler: Handler,
    client: NumberedClient<Channel>,
}

impl Tonic {
    pub(super) fn start() -> Self {
        let handler = Handler::default();
        let served = handler.clone();
        let method = service_fn(move |request: tonic::Request<Request>| {
            ready(Err::<Response<Reply>, _>(served.handle(request.metadata())))
        });
        let service = service_fn(move |request: http::Request<Body>| {
            let method = method.clone();
            let mut grpc = Grpc::new(ProstCodec::<Reply, Request>::default());
            async move { grpc.unary(method, request).await }.map(Ok::<_, !>)
        });

        let connector = service_fn(move |_| {
            let (client, server) = tokio::io::duplex(64 * 1024);
            let incoming = stream::iter([Ok::<_, !>(server)]).chain(stream::pending());
            let server = tonic::transport::Server::builder();
            tokio::spawn(server.serve_with_incoming(service.clone(), incoming));
            ready(Ok::<_, !>(TokioIo::new(client)))
        });
        let endpoint = Endpoint::from_static("http://numbered.test");
        let client = NumberedClient::new(endpoint.connect_with_connector_lazy(connector));
        Self { handler, client }
    }

    pub(super) async fn exchange(&self, metadata: &MetadataMap, status: &Status) -> Values {
        let mut client = self.client.clone();
        let call = client.call(tonic_request(metadata)).map(Result::err);
        self.handler.exchange(status, call).await
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum PathKind {
    Remote(Transport),
    /// Plain gRPC through tonic's channel, which a manager uses if it sends pings.
    GrpcWithPings,
    Itself(Transport),
    Reverse,
}

impl PathKind {
    pub(super) const ALL: [Self; 6] = [
        Self::Remote(Transport::NodeStream),
        Self::Remote(Transport::Grpc),
        Self::GrpcWithPings,
        Self::Itself(Transport::NodeStream),
        Self::Itself(Transport::Grpc),
        Self::Reverse,
    ];

    pub(super) fn transport(self) -> Transport {
        match self {
            Self::Remote(transport) | Self::Itself(transport) => transport,
            Self::GrpcWithPings => Transport::Grpc,
            Self::Reverse => Transport::NodeStream,
        }
    }
}

/// A caller that is connected to a handler.
pub(super) struct Path {
    handler: Handler,
    nodes: Configuration,
    /// Keeps the other processes running.
    _processes: Box<dyn Any>,
}

impl Path {
    /// Starts a path whose manager has the metadata `defaults`.
    pub(super) async fn start(kind: PathKind, defaults: MetadataMap) -> Self {
        let handler = Handler::default();
        let service = handler.service();
        let configure = move |builder: ManagerBuilder| {
            let builder = builder.transport(kind.transport());
            builder.metadata(defaults.clone())
        };

        if let PathKind::Itself(_) = kind {
            let configure = move |_, builder: SystemBuilder| builder.manager(configure.clone());
            let systems = testing::systems_with(1, configure, move |_| service.clone());
            let systems = systems.await.expect("a member");
            return Self {
                handler,
                nodes: systems.system(NodeId::new(1)).configuration(),
                _processes: Box::new(systems),
            };
        }

        let clients = Clients::new();
        let server = Server::new(service.clone()).clients(clients.clone());
        let builder = configure(Servers::start([(server, Link::new())]).client());
        let builder = match kind {
            PathKind::GrpcWithPings => builder.keep_alive(60 * SECOND, 60 * SECOND),
            PathKind::Reverse => builder.serve(service),
            _ => builder,
        };
        let manager = builder.connect().await.expect("the server is up");
        settle().await;

        let nodes = match kind {
            PathKind::Reverse => clients.configuration(),
            _ => manager.configuration(),
        };
        Self {
            handler,
            nodes,
            _processes: Box::new(manager),
        }
    }

    /// Makes a call with a single reply.
    pub(super) async fn exchange(&self, metadata: &MetadataMap, status: &Status) -> Values {
        let call = async {
            let call = first_node(&self.nodes).call(Request::default());
            let error = call.with_metadata(metadata.clone()).await.err()?;
            Some(error.into_status())
        };
        self.handler.exchange(status, call).await
    }

    /// Makes a call with the node's tonic client.
    pub(super) async fn exchange_by_tonic(
        &self,
        metadata: &MetadataMap,
        status: &Status,
    ) -> Values {
        let mut client = first_node(&self.nodes).client();
        let call = client.call(tonic_request(metadata)).map(Result::err);
        self.handler.exchange(status, call).await
    }

    /// Makes a call whose status follows a streamed reply.
    pub(super) async fn exchange_streamed(
        &self,
        metadata: &MetadataMap,
        status: &Status,
    ) -> Values {
        let call = async {
            let call = NumberedConfiguration::new(self.nodes.clone()).watch(Request::default());
            let mut responses: Vec<_> = call
                .with_metadata(metadata.clone())
                .responses()
                .collect()
                .await;
            let (_, last) = responses.pop().expect("a response");
            Some(last.err()?.into_status())
        };
        self.handler.exchange(status, call).await
    }
}
