//! Converts between the runtime's snapshots and the replies of `Peers`, which all releases of this
//! example serve.

use std::time::SystemTime;

use gorums_runtime::status::{NodeState, NodeStatus, Snapshot};
use gorums_runtime::tonic::Status;

use crate::proto::{Peer, PeersResponse};

pub(crate) fn response(snapshot: Snapshot) -> PeersResponse {
    let peer = |node: NodeStatus| Peer {
        id: node.node_id.get(),
        address: node.address,
        connected: node.state == NodeState::Up,
        since: Some(node.since.into()),
        failure: node
            .failure
            .map_or_else(String::new, |it| it.message().to_owned()),
    };
    let peers = snapshot.nodes.into_iter().map(peer).collect();
    PeersResponse { peers }
}

pub(crate) fn snapshot(response: PeersResponse) -> Snapshot {
    let status = |peer: Peer| {
        let state = if peer.connected {
            NodeState::Up
        } else {
            NodeState::Down
        };
        let since = peer.since.and_then(|since| since.try_into().ok());
        let since = since.unwrap_or_else(SystemTime::now);
        let mut node = NodeStatus::new(peer.id.into(), peer.address, state, since);
        node.failure = (!peer.failure.is_empty()).then(|| Status::unknown(peer.failure));
        node
    };
    response.peers.into_iter().map(status).collect()
}
