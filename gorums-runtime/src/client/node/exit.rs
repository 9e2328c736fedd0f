//! The wait for a node's last requests, at a shutdown or when its last handle is dropped.

use futures::future::join_all;

use super::{Node, NodeGuard};
use crate::util::ExitWait;

impl Drop for NodeGuard {
    fn drop(&mut self) {
        if let Self::Handle { node, exit } = self {
            let draining = node.without_guard();
            exit.finish(node.tasks(), async move {
                draining.begin_drain();
                draining.drain().await;
            });
        }
    }
}

impl Node {
    /// Returns a handle for a call that runs in a task. It keeps the node connected, but not the
    /// drop of the user's last handle from waiting.
    pub(crate) fn for_task(&self) -> Self {
        let guard = match self.guard.as_deref() {
            Some(NodeGuard::Handle { node, .. }) => &node.guard,
            _ => &self.guard,
        };
        Self {
            guard: guard.clone(),
            steps: self.steps.clone(),
            ..self.without_guard()
        }
    }

    /// Returns whether this is a handle [for a task](Self::for_task).
    pub(crate) fn is_for_task(&self) -> bool {
        matches!(self.guard.as_deref(), Some(NodeGuard::Task(_)))
    }

    /// Returns the manager's wait at exit, if this is a user's handle.
    pub(crate) fn exit_wait(&self) -> Option<ExitWait> {
        match self.guard.as_deref()? {
            NodeGuard::Handle { exit, .. } => Some(exit.clone()),
            NodeGuard::Task(_) => None,
        }
    }

    /// Fixes the requests that [`drain`](Self::drain) waits for.
    pub(crate) fn begin_drain(&self) {
        self.info().drain.begin();
        for lane in self.lanes() {
            lane.stream.track_calls();
        }
    }

    /// Waits until the calls have ended, and the one-way messages are confirmed or lost.
    pub(crate) async fn drain(&self) {
        let drain = &self.info().drain;
        self.flush_one_way().await;
        drain.wait_for_calls().await;

        // The steps of those calls may have sent further messages.
        if drain.has_late_one_way() {
            self.flush_one_way().await;
        }
    }

    async fn flush_one_way(&self) {
        let flushed = self.lanes().into_iter().map(|lane| async move {
            lane.stream.flush().await;
            lane.message_streams.flush().await;
        });
        join_all(flushed).await;

        let drain = &self.info().drain;
        drain.detached.wait().await;
        drain.one_way.wait().await;
    }
}
