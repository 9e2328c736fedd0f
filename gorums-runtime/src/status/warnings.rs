//! Warnings about the members of a system.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::snapshot::{NodeState, NodeStatus, describe};
use crate::client::manager::Manager;
use crate::observe::telemetry;
use crate::rpc::NodeId;
use crate::util::WarningLimit;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The time for which a member may be down without a warning, as during a start or a restart.
const MAX_QUIET_OUTAGE: Duration = Duration::from_secs(5);

/// Logs the members that stay unreachable or refuse messages, and their recovery.
pub(crate) struct MemberWarnings {
    manager: Manager,
    members: BTreeMap<NodeId, Member>,
}

#[derive(Default)]
struct Member {
    down_since: Option<Instant>,
    /// Set from the first warning of an outage until its end.
    outage_warnings: Option<WarningLimit>,
    refusal_warnings: WarningLimit,
    is_refusing: bool,
}

impl MemberWarnings {
    pub(crate) fn new(manager: Manager) -> Self {
        Self {
            manager,
            members: BTreeMap::new(),
        }
    }

    /// Checks the members until the future is dropped.
    pub(crate) async fn run(&mut self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            self.check(Member::check);
        }
    }

    /// Logs the refusals since the last check. The connections may be closed by now.
    pub(crate) fn finish(mut self) {
        self.check(Member::check_refusal);
    }

    fn check(&mut self, check: impl Fn(&mut Member, &NodeStatus)) {
        let mut known = std::mem::take(&mut self.members);
        for node in self.manager.status().nodes {
            let mut member = known.remove(&node.node_id).unwrap_or_default();
            check(&mut member, &node);
            self.members.insert(node.node_id, member);
        }
    }
}

impl Member {
    fn check(&mut self, node: &NodeStatus) {
        if node.state == NodeState::Down {
            let outage = self.down_since.get_or_insert_with(Instant::now).elapsed();
            if outage >= MAX_QUIET_OUTAGE
                && let Some(_) = self.outage_warnings.get_or_insert_default().record()
            {
                telemetry::peer_unreachable(node.node_id, &node.address, &node.cause());
            }
            return;
        }
        self.down_since = None;
        let had_problem = self.outage_warnings.take().is_some() || self.is_refusing;
        self.check_refusal(node);
        if had_problem && !self.is_refusing {
            telemetry::peer_recovered(node.node_id, &node.address);
        }
    }

    fn check_refusal(&mut self, node: &NodeStatus) {
        let Some(refusal) = node.recent_refusal() else {
            self.is_refusing = false;
            return;
        };
        if self.refusal_warnings.record().is_some() {
            self.is_refusing = true;
            telemetry::peer_refuses(node.node_id, &node.address, &describe(refusal));
        }
    }
}
