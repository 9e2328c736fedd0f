//! The client side of a TLS connection.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::AsyncWrite;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::credentials::{Client, Credentials, RotatingCredentials};
use super::diagnostics;
use super::error::TlsError;
use super::peer_certificate::PeerCertificate;
use super::revocation::KeyedConnection;
use super::verify::{ClaimedMember, IdentityRule};
use crate::net::io::{BoxedConnection, Connection, Wrapped, Wrapper};
use crate::rpc::{NodeAddress, ProvedIdentity};

/// A client's TLS credentials and verification policy.
#[derive(Clone, Debug)]
pub(crate) struct ClientTls {
    pub(crate) credentials: RotatingCredentials,
    pub(crate) verify: Verify,
}

/// The identity that a node's certificate must prove.
#[derive(Clone, Debug)]
pub(crate) enum Verify {
    /// The host in the node's address.
    Host,
    /// The host, and the node's id if the certificate has one.
    HostAndId,
    /// The node's id in a system.
    Member(IdentityRule),
}

impl ClientTls {
    /// Performs the handshake with `node`, and returns the encrypted connection and the proved
    /// identity.
    ///
    /// Fails with a [`TlsError`] if the handshake fails or the certificate proves the wrong
    /// identity.
    pub(crate) async fn handshake(
        &self,
        connection: BoxedConnection,
        node: &NodeAddress,
        address: SocketAddr,
    ) -> io::Result<(BoxedConnection, ProvedIdentity)> {
        let credentials = self.credentials.current();
        let client = credentials.client().map_err(io::Error::other)?;
        let has_certificate = client.has_certificate;
        let id = node.id;
        let host = node.host();

        // With node keys, no CA vouches for a host name, so a node must prove its id.
        let verify = match (&self.verify, credentials.keys()) {
            (Verify::Host | Verify::HostAndId, Some(_)) => &Verify::Member(IdentityRule::Names),
            (verify, _) => verify,
        };

        let (config, name) = verify.config_and_name(client, host, address)?;
        let connecting = TlsConnector::from(Arc::clone(config)).connect(name, connection);
        let stream = match connecting.await {
            Ok(stream) => stream,
            Err(error) => return Err(diagnose_handshake(&error, has_certificate)),
        };

        let certificate = leaf_certificate(&stream, &credentials);
        let has_node_uri = certificate
            .as_ref()
            .is_ok_and(PeerCertificate::has_node_uri);
        let rule = match verify {
            Verify::Member(rule) => Some(rule),
            Verify::HostAndId if has_node_uri => Some(&IdentityRule::Names),
            Verify::Host | Verify::HostAndId => None,
        };

        let mut proved_id = None;
        let mut keyed = None;
        if let Some(rule) = rule {
            let certificate = certificate
                .as_ref()
                .map_err(|error| wrong_node(error.to_string()))?;
            rule.check(certificate, ClaimedMember { id, host })
                .map_err(wrong_node)?;

            proved_id = rule.proves(certificate, id).then_some(id);
            keyed = self.credentials.watch(&credentials, certificate);
        }

        let connection = ClientTlsIo {
            stream,
            has_certificate,
            keyed,
        };

        // Unlike the key, the names survive a renewal of the certificate.
        let names = certificate.ok().map(|certificate| certificate.to_string());
        let proved = ProvedIdentity::new((proved_id, names));
        Ok((Box::pin(Wrapped(connection)), proved))
    }
}

impl Verify {
    /// Selects the rustls configuration and the server name for a connection.
    fn config_and_name<'a>(
        &self,
        client: &'a Client,
        host: &str,
        address: SocketAddr,
    ) -> io::Result<(&'a Arc<ClientConfig>, ServerName<'static>)> {
        let host_name = ServerName::try_from(host.to_owned());

        if let Self::Member(_) = self {
            // The name is used only for SNI, not for verification.
            let name = host_name.unwrap_or_else(|_| ServerName::IpAddress(address.ip().into()));
            return Ok((&client.to_members, name));
        }

        if let Some(name) = &client.server_name {
            return Ok((&client.to_hosts, name.clone()));
        }
        match host_name {
            Ok(name) => Ok((&client.to_hosts, name)),
            Err(_) => Err(failed(TlsError::Handshake {
                why: format!(
                    "{host:?} is not a valid certificate name, so the credentials need a server name"
                ),
            })),
        }
    }
}

/// Parses the node's own certificate, without the rest of its chain.
fn leaf_certificate(
    stream: &TlsStream<BoxedConnection>,
    credentials: &Credentials,
) -> io::Result<PeerCertificate> {
    let (_, session) = stream.get_ref();
    let chain = session.peer_certificates().unwrap_or_default();
    let leaf = chain.get(..1).unwrap_or_default();

    let mut parsed = credentials.peer_certificates(leaf)?;
    parsed.pop().ok_or(io::ErrorKind::NotFound.into())
}

fn failed(error: TlsError) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionRefused, error)
}

fn wrong_node(why: String) -> io::Error {
    failed(TlsError::WrongNode { why })
}

/// Converts any error of a handshake into a [`TlsError`].
fn diagnose_handshake(error: &io::Error, has_certificate: bool) -> io::Error {
    if let Some(diagnosis) = diagnostics::client_error(error, has_certificate) {
        return failed(diagnosis);
    }

    let why = match error.kind() {
        io::ErrorKind::UnexpectedEof => "the node closed the connection".to_owned(),
        _ => error.to_string(),
    };
    failed(TlsError::Handshake { why })
}

/// Converts an error of rustls into a [`TlsError`], and leaves a plain I/O error as it is.
fn diagnose(error: io::Error, has_certificate: bool) -> io::Error {
    match diagnostics::client_error(&error, has_certificate) {
        Some(diagnosis) => failed(diagnosis),
        None => error,
    }
}

/// A TLS stream that keeps diagnosing errors after the handshake. In TLS 1.3, a server rejects a
/// client certificate only after the client has finished its handshake.
struct ClientTlsIo {
    stream: TlsStream<BoxedConnection>,
    has_certificate: bool,
    keyed: Option<Arc<KeyedConnection>>,
}

impl Wrapper for ClientTlsIo {
    fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Some(keyed) = &self.keyed {
            keyed.check(cx)?;
        }

        let outcome = operation(Pin::new(&mut self.stream), cx);
        outcome.map_err(|error| diagnose(error, self.has_certificate))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
