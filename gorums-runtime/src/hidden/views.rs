//! The hooks with which a client of `gorums-members` checks its calls and follows the views.

use std::sync::Arc;

use tokio::sync::Notify;
pub use tokio_util::task::AbortOnDrop;

pub use crate::client::call::CountsNodes;
use crate::{Configuration, Manager};

/// Notifies `listener` whenever one of `nodes` loses a connection. A failed attempt to connect is
/// no loss. The nodes do not keep the listener alive.
pub fn listen_for_losses(nodes: &Configuration, listener: &Arc<Notify>) {
    for node in nodes.nodes() {
        node.channels().listen_for_losses(listener);
    }
}

/// Runs `task` on the runtime of `manager`, until that closes or the result is dropped.
pub fn spawn(manager: &Manager, task: impl Future<Output = ()> + Send + 'static) -> AbortOnDrop {
    AbortOnDrop::new(manager.configuration().tasks().spawn(task))
}
