//! Makes one attempt to connect to a node.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::sleep;

use super::connector::Connector;
use super::options::ConnectionOptions;
use super::preface::Begun;
use super::resolver::Resolver;
#[cfg(feature = "_tls-any")]
use crate::net::tls::Dialled;
use crate::net::tls::TlsError;
#[cfg(unix)]
use crate::rpc::Address;
use crate::rpc::{NodeAddress, ProvedIdentity};
use crate::util::Mutex;

/// How long an IP address of a name may take before the next one is tried beside it, as RFC 8305 recommends.
const HEAD_START: Duration = Duration::from_millis(250);

/// How to dial a node.
#[derive(Debug)]
pub(super) struct Dial {
    node: NodeAddress,
    timeout: Duration,
    connector: Connector,
    resolver: Resolver,
    reached: Mutex<Option<Reached>>,
    /// How connections are encrypted, if they are.
    #[cfg(feature = "_tls-any")]
    tls: Option<Dialled>,
}

/// A new connection, and its other end.
pub(super) struct Established {
    pub(super) connection: Begun,
    pub(super) address: SocketAddr,
    pub(super) proved: ProvedIdentity,
}

/// The IP address that was connected to last.
#[derive(Clone, Copy, Debug)]
struct Reached {
    address: SocketAddr,
    /// When it is tried among all addresses: first, or last once its connection was given up.
    rank: usize,
}

/// How far an attempt has got with any IP address.
#[derive(Debug, Default)]
struct Stage(AtomicU8);

impl Stage {
    const TLS: u8 = 1;
    const HTTP2: u8 = 2;

    fn reach(&self, stage: u8) {
        self.0.fetch_max(stage, Ordering::Relaxed);
    }

    /// Why the attempt failed if it has taken longer than `timeout`.
    fn late(&self, timeout: Duration) -> io::Error {
        let late = io::ErrorKind::TimedOut;
        match self.0.load(Ordering::Relaxed) {
            Self::HTTP2 => io::Error::new(late, Silent(timeout)),
            Self::TLS => {
                let why = format!("the node did not answer it within {timeout:?}");
                io::Error::new(late, TlsError::Handshake { why })
            }
            _ => io::Error::new(late, format!("not connected within {timeout:?}")),
        }
    }
}

/// The node has accepted a connection, and said nothing on it.
#[derive(Debug, thiserror::Error)]
#[error(
    "the node accepted the connection and sent nothing within {0:?}; check that it serves, and whether it uses TLS"
)]
struct Silent(Duration);

impl Dial {
    pub(super) fn new(node: &NodeAddress, options: &ConnectionOptions) -> Self {
        Self {
            node: node.clone(),
            timeout: options.connect_timeout,
            connector: match &node.address {
                #[cfg(unix)]
                Address::Unix(path) => Connector::unix(path.clone()),
                _ => options.connector.clone(),
            },
            resolver: options.resolver.clone(),
            reached: Mutex::default(),
            #[cfg(feature = "_tls-any")]
            tls: options.tls.clone(),
        }
    }

    /// The IP address that was connected to last. `None` before.
    pub(super) fn reached(&self) -> Option<SocketAddr> {
        self.reached.lock().map(|reached| reached.address)
    }

    /// Tries the address that was reached after all others from now on.
    pub(super) fn give_up(&self) {
        if let Some(reached) = &mut *self.reached.lock() {
            reached.rank = usize::MAX;
        }
    }

    /// Resolves the node's name, and begins HTTP/2 with the first of its IP addresses that does.
    pub(super) async fn once(&self) -> io::Result<Established> {
        let stage = Stage::default();
        let connecting = tokio::time::timeout(self.timeout, self.race(&stage)).await;
        connecting.unwrap_or_else(|_| Err(stage.late(self.timeout)))
    }

    /// Resolves the node's name, within the connect timeout.
    pub(super) async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        tokio::time::timeout(self.timeout, self.resolver.resolve(&self.node.address)).await?
    }

    /// Tries the IP addresses, each as soon as the one before has failed or had its head start.
    async fn race(&self, stage: &Stage) -> io::Result<Established> {
        let addresses = self.resolver.resolve(&self.node.address).await?;
        let several = addresses.len() > 1;
        let mut addresses = self.in_order(addresses).into_iter();
        let mut racing = FuturesUnordered::new();
        let mut failure = None;
        while let Some(address) = addresses.next() {
            racing.push(async move { (address, self.begin(address, stage).await) });
            let is_last = addresses.len() == 0;
            let mut head_start = Box::pin(sleep(HEAD_START));
            while !racing.is_empty() {
                let (address, outcome) = tokio::select! {
                    biased;
                    Some(outcome) = racing.next() => outcome,
                    () = &mut head_start, if !is_last => break,
                };
                match outcome {
                    Ok(connection) => {
                        *self.reached.lock() = Some(Reached { address, rank: 0 });
                        return Ok(connection);
                    }
                    // It says more than that nobody listens at another address.
                    Err(error) if TlsError::is_in(&error) => failure = Some(error),
                    Err(_) if failure.as_ref().is_some_and(TlsError::is_in) => {}
                    Err(error) if several => {
                        let named = format!("{address}: {error}");
                        failure = Some(io::Error::new(error.kind(), named));
                    }
                    Err(error) => failure = Some(error),
                }
                if !is_last {
                    break;
                }
            }
        }
        // The resolver returns at least one address.
        Err(failure.unwrap_or_else(|| io::ErrorKind::NotFound.into()))
    }

    /// The order in which to try the addresses: IPv4 and IPv6 by turns, but first the one that was reached last, or that
    /// one last if it was given up.
    fn in_order(&self, addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
        let is_first_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
        let reached = *self.reached.lock();
        let mut counts = [0; 2];
        let mut ranked: Vec<_> = addresses
            .into_iter()
            .map(|address| {
                let is_second = address.is_ipv6() != is_first_ipv6;
                let count = &mut counts[usize::from(is_second)];
                *count += 1;
                let reached = reached.filter(|reached| reached.address == address);
                let rank = reached.map_or(*count, |reached| reached.rank);
                (rank, is_second, address)
            })
            .collect();
        ranked.sort_by_key(|&(rank, is_second, _)| (rank, is_second));
        ranked.into_iter().map(|(_, _, address)| address).collect()
    }

    /// Connects to `address`, and begins HTTP/2 there.
    async fn begin(&self, address: SocketAddr, stage: &Stage) -> io::Result<Established> {
        let connection = self.connector.connect(address).await?;
        stage.reach(Stage::TLS);
        let proved = ProvedIdentity::default();
        #[cfg(feature = "_tls-any")]
        let (connection, proved) = match &self.tls {
            Some(tls) => tls.shake_hands(connection, &self.node, address).await?,
            None => (connection, proved),
        };
        stage.reach(Stage::HTTP2);
        Ok(Established {
            connection: Begun::begin(connection).await?,
            address,
            proved,
        })
    }
}
