//! A server whose streaming methods share one handler, and each kind of client for it.

use std::future::ready;
use std::pin::pin;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, Stream, StreamExt};
use gorums_runtime::errors::NodeError;
use gorums_runtime::metrics::{Metrics, Value};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Context, Manager, NodeId, ReplySink, Server, Transport};
use hyper_util::rt::TokioIo;
use tests::SECOND;
use tests::generated::rows::rows_client::RowsClient;
use tests::generated::rows::rows_gorums::{
    RowsConfiguration, RowsNode, RowsReplica, RowsReplicaServer,
};
use tests::generated::rows::{Count, Row};
use tokio::sync::Barrier;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};

pub(super) const NODE: NodeId = NodeId::new(1);

/// The arguments of a handler of any streaming method, apart from its sink.
pub(super) struct Call {
    pub(super) ctx: Context,
    pub(super) requests: Option<Streaming<Row>>,
}

pub(super) type Sink = ReplySink<Row>;

/// The number of rows that a handler has processed, or its error.
pub(super) type Handled = Result<u32, Status>;

type Handler = dyn Fn(Call, Option<&Sink>) -> BoxFuture<'_, Handled> + Send + Sync;

struct Replica {
    handler: Box<Handler>,
    meeting: Barrier,
}

impl Replica {
    async fn handle(
        &self,
        ctx: &Context,
        requests: Option<Streaming<Row>>,
        sink: Option<&Sink>,
    ) -> Handled {
        let ctx = ctx.clone();
        (self.handler)(Call { ctx, requests }, sink).await
    }
}

impl RowsReplica for Replica {
    async fn scan(&self, ctx: &Context, _: Count, sink: &Sink) -> Result<(), Status> {
        self.handle(ctx, None, Some(sink)).await.map(drop)
    }

    async fn import(&self, ctx: &Context, requests: Streaming<Row>) -> Result<Count, Status> {
        let rows = self.handle(ctx, Some(requests), None).await?;
        Ok(Count { rows })
    }

    async fn echo(
        &self,
        ctx: &Context,
        requests: Streaming<Row>,
        sink: &Sink,
    ) -> Result<(), Status> {
        self.handle(ctx, Some(requests), Some(sink)).await.map(drop)
    }

    async fn meet(&self, _: &Context, (): ()) -> Result<(), Status> {
        self.meeting.wait().await;
        Ok(())
    }
}

/// Returns a service whose `handler` gets a sink if the method has one.
pub(super) fn service_with_sinks(
    handler: impl Fn(Call, Option<&Sink>) -> BoxFuture<'_, Handled> + Send + Sync + 'static,
) -> RowsReplicaServer {
    RowsReplicaServer::new(Replica {
        handler: Box::new(handler),
        meeting: Barrier::new(2),
    })
}

/// Returns a service for the methods with a sink.
pub(super) fn sending_service(
    handler: impl Fn(Call, &Sink) -> BoxFuture<'_, Handled> + Send + Sync + 'static,
) -> RowsReplicaServer {
    service_with_sinks(move |call, sink| handler(call, sink.expect("a reply stream")))
}

