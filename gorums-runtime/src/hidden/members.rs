//! The hooks with which `gorums-members` guards services and calls the members of a view.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio_util::task::AbortOnDrop;
use tonic::Status;

use crate::client::DEFAULT_WAIT;
pub use crate::client::call::{CountsNodes, ErrorsSoFar};
use crate::errors::ManagerError;
use crate::server::Router;
pub use crate::server::peer::{Fence, FencedStream, TICKET, ViewWaiters, WeakStream};
use crate::{Configuration, Context, Manager, Node, NodeId, System};

/// Puts the replicas that `router` has now behind `fence`, unless they are stateless.
pub fn guard(router: Router, fence: Arc<dyn Fence>) -> Router {
    router.fenced(fence)
}

/// Makes `system` refuse to serve a replica that is neither guarded nor stateless.
pub fn require_guards(system: &System) {
    system.require_guards();
}

/// Returns whether the handler of `context` is guarded.
pub fn is_guarded(context: &Context) -> bool {
    context.is_guarded()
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

/// Returns the default timeout of `manager`, or else the limit of a call without a timeout.
pub fn timeout(manager: &Manager) -> Duration {
    manager.default_timeout().unwrap_or(DEFAULT_WAIT)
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

/// A signal that wakes one task. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Signal(Arc<Notify>);

impl Signal {
    /// Raises the signal.
    pub fn raise(&self) {
        self.0.notify_one();
    }

    /// Raises the signal whenever one of `nodes` loses a connection. A failed attempt to connect is
    /// no loss. The nodes do not keep the signal alive.
    pub fn raise_on_losses(&self, nodes: &Configuration) {
        for node in nodes.nodes() {
            node.channels().listen_for_losses(&self.0);
        }
    }

    /// Waits until the signal is raised, and lowers it.
    pub async fn raised(&self) {
        self.0.notified().await;
    }
}

/// A background task, which ends when this handle is dropped or its manager closes.
#[derive(Debug)]
pub struct Task(#[expect(dead_code, reason = "it is held to be dropped")] AbortOnDrop);

impl Task {
    /// Runs `task` on the runtime of `manager`.
    pub fn spawn(manager: &Manager, task: impl Future<Output = ()> + Send + 'static) -> Self {
        let handle = manager.configuration().tasks().spawn(task);
        Self(AbortOnDrop::new(handle))
    }
}
