//! The in-memory network under [`Servers`](crate::testing::Servers) and
//! [`Systems`](crate::testing::Systems).

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio_stream::wrappers::UnboundedReceiverStream;

use super::link::{Link, Socket};
use crate::client::manager::{Manager, ManagerBuilder};
use crate::rpc::NodeId;
use crate::util::Mutex;

/// The class E range, which is reserved and never routed.
const ADDRESS_PREFIX: u32 = 0xf000_0000;

/// The port of every host. Hosts differ only in their IP addresses.
const PORT: u16 = 1;

/// Returns the address of an in-memory host.
pub(super) fn address(id: NodeId) -> SocketAddr {
    (Ipv4Addr::from_bits(ADDRESS_PREFIX | id.get()), PORT).into()
}

/// Returns the in-memory host at `address`.
pub(super) fn host(address: SocketAddr) -> io::Result<NodeId> {
    let IpAddr::V4(ip) = address.ip() else {
        return Err(io::ErrorKind::AddrNotAvailable.into());
    };
    Ok(NodeId::new(ip.to_bits() & !ADDRESS_PREFIX))
}

/// Returns a builder for a manager whose nodes are in-memory hosts. It still needs a connector.
pub(super) fn manager_of(hosts: impl Iterator<Item = NodeId>) -> ManagerBuilder {
    Manager::builder().nodes(hosts.map(|id| (id, address(id).to_string())))
}

/// Listening hosts, and a [`Link`] between each pair of hosts. Clones refer to the same network.
#[derive(Clone)]
pub(super) struct Network(Arc<Shared>);

/// Lock order: `listeners`, then `links`.
struct Shared {
    listeners: Mutex<BTreeMap<NodeId, mpsc::UnboundedSender<io::Result<Socket>>>>,
    /// Keyed by the lower id, then the higher id.
    links: Mutex<BTreeMap<(NodeId, NodeId), Link>>,
    healed: Notify,
    /// Runs the links, so that they share one clock and outlive the runtimes of hosts.
    runtime: Handle,
}

impl Network {
    pub(super) fn new() -> Self {
        Self(Arc::new(Shared {
            listeners: Mutex::default(),
            links: Mutex::default(),
            healed: Notify::new(),
            runtime: Handle::current(),
        }))
    }

    /// Returns the incoming connections of host `id`.
    pub(super) fn listen(&self, id: NodeId) -> UnboundedReceiverStream<io::Result<Socket>> {
        let (listener, incoming) = mpsc::unbounded_channel();
        self.0.listeners.lock().insert(id, listener);
        UnboundedReceiverStream::new(incoming)
    }

    /// Resets the connections of host `id`, and refuses new connections to it.
    pub(super) fn disconnect(&self, id: NodeId) {
        self.0.listeners.lock().remove(&id);
        for (&(low, high), link) in self.0.links.lock().iter() {
            if low == id || high == id {
                link.reset();
            }
        }
    }

    /// Returns the link between two hosts, with `from` as its near host.
    pub(super) fn link(&self, from: NodeId, to: NodeId) -> Link {
        if from > to {
            return self.link(to, from).reversed();
        }
        self.0.links.lock().entry((from, to)).or_default().clone()
    }

    /// Resumes all links and removes their delays.
    pub(super) fn heal(&self) {
        for link in self.0.links.lock().values() {
            for direction in [link, &link.reversed()] {
                direction.set_delay(Duration::ZERO);
                direction.set_paused(false);
            }
        }
        self.0.healed.notify_waiters();
    }

    /// Makes `manager` connect over this network as host `id`.
    pub(super) fn attach(&self, id: NodeId, manager: ManagerBuilder) -> ManagerBuilder {
        let network = self.clone();
        manager.connector(move |address| network.clone().connect(id, address))
    }

    async fn connect(self, from: NodeId, address: SocketAddr) -> io::Result<Socket> {
        let to = host(address)?;
        let link = self.link(from, to);

        loop {
            let healed = self.0.healed.notified();
            if !link.is_paused() && !link.reversed().is_paused() {
                break;
            }
            healed.await;
        }

        self.dial(to, &link)
    }

    /// Opens a connection to host `to` over `link`.
    pub(super) fn dial(&self, to: NodeId, link: &Link) -> io::Result<Socket> {
        let listeners = self.0.listeners.lock();
        let listener = listeners.get(&to).ok_or(io::ErrorKind::ConnectionRefused)?;

        let _runtime = self.0.runtime.enter();
        let (client, server) = link.connect();
        listener
            .send(Ok(server))
            .map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(client)
    }
}
