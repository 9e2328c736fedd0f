//! Calls through HTTP/2 proxies, where a GOAWAY, a ping and a reset each belong to one hop.

mod ageing;
mod balancer;
mod delivery;
mod error_pages;
mod handshake;
#[cfg(unix)]
mod installed;
mod keepalive;
mod mock;
mod stream_limit;

use gorums_runtime::{Manager, ManagerBuilder};
use tests::numbered::numbered_gorums::NumberedNode;

/// Returns the manager and a stub for its only node.
async fn connect(builder: ManagerBuilder) -> (Manager, NumberedNode) {
    // Many of these calls wait for minutes.
    let builder = builder.default_timeout(std::time::Duration::MAX);
    let manager = builder.connect().await.expect("the node is up");
    let node = NumberedNode::new(manager.nodes().next().expect("a node"));
    (manager, node)
}
