//! The error type for invalid credentials.

use crate::util::debug_is_text;

pub(super) type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// An error from building [`Credentials`](crate::Credentials), or from using them in a role that
/// they do not support.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum CredentialsError {
    /// The certificate is missing or malformed.
    #[error(
        "the certificate cannot be read: {0}; provide it in PEM, followed by any intermediate certificates"
    )]
    Certificate(#[source] BoxError),
    /// The private key is missing or malformed.
    #[error("the private key cannot be read: {0}; provide it in PEM, as PKCS #8, PKCS #1 or SEC 1")]
    Key(#[source] BoxError),
    /// A CA certificate is missing or malformed.
    #[error("the CA certificate cannot be read: {0}; provide one or more in PEM")]
    Authority(#[source] BoxError),
    /// The key does not match the certificate, or their algorithm is not supported.
    #[error(
        "the certificate and the private key cannot be used: {0}; provide the key that matches the certificate"
    )]
    Mismatch(#[source] BoxError),
    /// A replacement certificate has expired or is not yet valid.
    #[error(
        "the new certificate {why}; the old one stays in use: provide one that is currently valid"
    )]
    NotValidNow {
        /// The time at which it expired or becomes valid, as text.
        why: String,
    },
    /// A server or a member of a system was given credentials without a certificate.
    #[error("servers need a certificate; add a certificate and its private key to the credentials")]
    NoCertificate,
    /// A manager or a system member was given credentials without trusted CAs.
    #[error("managers need a trusted CA; add the servers' CA certificates to the credentials")]
    NoAuthority,
    /// A server or a member of a system was given credentials that trust public CAs.
    #[error(
        "a server must not trust public CAs, because any holder of a public certificate could connect; give it credentials without public_authorities"
    )]
    PublicAuthorities,
    /// The credentials have both trusted CAs and node keys.
    #[error("the credentials have both trusted CAs and node keys; remove one of the two")]
    AuthoritiesAndKeys,
    /// The certificate's key is among the node keys, but the certificate does not name its node.
    #[error(
        "the certificate of a node key must name its node; add the URI gorums://node/<id> to its subject alternative names"
    )]
    NoNodeId,
    /// The server name is neither a DNS name nor an IP address.
    #[error("the server name {name:?} is not valid; give a DNS name or an IP address")]
    ServerName {
        /// The name as it was given.
        name: String,
    },
}

debug_is_text!(CredentialsError);
