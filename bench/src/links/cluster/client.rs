//! Majority calls with gorums-rs or with hand-written tonic.

use std::collections::HashMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt, TryFutureExt};
use gorums_runtime::{CallOptions, Manager, Transport};
use hyper_util::rt::TokioIo;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::host::Host;
use super::proto::Work;
use super::proto::plain_store_client::PlainStoreClient;
use super::proto::store_gorums::StoreConfiguration;
use super::setup::{Network, Setup, Tuning};
use crate::args::links::System;
use crate::args::majority;
use crate::client::endpoint;
use crate::error::Error;

/// The description of a call. The default is an empty call to the concurrent method.
#[derive(Clone, Default)]
pub(crate) struct Call {
    pub(crate) work: Work,
    pub(crate) timeout: Option<Duration>,
    pub(crate) lane: Option<&'static str>,
    /// Selects the ordered method. Only node streams order calls.
    pub(crate) ordered: bool,
    /// Overrides the client's default: gorums-rs delivers stragglers, and tonic cancels them.
    pub(crate) stragglers: Option<Stragglers>,
}

/// The treatment of requests that are unanswered when their call has its quorum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stragglers {
    Deliver,
    Cancel,
}

#[derive(Clone)]
pub(crate) enum Client {
    Gorums(Arc<StoreConfiguration>),
    Tonic(Arc<[PlainStoreClient<Channel>]>),
}

impl Client {
    /// Connects to `hosts` and makes one call, so that measurements exclude the handshakes.
    pub(crate) async fn connect(setup: Setup, hosts: &[Host]) -> Result<Self, Error> {
        let client = match setup.system.transport() {
            Some(transport) => Self::connect_gorums(setup, transport, hosts).await?,
            None => Self::connect_tonic(setup, hosts).await?,
        };
        let first = client.call(&Call::default()).await;
        first.map_err(|error| Error::NoCall {
            system: setup.system.name(),
            error,
        })?;
        Ok(client)
    }

    async fn connect_gorums(
        setup: Setup,
        transport: Transport,
        hosts: &[Host],
    ) -> Result<Self, Error> {
        let mut builder = Manager::builder()
            .addresses(hosts.iter().map(|host| host.address.to_string()))
            .transport(transport);
        if setup.network == Network::Simulated {
            let ports: HashMap<_, _> = hosts
                .iter()
                .map(|host| (host.address, Arc::clone(&host.port)))
                .collect();
            builder = builder.connector(move |address| ready(ports[&address].connect()));
        }
        let builder = match setup.tuning {
            Some(Tuning::MaxLag(lag)) => builder.max_lag(lag),
            Some(Tuning::AdmissionControl) => builder.admission_control(),
            Some(Tuning::BulkLane) | None => builder,
        };
        let store = StoreConfiguration::new(builder.connect().await?.configuration());
        Ok(Self::Gorums(Arc::new(store)))
    }

    async fn connect_tonic(setup: Setup, hosts: &[Host]) -> Result<Self, Error> {
        let mut clients = Vec::new();
        for host in hosts {
            let endpoint = endpoint(&host.address.to_string())?
                .http2_adaptive_window(setup.system == System::TonicAdaptive);
            let channel = match setup.network {
                Network::Simulated => {
                    let port = Arc::clone(&host.port);
                    let connect = move |_| ready(port.connect().map(TokioIo::new));
                    endpoint.connect_with_connector_lazy(tower::service_fn(connect))
                }
                Network::Tcp => endpoint.connect_lazy(),
            };
            clients.push(PlainStoreClient::new(channel));
        }
        Ok(Self::Tonic(clients.into()))
    }

    /// Calls all replicas and waits for a majority.
    pub(crate) async fn call(&self, call: &Call) -> Result<(), String> {
        match self {
            Self::Gorums(store) => call_gorums(store, call).await,
            Self::Tonic(clients) => call_tonic(clients, call).await,
        }
    }
}

async fn call_gorums(store: &StoreConfiguration, call: &Call) -> Result<(), String> {
    // Without a timeout, the other systems have no limit either.
    let timeout = call.timeout.unwrap_or(Duration::MAX);
    let mut options = CallOptions::inherit().with_timeout(timeout);
    if let Some(lane) = call.lane {
        options = options.with_lane(lane);
    }
    if call.stragglers == Some(Stragglers::Cancel) {
        options = options.cancel_rest();
    }
    let store = store.with_options(options);
    let result = if call.ordered {
        store.ordered(call.work.clone()).majority().await
    } else {
        store.concurrent(call.work.clone()).majority().await
    };
    result.map(drop).map_err(|error| error.to_string())
}

async fn call_tonic(clients: &[PlainStoreClient<Channel>], call: &Call) -> Result<(), String> {
    let mut replies = FuturesUnordered::new();
    for client in clients {
        let mut client = client.clone();
        let mut request = Request::new(call.work.clone());
        if let Some(timeout) = call.timeout {
            request.set_timeout(timeout);
        }
        // tonic's own timeout does not cover the response body.
        let limit = call.timeout.unwrap_or(Duration::MAX);
        let reply = async move {
            let reply = tokio::time::timeout(limit, client.concurrent(request)).await;
            reply.map_err(|elapsed| Status::deadline_exceeded(elapsed.to_string()))?
        };
        // Returning at the quorum cancels a request, unless it has its own task.
        replies.push(if call.stragglers == Some(Stragglers::Deliver) {
            let task = tokio::spawn(reply);
            task.unwrap_or_else(|error| Err(Status::cancelled(error.to_string())))
                .left_future()
        } else {
            reply.right_future()
        });
    }
    let mut missing = majority(clients.len());
    while missing > 0
        && let Some(reply) = replies.next().await
    {
        match reply {
            Ok(_) => missing -= 1,
            Err(status) if replies.len() < missing => return Err(status.to_string()),
            Err(_) => {}
        }
    }
    Ok(())
}
