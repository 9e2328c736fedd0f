//! The gRPC health service.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::stream::{BoxStream, unfold};
use futures::{FutureExt, StreamExt};
use tokio::sync::watch;
use tonic::body::Body;
use tonic::server::{Grpc, NamedService};
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{self, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tonic_prost::ProstCodec;

use super::replica::ServiceName;
use crate::util::debug_fields;

/// Path of the `List` method, which tonic-health 0.14 does not implement.
const LIST_PATH: &str = "/grpc.health.v1.Health/List";

/// Max size of a request. It bounds the service name, which errors echo and `Watch` retains.
const MAX_REQUEST_BYTES: usize = 2 * 1024;

/// The readiness of a server and its services, as reported by the gRPC health service. Clones share
/// the state.
///
/// All services are ready until [`set_ready`](Self::set_ready) changes that, or the server shuts
/// down. Readiness only informs health checkers, such as load balancers and Kubernetes. **A server
/// that is not ready still handles calls**, so a replica must load its state before it starts.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn warm_caches() {}
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), gorums_runtime::errors::ServerError> {
/// use gorums_runtime::Server;
/// use gorums_runtime::server::Health;
/// use register::register_gorums::RegisterReplicaServer;
///
/// let health = Health::new();
/// health.set_ready(false).await;
/// let server = Server::new(RegisterReplicaServer::new(replica)).health(&health);
/// let running = server.bind("10.0.0.1:4000").await?.start();
/// warm_caches().await;
/// health.set_ready(true).await;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
pub struct Health {
    state: watch::Sender<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The registered services, without the empty name that stands for the whole server.
    names: BTreeSet<&'static str>,
    /// Whether the whole server is not ready.
    unready: bool,
    /// The services that were individually marked as not ready.
    unready_services: HashSet<&'static str>,
    stopped: bool,
}

impl State {
    /// Returns the status of the service `name`.
    fn of(&self, name: &str) -> ServingStatus {
        if !name.is_empty() && !self.names.contains(name) {
            ServingStatus::ServiceUnknown
        } else if self.unready || self.stopped || self.unready_services.contains(name) {
            ServingStatus::NotServing
        } else {
            ServingStatus::Serving
        }
    }
}

impl Health {
    /// Creates a state in which the server is ready.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets whether the server is ready. While it is not, none of its services is.
    pub async fn set_ready(&self, ready: bool) {
        self.state.send_modify(|state| state.unready = !ready);
    }

    /// Sets whether the service `S` is ready, such as `RegisterService`.
    pub async fn set_service_ready<S: ServiceName>(&self, ready: bool) {
        self.state.send_modify(|state| {
            if ready {
                state.unready_services.remove(S::NAME);
            } else {
                state.unready_services.insert(S::NAME);
            }
        });
    }

    /// Registers the services of a server that is starting.
    pub(crate) fn serve(&self, names: impl IntoIterator<Item = &'static str>) {
        self.state.send_modify(|state| {
            state.names.extend(names);
            state.stopped = false;
        });
    }

    /// Marks the server as shutting down.
    pub(crate) fn stop(&self) {
        self.state.send_modify(|state| state.stopped = true);
    }

    /// Returns the gRPC service that reports this state.
    pub(crate) fn service(&self) -> HealthService {
        HealthService(self.clone())
    }
}

fn response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse {
        status: status.into(),
    }
}

/// The `Check` and `Watch` methods.
#[derive(Debug)]
struct Checks(Health);

#[tonic::async_trait]
impl health_server::Health for Checks {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let name = request.into_inner().service;
        match self.0.state.borrow().of(&name) {
            ServingStatus::ServiceUnknown => {
                let text = format!("there is no service {name:?} here");
                Err(Status::not_found(text))
            }
            status => Ok(Response::new(response(status))),
        }
    }

    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    /// Streams status changes until the server stops. An unknown service is not an error, as it may
    /// be registered later.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let name = request.into_inner().service;
        let initial = (self.0.state.subscribe(), None);
        let changes = unfold(initial, move |(mut states, last_sent)| {
            let name = name.clone();
            async move {
                loop {
                    let (status, is_stopped) = {
                        let state = states.borrow_and_update();
                        (state.of(&name), state.stopped)
                    };

                    if last_sent != Some(status) {
                        return Some((Ok(response(status)), (states, Some(status))));
                    }
                    if is_stopped {
                        return None;
                    }
                    states.changed().await.ok()?;
                }
            }
        });
        Ok(Response::new(changes.boxed()))
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct HealthListRequest {}

#[derive(Clone, PartialEq, prost::Message)]
struct HealthListResponse {
    #[prost(map = "string, message", tag = "1")]
    statuses: HashMap<String, HealthCheckResponse>,
}

/// The gRPC health service: `Check`, `Watch` and `List`.
#[derive(Clone, Debug)]
pub(crate) struct HealthService(Health);

impl NamedService for HealthService {
    const NAME: &'static str = <HealthServer<Checks> as NamedService>::NAME;
}

impl tower::Service<http::Request<Body>> for HealthService {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<'static, Result<Self::Response, !>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let health = self.0.clone();
        if request.uri().path() != LIST_PATH {
            let checks = HealthServer::new(Checks(health));
            return checks
                .max_decoding_message_size(MAX_REQUEST_BYTES)
                .call(request);
        }

        let list = tower::service_fn(move |_: Request<HealthListRequest>| {
            let state = health.state.borrow();
            let names = std::iter::once("").chain(state.names.iter().copied());
            let statuses = names
                .map(|name| (name.to_owned(), response(state.of(name))))
                .collect();
            std::future::ready(Ok(Response::new(HealthListResponse { statuses })))
        });
        async move { Ok(Grpc::new(ProstCodec::default()).unary(list, request).await) }.boxed()
    }
}

debug_fields!(Health, |_| {});
