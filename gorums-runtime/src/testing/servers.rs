//! In-memory servers behind simulated links.

use std::collections::BTreeMap;
use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;
use std::{fmt, io, panic};

use tokio::task::{AbortHandle, JoinHandle};
use tokio_util::sync::CancellationToken;

use super::link::{Link, Socket};
use super::network::{self, Network};
use crate::client::manager::ManagerBuilder;
use crate::rpc::NodeId;
use crate::server::service::Servable;
use crate::server::{Server, ServerError};
use crate::util::Mutex;

/// In-memory servers, each behind a [`Link`]. Use this instead of [`replicas`](super::replicas) to
/// choose the links, or the options of servers and managers.
///
/// Clones refer to the same servers. They run until all clones and all their
/// [clients](Self::client) are dropped. Clients have no IP address, so the limits per client and
/// per address do not apply.
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # use register::register_gorums::{RegisterReplica, RegisterReplicaServer};
/// use std::time::Duration;
///
/// use gorums_runtime::testing::{Link, Servers};
/// use gorums_runtime::{NodeId, Transport};
///
/// # async fn example<Replica: RegisterReplica>(replica: fn() -> Replica) -> Result<(), Box<dyn std::error::Error>> {
/// let links = [1, 1, 40].map(|ms| Link::new().with_delay(Duration::from_millis(ms)));
/// let servers = Servers::start(links.map(|link| (RegisterReplicaServer::new(replica()), link)));
/// let manager = servers.client().transport(Transport::Grpc).connect().await?;
/// servers.kill(NodeId::new(1));
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Servers {
    network: Network,
    hosts: Arc<BTreeMap<NodeId, Host>>,
}

struct Host {
    link: Link,
    stop: CancellationToken,
    abort: AbortHandle,
    task: Mutex<Option<JoinHandle<Result<(), ServerError>>>>,
}

impl Servers {
    /// Starts the servers with the ids 1, 2, 3 and so on. A server is a generated replica server, a
    /// [`Router`](crate::server::Router) or a [`Server`]. Give each server its own link, and keep a
    /// clone to pause or reset it later.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    pub fn start(servers: impl IntoIterator<Item = (impl Servable<Server>, Link)>) -> Self {
        let network = Network::new();
        let mut hosts = BTreeMap::new();

        for (id, (server, link)) in (1..).map(NodeId::new).zip(servers) {
            let stop = CancellationToken::new();
            let incoming = network.listen(id);
            let stopped = stop.clone().cancelled_owned();
            let server = server.into_service();
            if let Err(error) = server.check_guards() {
                panic!("{error}");
            }
            let task = tokio::spawn(server.serve_connections(incoming, stopped));

            let host = Host {
                link,
                stop,
                abort: task.abort_handle(),
                task: Mutex::new(Some(task)),
            };
            hosts.insert(id, host);
        }

        let hosts = Arc::new(hosts);
        Self { network, hosts }
    }

    /// Returns a builder for a manager whose nodes are all the servers.
    pub fn client(&self) -> ManagerBuilder {
        let servers = self.clone();
        network::manager_of(self.hosts.keys().copied())
            .connector(move |address| ready(servers.connect_to(address)))
    }

    /// Opens a connection to a server over any link, for a [connector](ManagerBuilder::connector)
    /// of your own or another HTTP/2 client.
    ///
    /// # Errors
    ///
    /// `ConnectionRefused` if the server does not exist or has stopped listening.
    pub fn connect(&self, id: NodeId, link: &Link) -> io::Result<Socket> {
        self.network.dial(id, link)
    }

    fn connect_to(&self, address: SocketAddr) -> io::Result<Socket> {
        let id = network::host(address)?;
        let host = self
            .hosts
            .get(&id)
            .ok_or(io::ErrorKind::ConnectionRefused)?;
        self.connect(id, &host.link)
    }

    /// Kills a server: all connections on its link are reset, and it refuses new ones. Running
    /// handlers may continue, but cannot send anything. Does nothing if there is no such server.
    pub fn kill(&self, id: NodeId) {
        if let Some(host) = self.hosts.get(&id) {
            host.abort.abort();
            self.network.disconnect(id);
            host.link.reset();
        }
    }

    pub(super) fn kill_all(&self) {
        for &id in self.hosts.keys() {
            self.kill(id);
        }
    }

    /// Starts a graceful shutdown of a server at once, and returns a future that waits for its end.
    /// The future is ready immediately if there is no such server, or if an earlier call has
    /// started its shutdown.
    ///
    /// # Errors
    ///
    /// If the server fails.
    pub fn shutdown(&self, id: NodeId) -> impl Future<Output = Result<(), ServerError>> + use<> {
        let task = match self.hosts.get(&id) {
            Some(host) => {
                host.stop.cancel();
                host.task.lock().take()
            }
            None => None,
        };

        async {
            let Some(task) = task else { return Ok(()) };
            match task.await {
                Ok(served) => served,
                Err(error) if error.is_panic() => panic::resume_unwind(error.into_panic()),
                Err(_killed) => Ok(()),
            }
        }
    }
}

impl fmt::Debug for Servers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Servers").field(&self.hosts.keys()).finish()
    }
}
