//! Builds credentials from certificates, private keys, and trusted CAs or node keys.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

use super::credentials::{Client, Credentials, CredentialsParts};
use super::credentials_error::{BoxError, CredentialsError};
use super::key_identity::{KeyVerifier, NodeKeys};
use super::own_chain::OwnChain;
use super::peer_certificate::PeerCertificate;
use super::pem::{self, certificates};
use super::verify::ChainVerifier;
use crate::rpc::NodeId;

const ALPN_H2: &[u8] = b"h2";

/// A builder for [`Credentials`].
///
/// ```no_run
/// # fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::Credentials;
///
/// let authorities = std::fs::read("ca.pem")?;
/// // A client without a certificate of its own.
/// let client = Credentials::builder().authorities(&authorities).build()?;
/// // A server that does not request client certificates.
/// let server = Credentials::builder()
///     .certificate(std::fs::read("replica.pem")?, std::fs::read("replica.key")?)
///     .build()?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
#[must_use = "a builder does nothing until `build` is called"]
pub struct CredentialsBuilder {
    identity: Option<IdentityPem>,
    authorities: Vec<Vec<u8>>,
    keys: Option<NodeKeys>,
    trusts_public: bool,
    server_name: Option<String>,
    allow_anonymous: bool,
}

/// A certificate and its key, in PEM.
#[derive(Clone)]
struct IdentityPem {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

/// A certificate chain, leaf first, and its private key.
struct Identity {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

/// The basis on which peers are accepted.
enum Trust {
    Authorities(Arc<RootCertStore>),
    Keys(Arc<NodeKeys>),
}

impl CredentialsBuilder {
    /// Sets the certificate and private key, both in PEM. Intermediate certificates may follow the
    /// leaf certificate.
    pub fn certificate(mut self, certificate: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Self {
        self.identity = Some(IdentityPem {
            certificate: certificate.as_ref().to_vec(),
            key: key.as_ref().to_vec(),
        });
        self
    }

    /// Adds one or more trusted CA certificates, in PEM.
    pub fn authorities(mut self, authorities: impl AsRef<[u8]>) -> Self {
        self.authorities.push(authorities.as_ref().to_vec());
        self
    }

    /// Identifies peers by their public keys instead of by a CA. Each pair has a node id and a key.
    ///
    /// A peer must then present a certificate, usually a self-signed one, with the URI
    /// `gorums://node/<id>` and a key that is listed for that id. Its issuer, other names and dates
    /// are ignored. A manager requires each node's own id, and a server accepts any listed one. Its
    /// handlers find the id in [`PeerCertificate::node_id`], and those of a system in
    /// [`Context::peer`](crate::Context::peer).
    ///
    /// A key is a SubjectPublicKeyInfo in DER or PEM, or the 32 bytes of an Ed25519 key. An id may
    /// have several keys. The list may come from a committee with faulty members, so a bad key does
    /// not fail the build. A node with a malformed key, or that of another node, is merely down.
    ///
    /// [Replacing](crate::RotatingCredentials::replace) the credentials closes the connections of
    /// the keys that have left.
    pub fn node_keys<K: AsRef<[u8]>>(
        mut self,
        keys: impl IntoIterator<Item = (NodeId, K)>,
    ) -> Self {
        let listed = self.keys.get_or_insert_default();
        for (id, key) in keys {
            listed.add(id, key.as_ref());
        }
        self
    }

    /// Also trusts the platform's root certificates (feature `tls-native-roots`) and Mozilla's
    /// (feature `tls-webpki-roots`).
    ///
    /// Only a manager accepts such credentials. A server or a system would let in any holder of a
    /// public certificate, so give it credentials of its own.
    #[cfg(any(feature = "tls-native-roots", feature = "tls-webpki-roots"))]
    pub fn public_authorities(mut self) -> Self {
        self.trusts_public = true;
        self
    }

    /// Verifies every server's certificate against `name`, a DNS name or IP address, instead of the
    /// host in its address. System members are verified by node id and ignore this.
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.server_name = Some(name.into());
        self
    }

    /// Allows clients to connect without a certificate. A certificate that is presented must still
    /// be valid.
    ///
    /// This has no effect on systems, or on a server without trusted CAs or node keys, which never
    /// requests client certificates.
    pub fn optional_client_certificates(mut self) -> Self {
        self.allow_anonymous = true;
        self
    }

