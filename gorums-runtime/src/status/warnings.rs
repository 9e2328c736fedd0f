//! Warnings about the members of a system.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::sleep;

use super::snapshot::{NodeState, NodeStatus, describe};
use crate::client::manager::Manager;
use crate::observe::telemetry;
use crate::rpc::NodeId;
use crate::util::WarningLimit;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The number of checks that must find a member down before a warning, and then up before its
/// recovery. A start or a restart takes fewer.
const CONFIRMING_CHECKS: u32 = 5;

/// The number of checks for which a member must stay up if its last recovery lasted fewer.
const RELAPSE_CHECKS: u32 = 60;

/// Logs the members that stay unreachable or miss messages, and their recovery.
pub(crate) struct MemberWarnings {
    manager: Manager,
    members: BTreeMap<NodeId, Member>,
}

#[derive(Default)]
struct Member {
    outage: Option<Outage>,
    /// The number of consecutive checks that have found the member up.
    up_checks: u32,
    has_recovered: bool,
    failure_warnings: WarningLimit,
    /// Whether a delivery failure has been reported, and is still recent.
    is_failing: bool,
}

/// A period in which a member is down, apart from short intervals.
struct Outage {
    down_checks: u32,
    /// The value of `up_checks` that ends the outage.
    ends_after: u32,
    warnings: WarningLimit,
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

    /// Logs the delivery failures since the last check. The connections may be closed by now.
    pub(crate) fn finish(mut self) {
        self.check(Member::check_delivery);
    }

    fn check(&mut self, check: impl Fn(&mut Member, &NodeStatus)) {
        // Rebuilding the map drops the members that have been removed.
        let mut known = std::mem::take(&mut self.members);
        for node in self.manager.unredacted_status() {
            let mut member = known.remove(&node.node_id).unwrap_or_default();
            check(&mut member, &node);
            self.members.insert(node.node_id, member);
        }
    }
}

impl Member {
    fn check(&mut self, node: &NodeStatus) {
        if node.state == NodeState::Down {
            self.record_down(node);
            return;
        }

        let had_problem = self.has_problem();
        self.up_checks = self.up_checks.saturating_add(1);
        self.outage
            .take_if(|outage| self.up_checks >= outage.ends_after);
        self.check_delivery(node);

        if had_problem && !self.has_problem() {
            self.has_recovered = true;
            telemetry::peer_recovered(node.node_id, &node.address);
        }
    }

    fn has_problem(&self) -> bool {
        self.is_failing || self.outage.as_ref().is_some_and(Outage::is_reported)
    }

    fn record_down(&mut self, node: &NodeStatus) {
        let is_relapse = self.has_recovered && self.up_checks < RELAPSE_CHECKS;
        let outage = self.outage.get_or_insert_with(|| Outage {
            down_checks: 0,
            ends_after: if is_relapse {
                RELAPSE_CHECKS
            } else {
                CONFIRMING_CHECKS
            },
            warnings: WarningLimit::default(),
        });

        self.up_checks = 0;
        self.has_recovered = false;
        outage.down_checks = outage.down_checks.saturating_add(1);
        if !outage.is_reported() {
            return;
        }

        if outage.warnings.record().is_some() {
            telemetry::peer_unreachable(node.node_id, &node.address, &node.cause());
        }
    }

    fn check_delivery(&mut self, node: &NodeStatus) {
        let Some(failure) = node.recent_failure() else {
            self.is_failing = false;
            return;
        };

        if self.failure_warnings.record().is_some() {
            self.is_failing = true;
            telemetry::delivery_failed(node.node_id, &node.address, &describe(&failure.status));
        }
    }
}

impl Outage {
    fn is_reported(&self) -> bool {
        self.down_checks > CONFIRMING_CHECKS
    }
}
