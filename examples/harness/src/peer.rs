//! Helpers for the `--peers` argument.

use gorums_runtime::{Manager, ManagerBuilder};
pub use gorums_store::{Peer, PeerList};

/// Formats peers as a `--peers` argument: `1=127.0.0.1:4001,2=127.0.0.1:4002`.
pub fn argument(peers: &[Peer]) -> String {
    let peers = peers.iter();
    let peers: Vec<String> = peers
        .map(|peer| format!("{}={}", peer.id, peer.address))
        .collect();
    peers.join(",")
}

/// Returns a manager builder with the peers of `cluster` as its nodes.
pub fn manager(peers: &[Peer], cluster: &str) -> ManagerBuilder {
    let nodes = peers.iter().map(|peer| (peer.id, &*peer.address));
    Manager::builder().nodes(nodes).cluster(cluster)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn argument_round_trips() {
        let peers = ["1=a:1", "2=[::1]:4000"].map(|text| text.parse().expect("a peer"));
        let written = argument(&peers);
        assert_eq!(written, "1=a:1,2=[::1]:4000");
    }
}
