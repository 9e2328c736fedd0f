//! One connection attempt, which races a node's IP addresses (Happy Eyeballs, RFC 8305).

use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::{self, FuturesUnordered};
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_stream::wrappers::WatchStream;

use super::connector::Connector;
use super::last_answers::Renewal;
use super::lookup::NO_ANSWER;
use super::opening::OpeningBytes;
use super::options::ConnectionOptions;
use super::preface::PrefacedIo;
use super::resolver::Resolver;
use crate::net::io::PingSettings;
use crate::net::tls::TlsError;
#[cfg(feature = "_tls-any")]
use crate::net::tls::{ClientTls, Verify};
#[cfg(unix)]
use crate::rpc::Address;
use crate::rpc::{NodeAddress, ProvedIdentity};
use crate::util::{Flag, Mutex};

/// The delay before the next IP address is tried in parallel, as RFC 8305 recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// The settings and address preference for dialling one node.
#[derive(Debug)]
pub(super) struct Dial {
    node: NodeAddress,
    timeout: Duration,
    keep_alive: Option<PingSettings>,
    silence_interval: Option<Duration>,
    connector: Connector,
    resolver: Resolver,
    /// The latest result of [`resolve`](Self::resolve).
    resolved: watch::Sender<Vec<SocketAddr>>,
    last_address: Mutex<Option<LastAddress>>,
    #[cfg(feature = "_tls-any")]
    tls: Option<ClientTls>,
}

/// A new connection, with the peer's address and proved identity.
pub(super) struct Established {
    pub(super) connection: PrefacedIo,
    pub(super) address: SocketAddr,
    pub(super) proved: ProvedIdentity,
}

/// The IP address of the most recent connection.
#[derive(Clone, Debug)]
struct LastAddress {
    address: SocketAddr,
    /// Set if the connection went silent or was aborted. The address is then tried last instead of
    /// first.
    is_demoted: Arc<Flag>,
}

/// The furthest stage that an attempt has reached on any IP address.
#[derive(Debug, Default)]
struct Stage(AtomicU8);

impl Stage {
    const TCP: u8 = 1;
    const TLS: u8 = 2;
    const PREFACE: u8 = 3;

    fn reach(&self, stage: u8) {
        self.0.fetch_max(stage, Ordering::Relaxed);
    }

    /// Returns the timeout error for the current stage.
    fn timed_out(&self, timeout: Duration) -> io::Error {
        let timed_out = io::ErrorKind::TimedOut;
        match self.0.load(Ordering::Relaxed) {
            Self::PREFACE => io::Error::new(timed_out, PrefaceTimeout(timeout)),
            Self::TLS => {
                let why = format!("{} {timeout:?}", TlsError::NO_RESPONSE);
                io::Error::new(timed_out, TlsError::Handshake { why })
            }
            Self::TCP => io::Error::new(timed_out, format!("not connected within {timeout:?}")),
            _ => {
                let message = format!("not connected within {timeout:?}: {NO_ANSWER}");
                io::Error::new(timed_out, message)
            }
        }
    }
}

/// The node accepted the connection but sent no preface.
#[derive(Debug, thiserror::Error)]
#[error(
    "the node accepted the connection and sent nothing within {0:?}; check that its server is running, and whether it uses TLS"
)]
struct PrefaceTimeout(Duration);

impl Dial {
    pub(super) fn new(node: &NodeAddress, options: &ConnectionOptions) -> Self {
        Self {
            node: node.clone(),
            timeout: options.connect_timeout,
            keep_alive: options.keep_alive,
            silence_interval: options.silence_interval,
            connector: match &node.address {
                #[cfg(unix)]
                Address::Unix(path) if !options.is_in_process => Connector::unix(path.clone()),
                _ => options.connector.clone(),
            },
            resolver: options.resolver.clone(),
            resolved: watch::Sender::default(),
            last_address: Mutex::default(),
            #[cfg(feature = "_tls-any")]
            tls: options.tls.clone().map(|tls| match tls.verify {
                Verify::Host if node.is_id_given => ClientTls {
                    verify: Verify::HostAndId,
                    ..tls
                },
                _ => tls,
            }),
        }
    }

    /// Returns the IP address of the most recent connection, if any.
    pub(super) fn last_address(&self) -> Option<SocketAddr> {
        self.last_address.lock().as_ref().map(|last| last.address)
    }

    /// Makes later attempts try the most recent address last.
    pub(super) fn demote_last_address(&self) {
        if let Some(last) = &*self.last_address.lock() {
            last.is_demoted.set();
        }
    }

    /// Resolves the node's name, and returns the first connection that completes the preface.
    pub(super) async fn connect(&self, opening: &OpeningBytes) -> io::Result<Established> {
        let stage = Stage::default();
        let outcome = tokio::time::timeout(self.timeout, self.follow(opening, &stage)).await;
        outcome.unwrap_or_else(|_| Err(stage.timed_out(self.timeout)))
    }

    /// Returns whether the host at `address` reacts to a new connection within the connect timeout.
    /// A server that is draining or full reacts by refusing it.
    pub(super) async fn is_answered(&self, address: SocketAddr, opening: &OpeningBytes) -> bool {
        use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};