    /// Parses the certificates and key, and builds the credentials.
    ///
    /// # Errors
    ///
    /// Fails if a certificate or the key is malformed, the key does not match the certificate, the
    /// server name is invalid, there are both CAs and node keys, or the certificate of a listed key
    /// names no node id.
    pub fn build(self) -> Result<Credentials, CredentialsError> {
        let roots = self.roots()?;
        let server_name = self.server_name.map(parse_server_name).transpose()?;

        let identity = self.identity.as_ref().map(IdentityPem::read).transpose()?;
        let leaf = identity
            .as_ref()
            .and_then(|identity| identity.chain.first());
        let certificate = match leaf {
            Some(leaf) => Some(PeerCertificate::parse(leaf).map_err(unreadable)?),
            None => None,
        };

        // Peers may verify the chain without a certificate that does not parse.
        #[cfg(feature = "metrics")]
        let intermediates = identity
            .iter()
            .flat_map(|identity| identity.chain.iter().skip(1))
            .filter_map(|der| PeerCertificate::parse(der).ok())
            .collect();

        let keys = self.keys.map(Arc::new);
        let trust = match &keys {
            Some(keys) if roots.is_empty() => Some(Trust::Keys(Arc::clone(keys))),
            Some(_) => return Err(CredentialsError::AuthoritiesAndKeys),
            None if roots.is_empty() => None,
            None => Some(Trust::Authorities(Arc::new(roots))),
        };

        if let Some(keys) = &keys
            && let Some(certificate) = &certificate
            && keys.contains(certificate.public_key())
            && certificate.node_id().is_none()
        {
            return Err(CredentialsError::NoNodeId);
        }

        let client = match &trust {
            Some(trust) => Some(client(trust, identity.as_ref(), server_name)?),
            None => None,
        };
        let mut server = None;
        let mut strict_server = None;
        if let Some(identity) = &identity {
            let trust = trust.as_ref();
            server = Some(server_config(trust, identity, self.allow_anonymous)?);

            let allow_anonymous = false;
            strict_server = Some(server_config(trust, identity, allow_anonymous)?);
        }

        let chain = match (identity, trust) {
            (Some(identity), Some(Trust::Authorities(roots))) => Some(OwnChain {
                certificates: identity.chain,
                roots,
                provider: provider(),
            }),
            _ => None,
        };

        Ok(Credentials::new(CredentialsParts {
            certificate,
            #[cfg(feature = "metrics")]
            intermediates,
            chain,
            keys,
            client,
            server,
            strict_server,
            trusts_public: self.trusts_public,
        }))
    }

    /// Parses the certificates of all trusted CAs.
    fn roots(&self) -> Result<RootCertStore, CredentialsError> {
        let mut roots = RootCertStore::empty();
        for pem in &self.authorities {
            add_roots(&mut roots, pem)?;
        }

        #[cfg(any(feature = "tls-native-roots", feature = "tls-webpki-roots"))]
        if self.trusts_public {
            add_public_roots(&mut roots)?;
        }

        Ok(roots)
    }
}

impl IdentityPem {
    fn read(&self) -> Result<Identity, CredentialsError> {
        let chain = pem::certificates(&self.certificate).map_err(unreadable)?;
        let key = pem::private_key(&self.key).map_err(CredentialsError::Key)?;

        let matching = chain.iter().position(|certificate| {
            let alone = vec![certificate.clone()];
            CertifiedKey::from_der(alone, key.clone_key(), &provider()).is_ok()
        });
        match matching {
            // If no certificate matches the key, rustls reports that later.
            None | Some(0) => Ok(Identity { chain, key }),
            Some(index) => {
                let why = format!(
                    "the certificate that matches the private key is number {} in its file",
                    index + 1
                );
                Err(unreadable(why))
            }
        }
    }
}

fn parse_server_name(name: String) -> Result<ServerName<'static>, CredentialsError> {
    ServerName::try_from(name.clone()).map_err(|_| CredentialsError::ServerName { name })
}

fn unreadable(error: impl Into<BoxError>) -> CredentialsError {
    CredentialsError::Certificate(error.into())
}

fn client(
    trust: &Trust,
    identity: Option<&Identity>,
    server_name: Option<ServerName<'static>>,
) -> Result<Client, CredentialsError> {
    let (to_hosts, to_members) = match trust {
        Trust::Authorities(roots) => {
            let hosts = WebPkiServerVerifier::builder_with_provider(Arc::clone(roots), provider());
            let members = ChainVerifier {
                roots: Arc::clone(roots),
                provider: provider(),
            };

            let to_hosts = client_config(hosts.build().map_err(unusable)?, identity)?;
            let to_members = client_config(Arc::new(members), identity)?;
            (to_hosts, to_members)
        }
        Trust::Keys(keys) => {
            let allow_anonymous = false;
            let config = client_config(key_verifier(keys, allow_anonymous), identity)?;
            (Arc::clone(&config), config)
        }
    };

    Ok(Client {
        to_hosts,
        to_members,
        server_name,
        has_certificate: identity.is_some(),
    })
}

fn key_verifier(keys: &Arc<NodeKeys>, allows_anonymous: bool) -> Arc<KeyVerifier> {
    Arc::new(KeyVerifier {
        keys: Arc::clone(keys),
        provider: provider(),
        allows_anonymous,
    })
}

fn unusable(error: impl Into<BoxError>) -> CredentialsError {
    CredentialsError::Mismatch(error.into())
}

fn client_config(
    verifier: Arc<dyn ServerCertVerifier>,
    identity: Option<&Identity>,
) -> Result<Arc<ClientConfig>, CredentialsError> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let mut client = match identity {
        Some(identity) => builder
            .with_client_auth_cert(identity.chain.clone(), identity.key.clone_key())
            .map_err(unusable)?,
        None => builder.with_no_client_auth(),
    };

