//! Programs that use the features added since 48a63dd4.

/// The code that this release generated from `gauge.proto`.
mod gauge;
mod keys;
mod public_items;
mod stale_addresses;
mod store;
mod versions;

mod regenerated_gauge {
    gorums_runtime::include_proto!("gauge");
}

use std::time::Duration;

use gorums_runtime::quorum::Quorums;
use gorums_runtime::{NodeId, Transport};

const SECOND: Duration = Duration::from_secs(1);
const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

fn majority_of(nodes: u32) -> Quorums<NodeId> {
    Quorums::majority((1..=nodes).map(NodeId::new))
}
