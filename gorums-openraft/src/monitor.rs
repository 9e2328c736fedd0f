//! The task that keeps the system's member list and status in step with a group.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::membership::RaftMembership;
use openraft::storage::RaftStateMachine;
use openraft::{LogIdOptionExt, Raft, RaftMetrics};
use tokio::time::{MissedTickBehavior, interval};

use crate::network::Network;
use crate::stall::CANNOT_FOLLOW;
use crate::types::TypeConfig;

/// How often a member looks for changed members, and for a failure of openraft.
const MONITOR_INTERVAL: Duration = Duration::from_millis(200);

/// Updates the system while openraft runs, and then reports openraft's failure.
pub(crate) async fn monitor<C: TypeConfig, M: RaftStateMachine<C>>(
    raft: Raft<C, M>,
    network: Arc<Network<M::SnapshotData>>,
) {
    let fatal = follow(&raft, &network).await;
    network.own_stall.clear();

    if !matches!(fatal, Fatal::Stopped) {
        let description = format!("Raft group {} has failed: {fatal}", network.group);
        let _problem = network.system.report_problem(&description);
        // The problem lasts until the member is dropped, which aborts this task.
        pending::<()>().await;
    }
}

async fn follow<C: TypeConfig, M: RaftStateMachine<C>>(
    raft: &Raft<C, M>,
    network: &Network<M::SnapshotData>,
) -> Fatal<C> {
    // The metrics change with each entry, so waiting for changes would slow every write down.
    let mut ticks = interval(MONITOR_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut receiver = raft.metrics();
    let mut problems = BTreeMap::new();
    loop {
        ticks.tick().await;

        // A request to openraft hangs with its storage, so ask only once its task has ended.
        let has_ended = matches!(receiver.changed().now_or_never(), Some(Err(_)));
        if has_ended && let Err(fatal) = raft.is_initialized().await {
            return fatal;
        }

        let metrics = receiver.borrow_watched().clone();
        if let Err(fatal) = metrics.running_state {
            return fatal;
        }

        network.own_stall.advance(metrics.last_applied.index());
        let mut descriptions = update_members(network, &metrics);
        descriptions.extend(hung_storage(network));

        // Report a problem only once, because each report visits the problems of all groups.
        problems.retain(|description, _| descriptions.contains(description));
        for description in descriptions {
            let entry = problems.entry(description);
            entry.or_insert_with_key(|description| network.system.report_problem(description));
        }
    }
}

fn hung_storage<D>(network: &Network<D>) -> Option<String> {
    let cause = network.unanswered.as_ref()?.check()?;
    Some(format!(
        "Raft group {} {CANNOT_FOLLOW}: {cause}",
        network.group
    ))
}

/// Puts the group's members in the system's list, and describes those that the list cannot take.
fn update_members<C: TypeConfig, D>(network: &Network<D>, metrics: &RaftMetrics<C>) -> Vec<String> {
    // An old part of the log lists members that have left.
    if metrics.last_log_index < metrics.cluster_committed.index() {
        return Vec::new();
    }

    let members = &metrics.membership_config;
    network.addresses.retain(|id| {
        let id = C::NodeId::try_from(id.get());
        id.is_ok_and(|id| members.get_node(&id).is_some())
    });

    // A follower can serve without the other followers, so its leader reports them.
    let leader = metrics.current_leader.as_ref();
    let is_follower = leader.is_some_and(|id| *id != metrics.id);
    let has_left = members.get_node(&metrics.id).is_none();

    let mut problems = Vec::new();
    for id in members.membership().node_ids() {
        let Some(node) = members.get_node(&id) else {
            continue;
        };
        network.follow_log::<C>(&id, node);
        if is_follower || has_left {
            continue;
        }

        if let Err(status) = network.client::<C>(&id, node) {
            let description = format!("{}: {}", network.stall_subject(id), status.message());
            problems.push(description);
        }
    }
    problems
}
