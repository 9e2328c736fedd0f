//! The one-way messages of a node whose fate is still unknown.

use std::sync::Arc;

use super::lanes::Lane;
use crate::client::node_state::NodeInfo;
use crate::util::debug_fields;

/// A view of a node's unconfirmed one-way messages. It is not a handle to the node, so it does not
/// keep a removed node in the metrics.
pub(crate) struct OneWayBacklog {
    info: Arc<NodeInfo>,
    lanes: Vec<Arc<Lane>>,
}

impl OneWayBacklog {
    pub(super) fn new(info: Arc<NodeInfo>, lanes: Vec<Arc<Lane>>) -> Self {
        Self { info, lanes }
    }

    /// Returns the number of messages that are neither confirmed nor counted as lost.
    pub(crate) fn unconfirmed(&self) -> usize {
        let queued: usize = self
            .lanes
            .iter()
            .map(|lane| lane.stream.unconfirmed() + lane.message_streams.unconfirmed())
            .sum();
        let drain = &self.info.drain;

        // A detached message can leave its queue before its task counts the failure. That is the
        // rule when a node closes.
        let unsettled = if self.info.is_closed() {
            queued + drain.detached.len()
        } else {
            queued.max(drain.detached.len())
        };
        unsettled + drain.one_way.len()
    }
}

debug_fields!(OneWayBacklog, |backlog| {
    node: backlog.info.id,
});
