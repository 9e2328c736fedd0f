//! A replica that is a cluster member, and can call the other members.

use std::net::SocketAddr;

use futures::StreamExt;
use gorums_runtime::errors::SystemError;
use gorums_runtime::metrics::Metrics;
use gorums_runtime::server::Router;
use gorums_runtime::{Connectivity, ConnectivityEvent, Credentials, RunningSystem, System};
use harness::member::builder;
use harness::output;

use crate::replica;

/// A member that serves until it is stopped or dropped.
#[derive(Debug)]
pub(crate) struct Member {
    system: System,
    running: RunningSystem,
}

impl Member {
    /// Starts a member on `listen`, or by default on its address in `members`. With `credentials`,
    /// all connections use TLS.
    pub(crate) async fn start(
        id: u32,
        members: &[(u32, String)],
        listen: Option<String>,
        cluster: Option<String>,
        credentials: Option<Credentials>,
        metrics: &Metrics,
    ) -> Result<Self, SystemError> {
        let mut builder =
            builder(id, members.iter().cloned()).manager(|manager| manager.metrics(metrics));
        if let Some(address) = listen {
            builder = builder.listen(address);
        }
        if let Some(name) = cluster {
            builder = builder.cluster(name);
        }
        if let Some(credentials) = credentials {
            builder = builder.tls(credentials);
        }

        let system = builder.bind().await?;
        let running = system.serve(services(&system, metrics))?;
        Ok(Self { system, running })
    }

    /// Returns the address that the member listens on.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.system.address()
    }

    pub(crate) fn system(&self) -> System {
        self.system.clone()
    }

    pub(crate) fn connectivity(&self) -> Connectivity {
        self.system.connectivity()
    }

    /// Stops the member gracefully.
    pub(crate) async fn stop(self) -> Result<(), SystemError> {
        self.running.stop().await
    }
}

/// Builds the services of a member of `system`.
pub(crate) fn services(system: &System, metrics: &Metrics) -> Router {
    replica::services(system.clients().clone(), Some(system))
        .add_replica(system.status_service())
        .metrics(metrics)
}

/// Prints connectivity events until the member stops.
pub(crate) async fn print_events(connectivity: Connectivity) {
    let mut events = connectivity.events();
    while let Some(event) = events.next().await {
        match event {
            ConnectivityEvent::Connected {
                node_id, address, ..
            } => output::inform(format_args!("member {node_id} ({address}) is connected")),
            ConnectivityEvent::Disconnected {
                node_id,
                address,
                reason,
                ..
            } => output::inform(format_args!(
                "member {node_id} ({address}) is disconnected: {}",
                reason.message()
            )),
            other => output::inform(format_args!("{other:?}")),
        }
    }
}
