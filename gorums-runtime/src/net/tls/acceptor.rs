//! The server side of a TLS connection.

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

/// A callback for failed handshakes. It receives the reason and the client's address.
pub(crate) type OnFailure = fn(&str, Option<SocketAddr>);

/// A server connection that performs its TLS handshake on the first read or write.
pub(crate) struct ServerTlsIo<C, T> {
    state: State<C>,
    peer: TlsPeer<T>,
    on_failure: OnFailure,
}

enum State<C> {
    Handshaking(tokio_rustls::Accept<C>),
    Open(TlsStream<C>),
    Failed,
}

/// The client's connection info and certificates.
#[derive(Clone, Debug)]
pub(crate) struct TlsPeer<T>(Arc<PeerParts<T>>);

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

/// A request extension with the client's certificate chain, leaf first. It is empty for an anonymous client.
#[derive(Clone, Debug)]
pub(crate) struct PeerCertificates(pub(crate) Arc<[PeerCertificate]>);

impl<T: Clone + Send + Sync + 'static> TlsPeer<T> {
    /// Adds tonic's connection info and the client's certificates to a request's extensions.
    pub(crate) fn add_to(&self, extensions: &mut Extensions) {
        extensions.insert(self.0.connection.clone());
        if let Some(Handshake { info, certificates }) = self.0.handshake.get() {
            extensions.insert(info.clone());
            extensions.insert(certificates.clone());
        }
    }
}

impl<C, T> ServerTlsIo<C, T>
where
    C: Connection + Connected<ConnectInfo = T>,
    T: Clone + Send + Sync + 'static,
{
    /// Wraps `connection`. The credentials must include a certificate.
    pub(crate) fn new(
        connection: C,
        credentials: &RotatingCredentials,
        on_failure: OnFailure,
    ) -> Self {
        let peer = TlsPeer(Arc::new(PeerParts {
            connection: connection.connect_info(),
            handshake: OnceLock::new(),
        }));
        let state = match credentials.current().server() {
            Ok(config) => {
                let acceptor = TlsAcceptor::from(Arc::clone(config));
                State::Handshaking(acceptor.accept(connection))
            }
            // Unreachable: server setup and rotation both reject credentials without a certificate.
            Err(_) => State::Failed,
        };
        Self {
            state,
            peer,
            on_failure,
        }
    }

    pub(crate) fn peer(&self) -> &TlsPeer<T> {
        &self.peer
    }

    /// Drives the handshake, and returns the stream once it is complete.
    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut TlsStream<C>>>> {
        if let State::Handshaking(accept) = &mut self.state {
            let outcome = ready!(Pin::new(accept).poll(cx));
            self.state = State::Failed;
            let opened = outcome.and_then(|stream| self.open(stream));
            if let Err(error) = opened {
                // Do not report plain disconnects, such as a load balancer's port checks.
                if error.kind() == io::ErrorKind::InvalidData {
                    (self.on_failure)(&diagnostics::server_error(&error), self.address());
                }
                return Poll::Ready(Err(error));
            }
        }
        Poll::Ready(match &mut self.state {
            State::Open(stream) => Ok(Pin::new(stream)),
            State::Handshaking(_) | State::Failed => Err(io::ErrorKind::NotConnected.into()),
        })
    }

    fn open(&mut self, stream: TlsStream<C>) -> io::Result<()> {
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let handshake = Handshake {
            certificates: PeerCertificates(PeerCertificate::parse_all(chain)?.into()),
            info: stream.connect_info(),
        };
        // Cannot fail: a connection has one handshake.
        let _ = self.peer.0.handshake.set(handshake);
        self.state = State::Open(stream);
        Ok(())
    }

    fn address(&self) -> Option<SocketAddr> {
        let info: &dyn Any = &self.peer.0.connection;
        info.downcast_ref::<TcpConnectInfo>()?.remote_addr()
    }
}

impl<C, T> Wrapper for ServerTlsIo<C, T>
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
