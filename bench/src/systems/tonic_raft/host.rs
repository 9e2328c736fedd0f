//! Many groups on tonic's own server, which has none of our connection handling.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use gorums_runtime::Server;
use gorums_runtime::server::{Groups, Router, recommended_server};
use harness::peer::Peer;
use openraft::{Config, Raft};
use openraft_kv::{Log, StateMachine, Types};
use tokio::net::TcpListener;
use tonic::transport::server::TcpIncoming;

use super::network::{Connections, Network};
use super::service::{Replica, Service};
use crate::client::tuned_endpoint;
use crate::tonic_raft::tonic_raft_server::TonicRaftServer;
use crate::tonic_raft::writes_gorums::WritesReplicaServer;

/// A process's members, and the connections that they share.
pub(crate) struct Host {
    id: u64,
    groups: Groups<Replica>,
    connections: Arc<BTreeMap<u64, Connections>>,
}

impl Host {
    /// Serves the other processes, with our window and frame sizes and without a limit on streams.
    pub(crate) async fn listen(
        id: u32,
        peers: &[Peer],
    ) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let own = peers.iter().find(|peer| peer.id == id);
        let own = own.ok_or_else(|| format!("--tonic-peers lacks the id {id}"))?;
        let listener = TcpListener::bind(&own.address).await?;

        let groups = Groups::new();
        let served = recommended_server(tonic::transport::Server::builder())
            .max_concurrent_streams(None)
            .add_service(TonicRaftServer::new(Service::Sharded(groups.clone())))
            .serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true)));
        tokio::spawn(served);

        let mut connections = BTreeMap::new();
        for peer in peers {
            let endpoint = tuned_endpoint(&peer.address)?;
            let entries = endpoint.connect_lazy();
            let control = endpoint.connect_lazy();
            connections.insert(peer.id.into(), Connections { entries, control });
        }

        Ok(Self {
            id: id.into(),
            groups,
            connections: Arc::new(connections),
        })
    }

    /// Starts the member of `group`.
    pub(crate) async fn start(
        &self,
        group: u64,
        config: Config,
    ) -> Result<Raft<Types, StateMachine>, Box<dyn Error + Send + Sync>> {
        let connections = Arc::clone(&self.connections);
        let network = Network::Sharded { group, connections };
        let machine = StateMachine::with_scaled_snapshots();
        let raft = Raft::new(self.id, config.into(), network, Log::default(), machine).await?;

        self.groups.insert(group, Replica(raft.clone()));
        Ok(raft)
    }

    /// Builds a server for node streams, so that both transports have the same clients.
    pub(crate) fn server_for_clients(&self) -> Server {
        Server::new(Router::new().add_replica(WritesReplicaServer::groups(&self.groups)))
    }
}
