//! An in-memory network whose hosts can crash, restart and hang.

use std::collections::HashMap;
use std::fmt::Debug;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use futures::StreamExt;
use futures::stream::BoxStream;
use gorums_runtime::server::Router;
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Server, Transport};
use tokio::io::DuplexStream;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tokio_stream::wrappers::UnboundedReceiverStream;

/// How many unread bytes a connection holds.
const CONNECTION_BUFFER: usize = 64 * 1024;

/// A method of [`Network`] that starts a replica, for tests that choose their server.
pub type Serve = fn(&Network, u8, Router);

/// The connections that a replica accepts.
type Incoming = BoxStream<'static, io::Result<DuplexStream>>;

/// An in-memory network of replicas, numbered from 1, and their clients.
#[derive(Clone, Debug)]
pub struct Network {
    transport: Transport,
    hosts: Arc<Mutex<HashMap<u8, Host>>>,
    connections: Arc<AtomicUsize>,
}

/// The state of a host. A host without an entry refuses connections.
#[derive(Debug)]
enum Host {
    /// Serves connections.
    Up(Replica),
    /// Existing connections stall, and connection attempts hang.
    Hanging(Replica),
    /// Connection attempts hang.
    Silent,
    /// Accepts connections but never reads or writes.
    Stuck(Vec<DuplexStream>),
}

#[derive(Debug)]
struct Replica {
    accept: mpsc::UnboundedSender<DuplexStream>,
    server: AbortHandle,
    /// Whether the connections are stalled. Dropping the sender closes them.
    hanging: watch::Sender<bool>,
}

impl Network {
    /// Creates an empty network whose clients use `transport`.
    pub fn new(transport: Transport) -> Self {
        Self {
            transport,
            hosts: Arc::default(),
            connections: Arc::default(),
        }
    }

    /// Returns the id of replica `number`.
    pub fn id(number: u8) -> NodeId {
        NodeId::new(number.into())
    }

    /// Returns the address of replica `number`.
    pub fn address(number: u8) -> String {
        format!("10.0.0.{number}:4000")
    }

    /// Starts replica `number`, as a [`Server`] with default options.
    pub fn serve(&self, number: u8, services: impl Into<Router>) {
        self.serve_with(number, Server::new(services.into()));
    }

    /// Like [`serve`](Self::serve), with a window of 1 MiB, which a test can fill quickly.
    pub fn serve_with_small_window(&self, number: u8, services: Router) {
        self.serve_with(number, Server::new(services).window_size(1024 * 1024));
    }

    /// Starts replica `number` as `server`.
    pub fn serve_with(&self, number: u8, server: Server) {
        self.start(number, |incoming| {
            server.serve_connections(incoming, pending())
        });
    }

    /// Starts replica `number`, as a plain tonic server with tonic's defaults. Use it to test
    /// a router in such a server, or to stand in for another implementation.
    pub fn serve_with_tonic(&self, number: u8, services: Router) {
        let server = tonic::transport::Server::builder().add_routes(services.into_routes());
        self.start(number, |incoming| server.serve_with_incoming(incoming));
    }

    fn start<F, E>(&self, number: u8, serve: impl FnOnce(Incoming) -> F)
    where
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: Debug,
    {
        let (accept, accepted) = mpsc::unbounded_channel();
        let server = serve(UnboundedReceiverStream::new(accepted).map(Ok).boxed());
        let server = tokio::spawn(async move {
            server.await.expect("an in-memory listener does not fail");
        });
        let replica = Replica {
            accept,
            server: server.abort_handle(),
            hanging: watch::Sender::new(false),
        };
        self.hosts().insert(number, Host::Up(replica));
    }

    /// Crashes replica `number`: its connections break, and new ones are refused.
    pub fn kill(&self, number: u8) {
        if let Some(Host::Up(replica) | Host::Hanging(replica)) = self.hosts().remove(&number) {
            replica.server.abort();
        }
    }

    /// Breaks the connections of replica `number`, which keeps running.
    pub fn cut(&self, number: u8) {
        if let Some(Host::Up(replica)) = self.hosts().get_mut(&number) {
            replica.hanging = watch::Sender::new(false);
        }
    }

    /// Stalls the connections of replica `number` and makes connection attempts hang.
    pub fn hang(&self, number: u8) {
        let mut hosts = self.hosts();
        if let Some(Host::Up(replica)) = hosts.insert(number, Host::Silent) {
            replica.hanging.send_replace(true);
            hosts.insert(number, Host::Hanging(replica));
        }
    }

    /// Crashes replica `number` and makes connection attempts hang.
    pub fn silence(&self, number: u8) {
        self.kill(number);
        self.hosts().insert(number, Host::Silent);
    }

    /// Makes replica `number` accept connections without ever reading or writing.
    pub fn stick(&self, number: u8) {
        self.kill(number);
        self.hosts().insert(number, Host::Stuck(Vec::new()));
    }

    /// Returns a manager builder for the replicas `1..=replicas`.
    pub fn manager(&self, replicas: u8) -> ManagerBuilder {
        let network = self.clone();
        let builder = Manager::builder()
            .transport(self.transport)
            .connector(move |address| network.clone().connect(address));
        (1..=replicas).fold(builder, |builder, number| {
            builder.node(Self::id(number), Self::address(number))
        })
    }

    /// Returns the number of connections established so far.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }

    /// Connects to the replica at `address`.
    ///
    /// # Errors
    ///
    /// Returns an error if there is no such replica.
    pub async fn connect(self, address: SocketAddr) -> io::Result<DuplexStream> {
        let number = match address {
            SocketAddr::V4(address) => address.ip().octets()[3],
            SocketAddr::V6(_) => return Err(io::ErrorKind::AddrNotAvailable.into()),
        };
        let accepted = match self.hosts().get_mut(&number) {
            Some(Host::Up(replica)) => {
                self.connections.fetch_add(1, Ordering::SeqCst);
                let (client, client_link) = tokio::io::duplex(CONNECTION_BUFFER);
                let (server, server_link) = tokio::io::duplex(CONNECTION_BUFFER);
                let mut hanging = replica.hanging.subscribe();
                tokio::spawn(async move {
                    let (mut client, mut server) = (client_link, server_link);
                    tokio::select! {
                        _ = tokio::io::copy_bidirectional(&mut client, &mut server) => return,
                        // An error means that the sender was dropped with its replica.
                        _ = hanging.wait_for(|hanging| *hanging) => {}
                    }
                    while hanging.changed().await.is_ok() {}
                });
                replica.accept.send(server).ok().map(|()| client)
            }
            Some(Host::Stuck(connections)) => {
                let (client, server) = tokio::io::duplex(CONNECTION_BUFFER);
                connections.push(server);
                Some(client)
            }
            Some(Host::Silent | Host::Hanging(_)) => None,
            None => return Err(io::ErrorKind::ConnectionRefused.into()),
        };
        match accepted {
            Some(client) => Ok(client),
            None => pending().await,
        }
    }

    fn hosts(&self) -> MutexGuard<'_, HashMap<u8, Host>> {
        self.hosts.lock().expect("no test panics with the lock")
    }
}
