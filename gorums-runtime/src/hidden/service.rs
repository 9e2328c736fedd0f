//! The hooks with which `gorums-service` runs members and clients with TLS.

use crate::{Manager, System};

/// Returns whether `system` uses TLS.
pub fn has_tls(system: &System) -> bool {
    system.has_tls()
}

/// Runs `task` on the runtime of `manager`, until the manager closes.
pub fn spawn(manager: &Manager, task: impl Future<Output = ()> + Send + 'static) {
    manager.configuration().tasks().spawn(task);
}
