//! A cluster that has data, but no view yet. Until `init`, a client calls the manager's nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use gorums_runtime::errors::NodeError;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::Code;
use gorums_runtime::{Configuration, NodeId};

use crate::ViewError;
use crate::error::list;
use crate::member::DISK_WITHOUT_VIEWS;
use crate::proto::State;

/// The timeout for the status of members that have just answered.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether a majority of the `seeds` serves calls without a view, given their answers.
pub(super) fn serves(seeds: &Configuration, states: &[State], errors: &[NodeError]) -> bool {
    let serving = with_earlier_data(states).count() + without_service(errors).count();
    serving > seeds.size() / 2
}

/// Fails unless the `seeds` include all members in the lists of those that serve.
pub(super) async fn check_list(
    seeds: &Configuration,
    states: &[State],
    errors: &[NodeError],
) -> Result<(), ViewError> {
    let founders = with_earlier_data(states).flat_map(|state| &state.seeds);
    let mut members: BTreeSet<NodeId> = founders.map(|seed| NodeId::new(seed.id)).collect();

    // A member without the service for views shows its list only in its status.
    let unserved: Vec<NodeId> = without_service(errors).collect();
    let others = seeds.node_ids().filter(|id| !unserved.contains(id));
    if let Ok(unserved) = seeds.without(others) {
        let status = ClusterStatus::query(&unserved, STATUS_TIMEOUT).await;
        let snapshots = status.answers().values().flatten();
        members.extend(
            snapshots
                .flat_map(|snapshot| &snapshot.nodes)
                .map(|node| node.node_id),
        );
    }
    if members.is_empty() {
        return Err(ViewError::Unreachable(list(errors)));
    }

    let omitted = members.into_iter().filter(|id| !seeds.contains(*id));
    let omitted: Vec<u32> = omitted.map(NodeId::get).collect();
    if omitted.is_empty() {
        Ok(())
    } else {
        Err(ViewError::ShortList(omitted))
    }
}

fn with_earlier_data(states: &[State]) -> impl Iterator<Item = &State> {
    states
        .iter()
        .filter(|state| state.disk_id == DISK_WITHOUT_VIEWS)
}

fn without_service(errors: &[NodeError]) -> impl Iterator<Item = NodeId> {
    let unimplemented = errors
        .iter()
        .filter(|error| error.code() == Code::Unimplemented);
    unimplemented.map(NodeError::node_id)
}
