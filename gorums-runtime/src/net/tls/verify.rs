//! Verifies the issuer of a certificate and the node id that it proves.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::key_identity::verify_signatures;
use super::peer_certificate::PeerCertificate;
use crate::rpc::NodeId;
use crate::util::{catch_panic, truncate};

/// A verifier that checks the certificate chain but not the host name. The caller checks the
/// identity, because a member may prove its node id instead.
#[derive(Debug)]
pub(super) struct ChainVerifier {
    pub(super) roots: Arc<RootCertStore>,
    pub(super) provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for ChainVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(
            &certificate,
            &self.roots,
            intermediates,
            now,
            self.provider.signature_verification_algorithms.all,
        )?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

type Rule = dyn Fn(&PeerCertificate) -> Option<NodeId> + Send + Sync;

/// The length to which a certificate's names are truncated in errors.
const MAX_NAMES_BYTES: usize = 256;

/// The rule that maps a certificate to a member.
#[derive(Clone, Default)]
pub(crate) enum IdentityRule {
    /// Use the `gorums://node/<id>` URI, or the host names if there is no such URI.
    #[default]
    Names,
    /// Use a function supplied by the user.
    Rule(Arc<Rule>),
}

/// The member that a peer claims to be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClaimedMember<'a> {
    pub(crate) id: NodeId,
    /// The host in the member's address.
    pub(crate) host: &'a str,
}

impl IdentityRule {
    /// Returns whether `certificate` proves `id` without relying on a host name.
    pub(crate) fn proves(&self, certificate: &PeerCertificate, id: NodeId) -> bool {
        self.proved(certificate) == Some(id)
    }

    fn proved(&self, certificate: &PeerCertificate) -> Option<NodeId> {
        match self {
            Self::Names => certificate.node_id(),
            // A panicking rule rejects the certificate.
            Self::Rule(rule) => catch_panic(|| rule(certificate)).unwrap_or_default(),
        }
    }

    /// Checks that `certificate` belongs to `member`. The error describes the identity that it
    /// proves instead.
    pub(crate) fn check(
        &self,
        certificate: &PeerCertificate,
        member: ClaimedMember<'_>,
    ) -> Result<(), String> {
        let claimed = member.id;
        let proved = self.proved(certificate);
        let is_by_host = matches!(self, Self::Names) && !certificate.has_node_uri();
        if proved == Some(claimed) || (is_by_host && certificate.has_host(member.host)) {
            return Ok(());
        }

        let problem = match proved {
            Some(proved) => format!("proves node {proved}, not node {claimed}"),
            None => format!("does not prove node {claimed}"),
        };
        let names = truncate(certificate.to_string(), MAX_NAMES_BYTES);
        Err(format!("the certificate {problem} (its names: {names})"))
    }
}

impl fmt::Debug for IdentityRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Names => "Names",
            Self::Rule(_) => "Rule",
        })
    }
}
