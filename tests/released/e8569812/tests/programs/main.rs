//! Programs that use the features added since 497b0b53, and programs with their own quorum
//! functions. The generated code has not changed, so this release has no copy of its own.

mod access;
mod calls;
mod names;
#[cfg(unix)]
mod processes;
mod public_items;
mod quorum_functions;
mod replica;
mod user_traits;

mod roster {
    gorums_runtime::include_proto!("roster");
}

use std::time::Duration;

use gorums_runtime::{NodeId, Transport};

const SECOND: Duration = Duration::from_secs(1);
const FIRST: NodeId = NodeId::new(1);
const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];
