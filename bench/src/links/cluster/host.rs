//! A replica behind a link, which can crash and restart.

use std::future::pending;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};

use futures::FutureExt;
use futures::channel::mpsc;
use gorums_runtime::testing::{Link, Socket};
use tokio::task::JoinSet;
use tonic::transport::server::TcpIncoming;

use super::proxy::Proxy;
use super::replica::{gorums_server, tonic_server};
use super::setup::{LinkSpec, Network, Setup};
use crate::error::Error;

pub(crate) struct Host {
    /// The address that clients dial. On the simulated network it only identifies the host.
    pub(crate) address: SocketAddr,
    pub(crate) port: Arc<SimulatedPort>,
    setup: Setup,
    link: LinkSpec,
    /// The server and its proxy. Their errors appear as failed calls.
    tasks: JoinSet<()>,
}

impl Host {
    /// Starts one host behind each link.
    pub(crate) async fn start_all(setup: Setup, links: [LinkSpec; 3]) -> Result<Vec<Self>, Error> {
        let mut hosts = Vec::new();
        for (number, link) in (1..).zip(links) {
            let mut host = Self {
                address: (Ipv4Addr::LOCALHOST, number).into(),
                port: Arc::new(SimulatedPort::new(link)),
                setup,
                link,
                tasks: JoinSet::new(),
            };
            host.start().await?;
            hosts.push(host);
        }
        Ok(hosts)
    }

    /// Starts the server. Over TCP, this changes the host's address.
    pub(crate) async fn start(&mut self) -> Result<(), Error> {
        match self.setup.network {
            Network::Simulated => self.serve_simulated(),
            Network::Tcp => {
                let server = self.serve_tcp().await?;
                let proxy = Proxy::bind(server, self.link).map_err(Error::Loopback)?;
                self.address = proxy.address().map_err(Error::Loopback)?;
                self.tasks.spawn(proxy.run());
            }
        }
        Ok(())
    }

    /// Breaks all connections and refuses new ones.
    pub(crate) async fn crash(&mut self) {
        self.tasks.shutdown().await;
        self.port.link.reset();
    }

    fn serve_simulated(&mut self) {
        let incoming = self.port.listen();
        if self.setup.system.transport().is_some() {
            let serving = gorums_server(self.setup).serve_connections(incoming, pending());
            self.tasks.spawn(serving.map(drop));
        } else {
            let serving = tonic_server(self.setup).serve_with_incoming(incoming);
            self.tasks.spawn(serving.map(drop));
        }
    }

    async fn serve_tcp(&mut self) -> Result<SocketAddr, Error> {
        let any_port = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        if self.setup.system.transport().is_some() {
            let server = gorums_server(self.setup)
                .bind(&any_port.to_string())
                .await?;
            let address = server.address();
            self.tasks.spawn(server.serve().map(drop));
            Ok(address)
        } else {
            let incoming = TcpIncoming::bind(any_port).map_err(Error::Loopback)?;
            let address = incoming.local_addr().map_err(Error::Loopback)?;
            let incoming = incoming.with_nodelay(Some(true));
            let serving = tonic_server(self.setup).serve_with_incoming(incoming);
            self.tasks.spawn(serving.map(drop));
            Ok(address)
        }
    }
}

/// A port at the far end of a simulated link.
pub(crate) struct SimulatedPort {
    link: Link,
    listener: Mutex<Option<mpsc::UnboundedSender<io::Result<Socket>>>>,
}

impl SimulatedPort {
    fn new(link: LinkSpec) -> Self {
        Self {
            link: Link::new()
                .with_rate(link.bits_per_second)
                .with_delay(link.one_way),
            listener: Mutex::default(),
        }
    }

    /// Accepts connections until the returned stream is dropped.
    fn listen(&self) -> mpsc::UnboundedReceiver<io::Result<Socket>> {
        let (listener, incoming) = mpsc::unbounded();
        *self.listener.lock().unwrap_or_else(PoisonError::into_inner) = Some(listener);
        incoming
    }

    pub(crate) fn connect(&self) -> io::Result<Socket> {
        let (client, server) = self.link.connect();
        let listener = self.listener.lock().unwrap_or_else(PoisonError::into_inner);
        match &*listener {
            Some(listener) if listener.unbounded_send(Ok(server)).is_ok() => Ok(client),
            _ => Err(io::ErrorKind::ConnectionRefused.into()),
        }
    }
}