        let stage = Stage::default();
        let connecting = self.connect_to(address, opening, &stage);
        match tokio::time::timeout(self.timeout, connecting).await {
            Ok(Ok(_)) => true,
            Ok(Err(error)) => matches!(
                error.kind(),
                ConnectionAborted | ConnectionRefused | ConnectionReset
            ),
            Err(_) => false,
        }
    }

    /// Resolves the node's name, within the connect timeout.
    pub(super) async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        let address = &self.node.address;
        let addresses = self.resolver.resolve_within(address, self.timeout).await?;
        self.resolved.send_replace(addresses.clone());
        Ok(addresses)
    }

    /// Races the node's addresses. Starts over if a later lookup has none of them, or if they are
    /// stale and the next answer has another.
    async fn follow(&self, opening: &OpeningBytes, stage: &Stage) -> io::Result<Established> {
        let answer = self.resolver.resolve(&self.node.address).await?;
        stage.reach(Stage::TCP);

        let mut addresses = answer.addresses;
        let mut renewal = pin!(stream::iter(answer.renewal).then(Renewal::next_answer));
        loop {
            let is_dialled = |address: &SocketAddr| addresses.contains(address);
            let mut moves = WatchStream::from_changes(self.resolved.subscribe())
                .filter(|new| ready(!new.iter().any(is_dialled)));
            let mut renewed = renewal
                .as_mut()
                .filter(|new| ready(!new.iter().all(is_dialled)));

            addresses = tokio::select! {
                biased;
                outcome = self.race(&addresses, opening, stage) => return outcome,
                Some(new) = moves.next() => new,
                Some(new) = renewed.next() => new,
            };
        }
    }

    /// Races the IP addresses. Each starts when the previous one fails, or after [`ATTEMPT_DELAY`].
    async fn race(
        &self,
        addresses: &[SocketAddr],
        opening: &OpeningBytes,
        stage: &Stage,
    ) -> io::Result<Established> {
        let has_several = addresses.len() > 1;
        let mut addresses = self.sort_addresses(addresses.to_vec()).into_iter();
        let mut racing = FuturesUnordered::new();
        let mut failure = None;

        while let Some(address) = addresses.next() {
            racing.push(async move { (address, self.connect_to(address, opening, stage).await) });
            let is_last = addresses.len() == 0;
            let mut attempt_delay = Box::pin(sleep(ATTEMPT_DELAY));

            while !racing.is_empty() {
                let (address, outcome) = tokio::select! {
                    biased;
                    Some(outcome) = racing.next() => outcome,
                    () = &mut attempt_delay, if !is_last => break,
                };

                match outcome {
                    Ok(established) => return Ok(self.select(established)),
                    // A TLS error is more informative than a refused connection at another address.
                    Err(error) if TlsError::is_in(&error) => failure = Some(error),
                    Err(_) if failure.as_ref().is_some_and(TlsError::is_in) => {}
                    Err(error) if has_several => {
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

    /// Adopts the winner of the race.
    fn select(&self, mut established: Established) -> Established {
        let is_demoted = Arc::default();
        if let Some(interval) = self.silence_interval {
            let connection = &mut established.connection;
            connection.detect_silence(interval, Arc::clone(&is_demoted));
        }

        *self.last_address.lock() = Some(LastAddress {
            address: established.address,
            is_demoted,
        });
        established
    }

    /// Interleaves IPv4 and IPv6 addresses. The most recently used address goes first, or last if
    /// it was demoted.
    fn sort_addresses(&self, addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
        let is_first_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
        let last = self.last_address.lock().clone();

        // An address is ranked by its position within its family, from 1 on. On a tie, the family
        // of the resolver's first address wins.
        let mut ipv4_count = 0;
        let mut ipv6_count = 0;
        let mut ranked = Vec::with_capacity(addresses.len());
        for address in addresses {
            let count = match address {
                SocketAddr::V4(_) => &mut ipv4_count,
                SocketAddr::V6(_) => &mut ipv6_count,
            };
            *count += 1;

            let rank = match last.as_ref().filter(|last| last.address == address) {
                Some(last) if last.is_demoted.is_set() => usize::MAX,
                Some(_) => 0,
                None => *count,
            };
            let is_second_family = address.is_ipv6() != is_first_ipv6;
            ranked.push((rank, is_second_family, address));
        }

        ranked.sort_by_key(|&(rank, is_second_family, _)| (rank, is_second_family));
        ranked.into_iter().map(|(_, _, address)| address).collect()
    }

    /// Connects to `address`, and performs the TLS handshake and the preface.
    async fn connect_to(
        &self,
        address: SocketAddr,
        opening: &OpeningBytes,
        stage: &Stage,
    ) -> io::Result<Established> {
        let connection = self.connector.connect(address).await?;

        stage.reach(Stage::TLS);
        let proved = ProvedIdentity::default();
        #[cfg(feature = "_tls-any")]
        let (connection, proved) = match &self.tls {
            Some(tls) => tls.handshake(connection, &self.node, address).await?,
            None => (connection, proved),
        };

        stage.reach(Stage::PREFACE);
        Ok(Established {
            connection: PrefacedIo::handshake(connection, opening, self.keep_alive).await?,
            address,
            proved,
        })
    }
}
