//! The hooks with which `gorums-store` serves a member.

use std::time::Duration;

use crate::errors::SystemError;
use crate::server::HEALTH_SERVICE;
pub use crate::server::peer::Gate;
use crate::server::service::{ReplicaServer, ServiceName};
use crate::status::StatusService;
use crate::{RunningSystem, Server, System};

/// The service of `gorums-members`. A member that waits for its check may first need a newer view.
const VIEWS_SERVICE: &str = "members.Views";

/// Creates a pending gate that holds calls during the next `hold_time`. It never stops the service
/// `S`, the status service, health checks or the service of `gorums-members`.
pub fn gate<S: ServiceName>(hold_time: Duration) -> Gate {
    let exempt_services = vec![S::NAME, StatusService::NAME, HEALTH_SERVICE, VIEWS_SERVICE];
    Gate::new(hold_time, exempt_services)
}

/// Adds the store's `service` to `server`, and puts all services behind `gate`.
pub fn guard<S: ServiceName>(mut server: Server, service: ReplicaServer<S>, gate: Gate) -> Server {
    server.router = server.router.add_replica(service.stateless()).behind(gate);
    server
}

/// Stops `system`, and runs `farewell` between its last handler and the close of its manager.
///
/// # Errors
///
/// See [`RunningSystem::stop`].
pub async fn stop(
    system: RunningSystem,
    farewell: impl Future<Output = ()> + Send + 'static,
) -> Result<(), SystemError> {
    system.stop_with(Box::pin(farewell)).await
}

/// Makes `system` name its `founders` in its calls, and refuse the members that name others. Only
/// the first call has an effect.
///
/// # Panics
///
/// If `founders` has a control character.
pub fn set_founders(system: &System, founders: &str) {
    system.set_founders(founders.parse().expect("a valid header value"));
}
