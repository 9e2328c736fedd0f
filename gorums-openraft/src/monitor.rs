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
use tokio::time::sleep;

use crate::network::Network;
use crate::stall::CANNOT_FOLLOW;
use crate::types::{TypeConfig, system_id};

/// How often a member checks its group, while something is changing or wrong.
const MONITOR_INTERVAL: Duration = Duration::from_millis(200);

/// Updates the system while openraft runs, and then reports openraft's failure.
pub(crate) async fn monitor<C: TypeConfig, M: RaftStateMachine<C>>(
    raft: Raft<C, M>,
    network: Arc<Network<M::SnapshotData>>,
) {
    let fatal = tokio::select! {
        biased;
        fatal = follow(&raft, &network) => fatal,
        never = report_hung_storage(&network) => match never {},
    };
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
    let mut receiver = raft.metrics();
    let mut problems = BTreeMap::new();
    loop {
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
        let descriptions = update_members(network, &metrics);

        // Report a problem only once, because each report visits the problems of all groups.
        problems.retain(|description, _| descriptions.contains(description));
        for description in descriptions {
            let entry = problems.entry(description);
            entry.or_insert_with_key(|description| network.system.report_problem(description));
        }

        // With many groups, regular checks would cost more than the heartbeats.
        if problems.is_empty() && !is_catching_up(&metrics) && network.addresses.are_settled() {
            disturbed(raft, network, &metrics).await;
        }
        sleep(MONITOR_INTERVAL).await;
    }
}

/// Waits until the members differ from those in `metrics`, a member is disconnected, this member
/// stalls, or openraft ends.
async fn disturbed<C: TypeConfig, M: RaftStateMachine<C>>(
    raft: &Raft<C, M>,
    network: &Network<M::SnapshotData>,
    metrics: &RaftMetrics<C>,
) {
    let members = &metrics.membership_config;

    // Unlike the full metrics, these do not change with each entry.
    let mut server = raft.server_metrics();
    let changed = server.wait_until(|server| server.membership_config != *members);

    let connectivity = network.system.connectivity();
    let disconnected = connectivity.wait_until(|connected| {
        let mut ids = members.membership().node_ids();
        !ids.all(|id| system_id::<C>(&id).is_ok_and(|id| connected.contains(&id)))
    });

    tokio::select! {
        biased;
        _ = changed => {}
        _ = disconnected => {}
        () = network.own_stall.started() => {}
    }
}

/// Reports a problem whenever this member's oldest append exceeds the append timeout.
async fn report_hung_storage<D>(network: &Network<D>) -> ! {
    let Some(limit) = network.append_timeout else {
        pending::<!>().await
    };

    let mut problem = None;
    loop {
        let remaining = limit.saturating_sub(network.unanswered.oldest_wait());
        if !remaining.is_zero() {
            problem = None;
        } else if problem.is_none() {
            let description = format!(
                "Raft group {} {CANNOT_FOLLOW}: an append has waited for {limit:?}; check the storage",
                network.group
            );
            problem = Some(network.system.report_problem(&description));
        }
        sleep(remaining.max(MONITOR_INTERVAL)).await;
    }
}

fn is_catching_up<C: TypeConfig>(metrics: &RaftMetrics<C>) -> bool {
    metrics.last_log_index < metrics.cluster_committed.index()
}

/// Puts the group's members in the system's list, and describes those that the list cannot take.
fn update_members<C: TypeConfig, D>(network: &Network<D>, metrics: &RaftMetrics<C>) -> Vec<String> {
    // An old part of the log lists members that have left.
    if is_catching_up(metrics) {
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
