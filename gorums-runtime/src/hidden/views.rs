//! The hooks with which a client of `gorums-members` checks its calls and follows the views.

use std::sync::Arc;

use tokio::sync::Notify;
use tokio_util::task::AbortOnDrop;

pub use crate::client::call::CountsNodes;
use crate::{Configuration, Manager};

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
