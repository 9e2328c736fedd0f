//! TLS credentials and their rotation.

use std::fmt;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig};

use super::builder::CredentialsBuilder;
use super::certificate::PeerCertificate;
use super::credentials_error::CredentialsError;
use crate::util::RwLock;

/// A process's certificate and private key, and the authorities whose certificates it trusts: for the connections of a
/// [`Manager`](crate::ManagerBuilder::tls), of a [`Server`](crate::Server::tls), and for both of a
/// [`System`](crate::SystemBuilder::tls).
///
/// | | certificate | authorities |
/// |---|---|---|
/// | manager | if the servers require one | needed: one of them must have signed the server's certificate |
/// | server | needed | if there are any, clients must present a certificate that one of them has signed |
/// | system | needed | needed |
///
/// A cheap handle to something that does not change. [`RotatingCredentials`] gives managers
/// and servers others while they run, and [`System::replace_credentials`](crate::System::replace_credentials) does so for
/// systems.
///
/// Needs the crate's feature `tls-ring` or `tls-aws-lc`. If the process has not installed a [cryptography
/// provider](https://docs.rs/rustls/0.23/rustls/crypto/struct.CryptoProvider.html), ring is used if `tls-ring` is on, and
/// otherwise that of AWS.
#[derive(Clone)]
pub struct Credentials(Arc<CredentialsParts>);

#[derive(Clone)]
pub(super) struct CredentialsParts {
    pub(super) certificate: Option<PeerCertificate>,
    /// The ends of a connection that the process can be.
    pub(super) client: Option<Client>,
    pub(super) server: Option<Arc<ServerConfig>>,
    /// Like `server`, but client certificates are never optional.
    pub(super) strict_server: Option<Arc<ServerConfig>>,
}

/// How a process with authorities connects to others.
#[derive(Clone)]
pub(super) struct Client {
    /// To servers that a certificate for their host proves.
    pub(super) to_hosts: Arc<ClientConfig>,
    /// To members of a system. Their ids are for the caller to check.
    pub(super) to_members: Arc<ClientConfig>,
    /// The name that servers must have in place of the host of their address.
    pub(super) server_name: Option<ServerName<'static>>,
    /// Whether the process presents a certificate.
    pub(super) has_certificate: bool,
}

impl Credentials {
    /// Reads a certificate and its private key, and the certificates of one or several authorities, all in PEM. The
    /// certificate may be followed by those that lead to its authority.
    ///
    /// Members of a system use the certificate as clients and as servers: if it restricts its use (extended key usage), it
    /// has to allow both.
    ///
    /// ```no_run
    /// # fn example() -> Result<gorums_runtime::Credentials, Box<dyn std::error::Error>> {
    /// use gorums_runtime::Credentials;
    ///
    /// let credentials = Credentials::from_pem(
    ///     std::fs::read("node-1.pem")?,
    ///     std::fs::read("node-1.key")?,
    ///     std::fs::read("ca.pem")?,
    /// )?;
    /// # Ok(credentials)
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// If one of them cannot be read, or the key is not that of the certificate.
    pub fn from_pem(
        certificate: impl AsRef<[u8]>,
        key: impl AsRef<[u8]>,
        authorities: impl AsRef<[u8]>,
    ) -> Result<Self, CredentialsError> {
        Self::builder()
            .certificate(certificate, key)
            .authorities(authorities)
            .build()
    }

    /// Returns a builder, which has all options.
    pub fn builder() -> CredentialsBuilder {
        CredentialsBuilder::default()
    }

    pub(super) fn new(parts: CredentialsParts) -> Self {
        Self(Arc::new(parts))
    }

    /// Returns these credentials without the effect of `optional_client_certificates`.
    pub(crate) fn require_client_certificates(self) -> Self {
        let mut parts = Arc::unwrap_or_clone(self.0);
        parts.server.clone_from(&parts.strict_server);
        Self::new(parts)
    }

    /// The process's own certificate, if it has one.
    pub fn certificate(&self) -> Option<&PeerCertificate> {
        self.0.certificate.as_ref()
    }

    /// How the process connects to others.
    ///
    /// # Errors
    ///
    /// If it trusts no authority.
    pub(super) fn client(&self) -> Result<&Client, CredentialsError> {
        self.0.client.as_ref().ok_or(CredentialsError::NoAuthority)
    }

    /// How others connect to the process.
    ///
    /// # Errors
    ///
    /// If it has no certificate.
    pub(super) fn server(&self) -> Result<&Arc<ServerConfig>, CredentialsError> {
        let server = self.0.server.as_ref();
        server.ok_or(CredentialsError::NoCertificate)
    }

    /// Checks that the process can connect to others.
    pub(crate) fn check_client(&self) -> Result<(), CredentialsError> {
        self.client().map(drop)
    }

    /// Checks that others can connect to the process.
    pub(crate) fn check_server(&self) -> Result<(), CredentialsError> {
        self.server().map(drop)
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.certificate().map(PeerCertificate::to_string);
        f.debug_struct("Credentials")
            .field("certificate", &names)
            .field("has_authorities", &self.0.client.is_some())
            .finish()
    }
}

/// Credentials that can be replaced while managers and servers use them. Clones share them, so that one call replaces
/// those of all managers and servers of a process.
///
/// Connections that exist go on with the credentials that they were made with, so no call is lost. Those that are made from
/// then on use the new ones.
///
/// ```no_run
/// # async fn example(router: gorums_runtime::server::Router) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::{Credentials, Manager, RotatingCredentials, Server};
///
/// fn load() -> Result<Credentials, Box<dyn std::error::Error>> {
///     let [certificate, key, authorities] = ["own.pem", "own.key", "ca.pem"].map(std::fs::read);
///     Ok(Credentials::from_pem(certificate?, key?, authorities?)?)
/// }
///
/// let credentials = RotatingCredentials::new(load()?);
/// let server = Server::new(router).tls(credentials.clone())?;
/// let manager = Manager::builder().address("replica-2.example.com:4000").tls(credentials.clone());
/// // When the files have changed:
/// credentials.replace(load()?)?;
/// # Ok(())
/// # }
/// ```
///
/// To change the authority, first give all processes credentials that trust both, then certificates of the new one, then
/// credentials that trust the new one alone. Connections that were made before outlive the old authority: restart their
/// processes, or limit how long they last, if they must not.
#[derive(Clone, Debug)]
pub struct RotatingCredentials(Arc<RwLock<Credentials>>);

impl RotatingCredentials {
    /// Begins with `credentials`.
    pub fn new(credentials: Credentials) -> Self {
        Self(Arc::new(RwLock::new(credentials)))
    }

    /// Returns the credentials of new connections.
    pub fn current(&self) -> Credentials {
        let current = self.0.read();
        current.clone()
    }

    /// Replaces the credentials of new connections.
    ///
    /// # Errors
    ///
    /// If the new credentials have no certificate or no authorities and the current ones have: a server or a manager may
    /// need them. If the new certificate has expired, or is not valid yet. The current ones stay then.
    pub fn replace(&self, credentials: Credentials) -> Result<(), CredentialsError> {
        if let Some(certificate) = credentials.certificate() {
            certificate.check_date()?;
        }
        let mut current = self.0.write();
        if current.check_client().is_ok() {
            credentials.check_client()?;
        }
        if current.check_server().is_ok() {
            credentials.check_server()?;
        }
        *current = credentials;
        Ok(())
    }
}

impl From<Credentials> for RotatingCredentials {
    fn from(credentials: Credentials) -> Self {
        Self::new(credentials)
    }
}
