//! The wait for a node's last requests, at a shutdown or when its last handle is dropped.

use futures::future::join_all;

use super::Node;
use crate::util::{DROP_GRACE_PERIOD, RuntimeWatch};

/// A guard that keeps a node's background tasks alive. They are cancelled a grace period after it is
/// dropped, so they must not hold it themselves.
pub(super) struct NodeGuard {
    /// A handle without a guard.
    pub(super) node: Node,
    pub(super) manager: RuntimeWatch,
}

impl Drop for NodeGuard {
    fn drop(&mut self) {
        let tasks = self.node.tasks();
        tasks.close_after(DROP_GRACE_PERIOD);

        let node = self.node.clone();
        self.manager.finish_before_exit(tasks, async move {
            node.begin_drain();
            node.drain().await;
        });
    }
}

impl Node {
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
