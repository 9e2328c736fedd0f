//! The hooks with which `gorums-members` guards services and calls the members of a view.

use std::sync::Arc;

use tonic::Status;

pub use crate::client::call::ErrorsSoFar;
use crate::errors::ManagerError;
use crate::server::Router;
pub use crate::server::peer::{Fence, FencedStream, TICKET, WeakStream};
use crate::{Configuration, Context, Manager, Node, NodeId, System};

/// Puts the replicas that `router` has now behind `fence`, unless they are stateless.
pub fn guard(router: Router, fence: Arc<dyn Fence>) -> Router {
    router.fenced(fence)
}

/// Makes `system` refuse to serve a replica that is neither guarded nor stateless.
pub fn require_guards(system: &System) {
    system.require_guards();
}

/// Checks the view of a guarded handler again.
///
/// # Errors
///
/// See [`Fence::check`].
pub fn check_view(context: &Context) -> Result<(), Status> {
    context.check_view()
}

/// Returns a configuration of the nodes with these ids and addresses, and leaves the manager's own
/// nodes as they are. It takes each node from the manager or from `reusable` if it can.
///
/// # Errors
///
/// If `Manager::set_nodes` would fail.
pub fn configuration<'a>(
    manager: &Manager,
    nodes: impl IntoIterator<Item = (NodeId, &'a str)>,
    reusable: Option<&Configuration>,
) -> Result<Configuration, ManagerError> {
    manager.configuration_with_guests(nodes, reusable)
}

/// Returns whether `node` has been removed from its manager, or the manager is closed.
pub fn is_closed(node: &Node) -> bool {
    node.tasks().is_closed()
}

/// Returns whether `system` uses TLS, and the caller of `context` claims no id, but has a
/// certificate that would prove the `id` of a member at `address`.
pub fn could_prove(system: &System, context: &Context, id: NodeId, address: &str) -> bool {
    #[cfg(feature = "_tls-any")]
    return system.could_prove(context, id, address);
    #[cfg(not(feature = "_tls-any"))]
    {
        let _ = (system, context, id, address);
        false
    }
}
