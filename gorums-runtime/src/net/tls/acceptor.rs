//! The server's end of a connection by TLS.

use std::any::Any;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use http::Extensions;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::{Connected, TcpConnectInfo, TlsConnectInfo};

use super::certificate::PeerCertificate;
use super::credentials::RotatingCredentials;
use super::diagnostics;
use crate::net::io::{Connection, Wrapper};

/// What is told of a client whose handshake fails: why, and its address, if it has one.
pub(crate) type Refused = fn(&str, Option<SocketAddr>);

/// A connection whose TLS handshake is made when it is first read or written.
pub(crate) struct Accepted<C, T> {
    state: State<C>,
    peer: AcceptedPeer<T>,
    refused: Refused,
}

enum State<C> {
    ShakingHands(tokio_rustls::Accept<C>),
    Open(TlsStream<C>),
    Failed,
}

/// Who is at the other end of a connection by TLS.
#[derive(Clone, Debug)]
pub(crate) struct AcceptedPeer<T>(Arc<PeerParts<T>>);

#[derive(Debug)]
struct PeerParts<T> {
    connection: T,
    /// Set once the handshake is complete, and thus before the first request.
    handshake: OnceLock<Handshake<T>>,
}

#[derive(Debug)]
struct Handshake<T> {
    info: TlsConnectInfo<T>,
    certificates: PeerCertificates,
}

/// The certificates that a client presented, its own first, among the extensions of its requests. There are none if it
/// presented none.
#[derive(Clone, Debug)]
pub(crate) struct PeerCertificates(pub(crate) Arc<[PeerCertificate]>);

impl<T: Clone + Send + Sync + 'static> AcceptedPeer<T> {
    /// Adds the properties of the connection, as tonic has them, and the client's certificates to the extensions of a request.
    pub(crate) fn reveal(&self, extensions: &mut Extensions) {
        extensions.insert(self.0.connection.clone());
        if let Some(Handshake { info, certificates }) = self.0.handshake.get() {
            extensions.insert(info.clone());
            extensions.insert(certificates.clone());
        }
    }
}

impl<C, T> Accepted<C, T>
where
    C: Connection + Connected<ConnectInfo = T>,
    T: Clone + Send + Sync + 'static,
{
    /// Shakes hands on `connection`, with credentials that have a certificate. If that fails, `refused` is called.
    pub(crate) fn new(connection: C, credentials: &RotatingCredentials, refused: Refused) -> Self {
        let peer = AcceptedPeer(Arc::new(PeerParts {
            connection: connection.connect_info(),
            handshake: OnceLock::new(),
        }));
        let state = match credentials.current().server() {
            Ok(config) => {
                let acceptor = TlsAcceptor::from(Arc::clone(config));
                State::ShakingHands(acceptor.accept(connection))
            }
            // A server is not set up with such credentials, nor are its own replaced by such.
            Err(_) => State::Failed,
        };
        Self {
            state,
            peer,
            refused,
        }
    }

    /// Who is at the other end.
    pub(crate) fn peer(&self) -> &AcceptedPeer<T> {
        &self.peer
    }

    /// The connection, once the handshake is complete.
    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut TlsStream<C>>>> {
        if let State::ShakingHands(accept) = &mut self.state {
            let outcome = ready!(Pin::new(accept).poll(cx));
            self.state = State::Failed;
            let opened = outcome.and_then(|stream| self.open(stream));
            if let Err(error) = opened {
                // A client that goes away is not reported: load balancers only look whether the port is open.
                if error.kind() == io::ErrorKind::InvalidData {
                    (self.refused)(&diagnostics::at_server(&error), self.address());
                }
                return Poll::Ready(Err(error));
            }
        }
        Poll::Ready(match &mut self.state {
            State::Open(stream) => Ok(Pin::new(stream)),
            State::ShakingHands(_) | State::Failed => Err(io::ErrorKind::NotConnected.into()),
        })
    }

    fn open(&mut self, stream: TlsStream<C>) -> io::Result<()> {
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let handshake = Handshake {
            certificates: PeerCertificates(PeerCertificate::parse_all(chain)?.into()),
            info: stream.connect_info(),
        };
        // Nothing else sets it.
        let _ = self.peer.0.handshake.set(handshake);
        self.state = State::Open(stream);
        Ok(())
    }

    fn address(&self) -> Option<SocketAddr> {
        let info: &dyn Any = &self.peer.0.connection;
        info.downcast_ref::<TcpConnectInfo>()?.remote_addr()
    }
}

impl<C, T> Wrapper for Accepted<C, T>
where
    C: Connection + Connected<ConnectInfo = T>,
    T: Clone + Send + Sync + 'static,
{
    fn poll<R>(
        &mut self,
        cx: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<R>>,
    ) -> Poll<io::Result<R>> {
        operation(ready!(self.poll_open(cx))?, cx)
    }

    fn is_open(&self) -> bool {
        matches!(self.state, State::Open(_))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }
}
