//! Programs that use the features added since 3c6bb9ef. The generated code changed only in its
//! comments, so this release has no copy of its own.

mod access;
mod names;
mod public_items;
mod replica;
mod streams;

mod journal {
    gorums_runtime::include_proto!("journal");
}

use std::time::Duration;

use gorums_runtime::{NodeId, Transport};

const SECOND: Duration = Duration::from_secs(1);
const FIRST: NodeId = NodeId::new(1);
const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];
