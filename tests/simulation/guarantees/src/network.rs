//! Names, addresses and links. The addresses exist only here: on real sockets, each connection is a
//! loopback pair.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use gorums_runtime::NodeId;
use gorums_runtime::simulation::Gate;
use gorums_runtime::testing::Link;
use tokio::net::TcpStream;

use crate::connection::{Connection, Io, Socket};
use crate::dns::Dns;
use crate::scenario::{Feature, Mode, Scenario, log_uniform};

/// The longest time that a message takes on a working link, queueing included.
pub(crate) const MAX_TRANSIT: Duration = Duration::from_secs(3);

/// The second node of server 1; see [`Feature::Aliases`].
pub(crate) const ALIAS: NodeId = NodeId::new(9);
pub(crate) const ALIAS_NAME: &str = "alias.sim.test:4000";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Host {
    Server(u32),
    Client(u32),
}

pub(crate) type Listener = UnboundedReceiver<io::Result<Socket>>;

#[derive(Default)]
pub(crate) struct Network {
    pub(crate) hosts: Vec<Host>,
    links: BTreeMap<(Host, Host), Link>,
    names: BTreeMap<Host, String>,
    addresses: BTreeMap<Host, SocketAddr>,
    assigned_addresses: u8,
    /// The addresses at which a connection attempt gets no response, each after the given time.
    pub(crate) silent_addresses: BTreeMap<SocketAddr, Duration>,
    pub(crate) dns: Dns,
    listeners: BTreeMap<SocketAddr, (Host, UnboundedSender<io::Result<Socket>>)>,
    pub(crate) connections: Vec<Arc<Connection>>,
}

impl Network {
    pub(crate) fn new(scenario: &Scenario, rng: &mut Rng) -> Self {
        let servers = (1..=scenario.servers).map(Host::Server);
        let hosts: Vec<_> = servers
            .chain((1..=scenario.clients).map(Host::Client))
            .collect();
        let mut network = Self::default();
        for (index, &host) in hosts.iter().enumerate() {
            network.assign_address(host);
            for &peer in &hosts[..=index] {
                let link = draw_link(scenario, rng);
                network.links.insert((peer, host), link.reversed());
                network.links.insert((host, peer), link);
            }
        }
        Self { hosts, ..network }
    }

    pub(crate) fn link(&self, from: Host, to: Host) -> Link {
        self.links[&(from, to)].clone()
    }

    /// Resets the connections of `host`, and refuses new ones.
    pub(crate) fn disconnect(&mut self, host: Host) {
        self.listeners.remove(&self.addresses[&host]);
        for &peer in &self.hosts {
            self.link(host, peer).reset();
        }
    }

    pub(crate) fn name(&self, server: u32) -> String {
        self.names[&Host::Server(server)].clone()
    }

    /// Gives `host` a new name and IP address.
    pub(crate) fn assign_address(&mut self, host: Host) {
        let number = self.assign_ip_address(host);
        self.names
            .insert(host, format!("host-{number}.sim.test:4000"));
        self.update_dns(host);
    }

    /// Gives `host` a new IP address, and removes its name from DNS. Returns the old address.
    pub(crate) fn move_host(&mut self, host: Host) -> SocketAddr {
        let old = self.addresses[&host];
        self.assign_ip_address(host);
        self.dns.records.remove(&self.names[&host]);
        old
    }

    /// Returns the last byte of the new address.
    fn assign_ip_address(&mut self, host: Host) -> u8 {
        self.assigned_addresses += 1;
        let number = self.assigned_addresses;
        self.addresses
            .insert(host, ([192, 0, 2, number], 4000).into());
        number
    }

    /// Swaps two IP addresses, and leaves DNS as it is.
    pub(crate) fn swap_addresses(&mut self, a: Host, b: Host) {
        let swapped = [(a, self.addresses[&b]), (b, self.addresses[&a])];
        self.addresses.extend(swapped);
    }

    pub(crate) fn update_dns(&mut self, host: Host) {
        let address = self.addresses[&host];
        self.dns.records.insert(self.names[&host].clone(), address);
        if host == Host::Server(1) {
            self.dns.records.insert(ALIAS_NAME.to_owned(), address);
        }
    }

    /// Returns whether the last answer that `process` has got for `server` is still right.
    pub(crate) fn knows_address(&self, process: usize, server: u32) -> bool {
        let answer = self.dns.answers.get(&(process, self.name(server)));
        answer == Some(&self.addresses[&Host::Server(server)])
    }

    pub(crate) fn forget_address(&mut self, process: usize, server: u32) {
        self.dns.answers.remove(&(process, self.name(server)));
    }

    pub(crate) fn listen(&mut self, host: Host) -> Listener {
        let (queue, listener) = unbounded();
        self.listeners.insert(self.addresses[&host], (host, queue));
        listener
    }

    /// Opens a connection. Its source port is its index in `connections`, until the ports wrap
    /// around.
    pub(crate) fn connect(
        &mut self,
        from: Host,
        to: SocketAddr,
        mode: Mode,
        server_gate: Gate,
    ) -> io::Result<Socket> {
        let refused = io::ErrorKind::ConnectionRefused;
        let listener = self.listeners.get(&to);
        let (host, queue) = listener.filter(|(_, it)| !it.is_closed()).ok_or(refused)?;
        let sockets: [Io; 2] = match mode {
            Mode::Simulated => {
                let (client, server) = self.link(from, *host).connect();
                [Box::pin(client), Box::pin(server)]
            }
            Mode::Real => {
                let (client, server) = loopback_pair()?;
                [Box::pin(client), Box::pin(server)]
            }
        };
        let index = self.connections.len();
        let source = SocketAddr::new(self.addresses[&from].ip(), index as u16);
        let connection = Connection::new(index, from, *host);
        let (client, server) = connection.ends(sockets, source, server_gate);
        self.connections.push(connection);
        queue.unbounded_send(Ok(server)).or(Err(refused))?;
        Ok(client)
    }

    pub(crate) fn working_connections(&self) -> Vec<Arc<Connection>> {
        let connections = self.connections.iter();
        connections.filter(|it| it.is_working()).cloned().collect()
    }
}

fn draw_link(scenario: &Scenario, rng: &mut Rng) -> Link {
    let mut link = Link::new();
    if scenario.has(Feature::DelayedLinks) {
        // A connection has to outlast its handshakes.
        let max_millis = if scenario.has(Feature::ShortAges) {
            3
        } else {
            50
        };
        link = link.with_delay(Duration::from_millis(log_uniform(max_millis, rng) as u64));
    }
    if scenario.has(Feature::NarrowLinks) {
        // The slowest link carries a run's whole payload budget in about two seconds.
        let min_megabits = if scenario.has(Feature::LargePayloads) {
            100
        } else {
            16
        };
        link = link.with_rate((min_megabits * 1_000_000) << rng.u32(..4));
    }
    if scenario.has(Feature::VariedBuffers) {
        link = link.with_buffer(1 << rng.u32(10..=22));
    }
    if scenario.has(Feature::SplitWrites) {
        link = link.with_random_splits(rng.u64(..));
    }
    link
}

fn loopback_pair() -> io::Result<(TcpStream, TcpStream)> {
    let register = |stream: std::net::TcpStream| {
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        TcpStream::from_std(stream)
    };
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let client = std::net::TcpStream::connect(listener.local_addr()?)?;
    let (server, _) = listener.accept()?;
    Ok((register(client)?, register(server)?))
}
