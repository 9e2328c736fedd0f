//! Programs that use the features added since 55703958.

mod agreements;
/// The code that this release generated from `ballot.proto`.
mod ballot;
mod progress;
mod public_items;

mod regenerated_ballot {
    gorums_runtime::include_proto!("ballot");
}

use gorums_runtime::NodeId;
use gorums_runtime::quorum::Quorums;

fn majority_of(nodes: u32) -> Quorums<NodeId> {
    Quorums::majority((1..=nodes).map(NodeId::new))
}
