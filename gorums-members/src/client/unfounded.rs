//! A cluster that has data, but no view yet. Until `init`, a client calls the manager's nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use gorums_runtime::errors::NodeError;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::{Configuration, NodeId};

use super::seeds::Asked;
use crate::ViewError;
use crate::error::list;

/// The timeout for the status of members that have just answered.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// Fails unless the `seeds` include all members in the lists of those that are `serving`.
pub(super) async fn check_list(seeds: &Configuration, serving: &[&Asked]) -> Result<(), ViewError> {
    let states = serving.iter().filter_map(|seed| seed.state());
    let founders = states.flat_map(|state| &state.seeds);
    let mut members: BTreeSet<NodeId> = founders.map(|seed| NodeId::new(seed.id)).collect();

    // A member without the service for views shows its list only in its status.
    let errors: Vec<&NodeError> = serving.iter().filter_map(|seed| seed.error()).collect();
    let unserved: Vec<NodeId> = errors.iter().map(|error| error.node_id()).collect();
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