/// Returns a service that sends no rows.
pub(super) fn service<F>(handler: impl Fn(Call) -> F + Send + Sync + 'static) -> RowsReplicaServer
where
    F: Future<Output = Handled> + Send + 'static,
{
    service_with_sinks(move |call, _| handler(call).boxed())
}

pub(super) fn row(bytes: usize) -> Row {
    let data = vec![0; bytes];
    Row { data }
}

/// Panics without a message in the test's output.
pub(super) fn panic_quietly() -> ! {
    std::panic::resume_unwind(Box::new("as planned"))
}

pub(super) struct Host {
    pub(super) servers: Servers,
    pub(super) link: Link,
    /// The clients' flow control window, in place of their default.
    window_bytes: Option<u32>,
    metrics: Metrics,
}

impl Host {
    pub(super) fn start(server: Server, link: Link) -> Self {
        let metrics = Metrics::new();
        let servers = Servers::start([(server.metrics(&metrics), link.clone())]);
        Self {
            servers,
            link,
            window_bytes: None,
            metrics,
        }
    }

    /// Serves `service` with the default options, on an ideal link.
    pub(super) fn of(service: RowsReplicaServer) -> Self {
        Self::start(Server::new(service), Link::new())
    }

    /// Lets a paused link stall the streams of later clients, before it stalls their sockets.
    pub(super) fn with_small_windows(mut self) -> Self {
        self.window_bytes = Some(64 * 1024);
        self.link = self.link.with_buffer(1024 * 1024);
        self
    }

    pub(super) async fn manager(&self, transport: Transport) -> Manager {
        let mut builder = self.servers.client().transport(transport);
        if let Some(bytes) = self.window_bytes {
            builder = builder.window_size(bytes as usize);
        }
        builder.connect().await.expect("the server is up")
    }

    pub(super) async fn client(&self, kind: ClientKind) -> Client {
        match kind {
            ClientKind::NodeStream => Client::Gorums(self.manager(Transport::NodeStream).await),
            ClientKind::Grpc => Client::Gorums(self.manager(Transport::Grpc).await),
            ClientKind::Tonic => Client::Tonic(RowsClient::new(self.channel().await)),
        }
    }

    async fn channel(&self) -> Channel {
        let servers = self.servers.clone();
        let link = self.link.clone();
        let connector =
            tower::service_fn(move |_| ready(servers.connect(NODE, &link).map(TokioIo::new)));

        let endpoint =
            Endpoint::from_static("http://rows.test").initial_stream_window_size(self.window_bytes);
        let channel = endpoint.connect_with_connector(connector).await;
        channel.expect("the server is up")
    }

    /// Returns whether any bytes are charged to the server's memory budget.
    pub(super) fn holds_memory(&self) -> bool {
        let snapshot = self.metrics.snapshot();
        let memory = snapshot
            .iter()
            .find(|family| family.description.name == "gorums.server.memory.size");
        memory.expect("the server has a budget").samples[0].value != Value::Gauge(0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ClientKind {
    NodeStream,
    Grpc,
    Tonic,
}

impl ClientKind {
    pub(super) const ALL: [Self; 3] = [Self::NodeStream, Self::Grpc, Self::Tonic];
}

#[derive(Clone)]
#[expect(clippy::large_enum_variant, reason = "a test has only a few clients")]
pub(super) enum Client {
    Gorums(Manager),
    Tonic(RowsClient<Channel>),
}

/// The number of rows that a caller has received or had confirmed, and the code of its call.
pub(super) type Outcome = (u32, Code);

impl Client {
    pub(super) async fn scan(&self, timeout: Option<Duration>) -> Outcome {
        let query = Count::default();
        match self.clone() {
            Self::Gorums(manager) => {
                let nodes = RowsConfiguration::new(manager.configuration());
                let responses = nodes.with_options(options(timeout)).scan(query).responses();
                count(responses.map(|(_, row)| row.map_err(NodeError::into_status))).await
            }
            Self::Tonic(mut client) => read(client.scan(request(query, timeout)).await).await,
        }
    }

    pub(super) async fn import(
        &self,
        rows: impl Stream<Item = Row> + Send + 'static,
        timeout: Option<Duration>,
    ) -> Outcome {
        let reply = match self.clone() {
            Self::Gorums(manager) => {
                let upload = node(&manager).with_options(options(timeout)).import(rows);
                upload.await.map_err(NodeError::into_status)
            }
            Self::Tonic(mut client) => {
                let upload = client.import(request(rows, timeout));
                upload.await.map(Response::into_inner)
            }
        };

        match reply {
            Ok(count) => (count.rows, Code::Ok),
            Err(status) => (0, status.code()),
        }
    }

    pub(super) async fn echo(
        &self,
        rows: impl Stream<Item = Row> + Send + 'static,
        timeout: Option<Duration>,
    ) -> Outcome {
        let request = request(rows, timeout);
        let response = match self.clone() {
            Self::Gorums(manager) => node(&manager).client().echo(request).await,
            Self::Tonic(mut client) => client.echo(request).await,
        };
        read(response).await
    }

    /// Returns whether the server runs two handlers of this client at the same time.
    pub(super) async fn is_served(&self) -> bool {
        let meet = async || match self.clone() {
            Self::Gorums(manager) => node(&manager).meet(()).await.is_ok(),
            Self::Tonic(mut client) => client.meet(()).await.is_ok(),
        };
        let both = futures::future::join(meet(), meet());
        tokio::time::timeout(3 * SECOND, both).await == Ok((true, true))
    }
}

pub(super) fn node(manager: &Manager) -> RowsNode {
    RowsNode::new(manager.node(NODE).expect("the only node"))
}

fn options(timeout: Option<Duration>) -> CallOptions {
    CallOptions::replace().with_timeout(timeout.unwrap_or(Duration::MAX))
}

fn request<T>(message: T, timeout: Option<Duration>) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(timeout) = timeout {
        request.set_timeout(timeout);
    }
    request
}

async fn read(response: Result<Response<Streaming<Row>>, Status>) -> Outcome {
    match response {
        Ok(response) => count(response.into_inner()).await,
        Err(status) => (0, status.code()),
    }
}

async fn count(replies: impl Stream<Item = Result<Row, Status>>) -> Outcome {
    let mut replies = pin!(replies);
    let mut rows = 0;
    loop {
        match replies.next().await {
            Some(Ok(_)) => rows += 1,
            Some(Err(status)) => return (rows, status.code()),
            None => return (rows, Code::Ok),
        }
    }
}
