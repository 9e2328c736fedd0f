//! A plain tonic transport for openraft: streams for entries and heartbeats, and unary calls for
//! everything else. It merges, encodes and appends requests as `gorums-openraft` does, so that only
//! the RPC layer differs.

mod heartbeats;
mod host;
mod network;
mod service;
mod wire;

use std::collections::BTreeMap;
use std::error::Error;

use gorums_runtime::server::Router;
use gorums_runtime::{Server, System};
use openraft::{BasicNode, Config, Raft};
use openraft_kv::{Log, StateMachine, config};

use crate::tonic_raft::tonic_raft_server::TonicRaftServer;
use crate::tonic_raft::writes_gorums::WritesReplicaServer;
pub(super) use host::Host;
use network::Network;
pub(super) use network::channel;
use service::{Replica, Service};

/// Builds the server of a replica with a single group.
pub(super) async fn serve(system: &System) -> Result<Server, Box<dyn Error + Send + Sync>> {
    let id = system.id().get().into();
    let configuration = system.configuration();
    let nodes = configuration.nodes();
    let nodes = nodes.map(|node| (node.id().get().into(), BasicNode::new(node.address())));
    let nodes: BTreeMap<u64, BasicNode> = nodes.collect();
    let leads = nodes.keys().next() == Some(&id);
    // Clients do not follow leader changes, so avoid elections caused by machine load.
    let config = Config {
        enable_elect: leads,
        ..config()
    };
    let log = Log::default();
    let machine = StateMachine::with_scaled_snapshots();
    let raft = Raft::new(id, config.into(), Network::Single, log, machine).await?;
    if leads {
        raft.initialize(nodes).await?;
    }
    let replica = Replica(raft);
    let services = Router::new()
        .add_unguarded_service(TonicRaftServer::new(Service::Single(replica.clone())))
        .add_replica(WritesReplicaServer::new(replica));
    Ok(Server::new(services))
}
