//! The server for readiness probes. It has its own port, because Kubernetes' probes cannot use TLS.

use gorums_runtime::Server;
use gorums_runtime::server::{Health, Router, RunningServer};

/// Keeps the callers of this open port from using up the peer's file descriptors.
const MAX_CONNECTIONS: usize = 32;

/// Returns a state that is not ready yet, and the server that reports it on `address`, if any.
pub async fn serve(address: Option<&str>) -> Result<(Health, Option<RunningServer>), String> {
    let health = Health::new();
    health.set_ready(false).await;
    let Some(address) = address else {
        return Ok((health, None));
    };

    let server = Server::new(Router::new())
        .health(&health)
        .max_connections(MAX_CONNECTIONS);
    match server.bind(address).await {
        Ok(bound) => Ok((health, Some(bound.start()))),
        Err(error) => Err(format!("{error} (--health)")),
    }
}
