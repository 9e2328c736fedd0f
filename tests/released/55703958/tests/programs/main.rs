//! Programs that use the features added since e8569812.

mod associated_types;
mod endings;
/// The code that this release generated from `lease.proto`.
mod lease;
mod names;
mod public_items;
mod quorum_functions;
mod replica;
mod services;
mod unit_tests;
mod user_traits;

mod regenerated_lease {
    gorums_runtime::include_proto!("lease");
}

mod survey {
    gorums_runtime::include_proto!("survey");
}

use std::time::Duration;

use gorums_runtime::quorum::Quorums;
use gorums_runtime::{NodeId, Transport};

const SECOND: Duration = Duration::from_secs(1);
const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

fn majority_of(nodes: u32) -> Quorums<NodeId> {
    Quorums::majority((1..=nodes).map(NodeId::new))
}
