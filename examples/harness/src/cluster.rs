//! An in-process cluster on free ports.

use std::io;
use std::net::TcpListener as Listener;

use futures::{StreamExt, TryStreamExt};
use gorums_runtime::errors::SystemError;
use gorums_runtime::{RunningSystem, Server, System};
use gorums_store::Disk;
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;

use crate::member::builder;
use crate::peer::Peer;

/// A set of members that serve until the value is dropped.
#[derive(Debug)]
pub struct Cluster {
    peers: Vec<Peer>,
    _running: Vec<RunningSystem>,
}

/// The error returned by [`Cluster::start`].
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// A member cannot listen.
    #[error("cannot listen on a free port of 127.0.0.1: {0}")]
    Listen(#[from] io::Error),
    /// A replica failed to start.
    #[error("cannot start a replica: {0}")]
    Replica(String),
    /// A member cannot serve.
    #[error(transparent)]
    System(#[from] SystemError),
}

impl Cluster {
    /// The cluster name of the members, which their clients need too.
    pub const NAME: &str = "local";

    /// Starts members 1 to `n`. `replica` builds each member's services from its system and an
    /// in-memory disk.
    ///
    /// # Errors
    ///
    /// See [`ClusterError`].
    pub async fn start<S: Into<Server>, E: std::fmt::Display>(
        n: u32,
        replica: impl Fn(&System, Disk) -> Result<S, E>,
    ) -> Result<Self, ClusterError> {
        // Bind first, because each member needs the addresses of all.
        let listeners = (1..=n).map(|_| Listener::bind("127.0.0.1:0"));
        let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
        let peers = (1..).zip(&listeners).map(|(id, listener)| {
            let address = listener.local_addr()?.to_string();
            Ok(Peer { id, address })
        });
        let peers = peers.collect::<io::Result<Vec<_>>>()?;
        let mut running = Vec::new();
        for (peer, listener) in peers.iter().zip(listeners) {
            listener.set_nonblocking(true)?;
            let connections = TcpListenerStream::new(TcpListener::from_std(listener)?);
            let connections = connections.inspect_ok(|connection| {
                // Nagle's algorithm would delay small replies.
                let _ = connection.set_nodelay(true);
            });
            let members = peers.iter().map(|peer| (peer.id, &*peer.address));
            let system = builder(peer.id, members).cluster(Self::NAME);
            let system = system.accept(connections.boxed()).await?;
            let services = replica(&system, Disk::in_memory());
            let services = services.map_err(|error| ClusterError::Replica(error.to_string()))?;
            running.push(system.serve(services)?);
        }
        Ok(Self {
            peers,
            _running: running,
        })
    }

    /// Returns the members' ids and addresses.
    pub fn peers(&self) -> &[Peer] {
        &self.peers
    }
}