    client.alpn_protocols = vec![ALPN_H2.to_vec()];
    // A resumed session would not verify the node's certificate again.
    client.resumption = Resumption::disabled();
    Ok(Arc::new(client))
}

fn server_config(
    trust: Option<&Trust>,
    identity: &Identity,
    allow_anonymous: bool,
) -> Result<Arc<ServerConfig>, CredentialsError> {
    let builder = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(unusable)?;
    let builder = match trust {
        Some(Trust::Keys(keys)) => {
            builder.with_client_cert_verifier(key_verifier(keys, allow_anonymous))
        }
        Some(Trust::Authorities(roots)) => {
            let mut verifier =
                WebPkiClientVerifier::builder_with_provider(Arc::clone(roots), provider());
            if allow_anonymous {
                verifier = verifier.allow_unauthenticated();
            }
            builder.with_client_cert_verifier(verifier.build().map_err(unusable)?)
        }
        None => builder.with_no_client_auth(),
    };
    let mut server = builder
        .with_single_cert(identity.chain.clone(), identity.key.clone_key())
        .map_err(unusable)?;

    server.alpn_protocols = vec![ALPN_H2.to_vec()];
    // A resumed session would not verify the client's certificate again.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    Ok(Arc::new(server))
}

impl fmt::Debug for CredentialsBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CredentialsBuilder")
            .field("has_certificate", &self.identity.is_some())
            .field("server_name", &self.server_name)
            .finish_non_exhaustive()
    }
}

/// Adds the certificates in `pem` to `roots`.
fn add_roots(roots: &mut RootCertStore, pem: &[u8]) -> Result<(), CredentialsError> {
    for root in certificates(pem).map_err(CredentialsError::Authority)? {
        let added = roots.add(root);
        added.map_err(|error| CredentialsError::Authority(error.into()))?;
    }
    Ok(())
}

/// Adds the platform's or Mozilla's root certificates, depending on the enabled features.
#[cfg(any(feature = "tls-native-roots", feature = "tls-webpki-roots"))]
fn add_public_roots(roots: &mut RootCertStore) -> Result<(), CredentialsError> {
    #[cfg(feature = "tls-native-roots")]
    {
        let native = rustls_native_certs::load_native_certs();
        roots.add_parsable_certificates(native.certs);

        // Missing platform roots are acceptable if Mozilla's are available.
        if roots.is_empty() && cfg!(not(feature = "tls-webpki-roots")) {
            let why: BoxError = match native.errors.into_iter().next() {
                Some(error) => error.into(),
                None => "the platform has none".into(),
            };
            return Err(CredentialsError::Authority(why));
        }
    }

    #[cfg(feature = "tls-webpki-roots")]
    roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    Ok(())
}

/// Returns the process's installed crypto provider, or our default. rustls 0.23 panics if both
/// providers are compiled in and none is installed, which any dependency can cause.
fn provider() -> Arc<CryptoProvider> {
    let installed = CryptoProvider::get_default().cloned();
    installed.unwrap_or_else(|| Arc::new(default_provider()))
}

#[allow(
    deprecated,
    reason = "`tls-ring` asks for ring, although it has no post-quantum key exchange"
)]
fn default_provider() -> CryptoProvider {
    #[cfg(not(feature = "tls-ring"))]
    use rustls::crypto::aws_lc_rs::default_provider;
    #[cfg(feature = "tls-ring")]
    use rustls::crypto::ring::default_provider;

    default_provider()
}

#[cfg(test)]
mod tests {
    #[cfg(feature = "tls-webpki-roots")]
    #[test]
    fn public_roots_suit_only_a_client() {
        use crate::errors::CredentialsError;
        use crate::net::tls::credentials::Credentials;

        let empty = Credentials::builder()
            .build()
            .expect("there is nothing wrong");
        empty.check_client().expect_err("nobody is trusted");

        let public = Credentials::builder().public_authorities().build();
        let public = public.expect("valid");
        public.check_client().expect("they are trusted");

        let error = public.check_server().expect_err("any client would pass");
        assert!(
            matches!(error, CredentialsError::PublicAuthorities),
            "{error}"
        );
    }
}
